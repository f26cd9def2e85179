#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "objects/records/group.h"
#include "world/condition.h"

namespace godwit::objects {

/// The named fields of a record. Readers ignore unknown names, so a later release can add fields.
using Fields = std::map<std::string, std::string>;
[[nodiscard]] std::string encode_fields(const Fields& fields);
/// Errors: corrupted.
[[nodiscard]] Result<Fields> decode_fields(std::string_view text);

/// Waits until no automatic failover can undo the protections that a read of `key` can show. A
/// request calls this if it finds its own protection already made, because the client may be
/// repeating an interrupted request. REQUIRES: `group` has a primary. Errors: those of a write.
[[nodiscard]] Task<void> confirm_protections(Context context, group::GroupInterface& group,
                                             std::string key, WriteParams options = {});

/// An in-memory copy of one folder of a group's system records, for settings that every request
/// needs. A change through this object applies immediately. Other changes arrive as the
/// response to a waiting request (group/record_journal.h). The copy follows the primary, not the
/// local catalog, so that it holds committed values only, and so that a node whose own store is
/// down still learns of changes. While the group is unreachable, the last copy stays.
///
/// Thread safety: event loop thread only.
class RecordFolder {
 public:
  using Values = std::map<std::string, std::string, std::less<>>;
  /// Changes a record's value in place; nullopt stands for no record. May run several times.
  using Edit = std::function<Result<void>(std::optional<std::string>& value)>;

  /// `group` must outlive this object. `folder` is a name such as "keys".
  RecordFolder(const Group& group, std::string folder);

  /// Takes the changes from `source` instead of the group. The copy is then read-only.
  using Source =
      std::function<Task<group::RecordChanges>(const Context&, const group::RecordQuery&)>;
  void follow(Source source) { source_ = std::move(source); }
  [[nodiscard]] bool is_read_only() const { return source_ != nullptr; }

  /// Applies the group's changes until the group's context is cancelled.
  [[nodiscard]] asio::awaitable<void> run();
  /// Refreshes the copy now. Errors: those of the group's reads.
  [[nodiscard]] Task<void> refresh();
  /// Waits for the first copy. Errors: timed_out; cancelled.
  [[nodiscard]] Task<void> wait_until_loaded();
  /// Applies `edit` to the current value of a record by compare-and-swap. In a group that has no
  /// conditional writes, the last of several concurrent edits wins.
  /// Errors: those of `edit` and of the group's reads and writes.
  [[nodiscard]] Task<void> update(std::string name, Edit edit, WriteParams options = {});
  /// Reads one record now. Errors: those of the group's reads.
  [[nodiscard]] Task<void> reload(std::string name);
  /// Calls `confirm_protections` for one record, if the group has a primary.
  [[nodiscard]] Task<void> confirm(std::string name) const;

  /// Changes the copy, after the caller has changed the record.
  void set(const std::string& name, std::optional<std::string> value);

  [[nodiscard]] bool is_loaded() const { return is_loaded_; }
  /// Returns true if the copy has all changes up to ten seconds ago, which outlasts a failover.
  [[nodiscard]] bool is_recent() const {
    return group_.context.world().mono_now() < complete_at_ + std::chrono::seconds(10);
  }
  /// Returns the values by record name. References are valid until the caller suspends.
  [[nodiscard]] const Values& values() const { return values_; }
  /// Returns a number that changes whenever `values` does.
  [[nodiscard]] std::uint64_t generation() const { return generation_; }

 private:
  struct Current {
    std::optional<std::string> value = {};
    Expected version = {};
  };

  [[nodiscard]] Task<Current> read(const std::string& name) const;
  [[nodiscard]] Task<Receipt> write(const std::string& name,
                                    const std::optional<std::string>& value,
                                    const WriteParams& options) const;
  [[nodiscard]] Task<void> load_local_copy();
  [[nodiscard]] Task<void> catch_up(Duration max_wait);
  [[nodiscard]] Task<bool> fetch_page(Duration max_wait);
  void apply(group::RecordValue record, std::uint64_t requested);
  void set_loaded();

  const Group& group_;
  const std::string folder_;
  const std::string prefix_;
  Source source_;
  Values values_;
  std::uint64_t generation_ = 0;
  group::RecordCursor cursor_;
  /// The records to read again, each with the generation in which the copy's value was set, or 0 if
  /// a listing has yet to show the record. Responses and `set` can overtake each other, so only a
  /// request that was sent later may replace such a value.
  std::map<std::string, std::uint64_t> unconfirmed_;
  std::multiset<std::uint64_t> requests_;   ///< the generation at the start of each one in flight
  MonoTime complete_at_ = MonoTime::min();  ///< the copy has all changes before this time
  bool is_loaded_ = false;
  ConditionVariable loaded_;
};

}  // namespace godwit::objects
