#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>

#include "objects/group.h"
#include "world/condition.h"

namespace godwit::objects {

/// The named fields of a record. Readers ignore unknown names, so a later release can add fields.
using Fields = std::map<std::string, std::string>;
[[nodiscard]] std::string encode_fields(const Fields& fields);
/// Errors: corrupted.
[[nodiscard]] Result<Fields> decode_fields(std::string_view text);

/// An in-memory copy of one folder of a group's system records, for settings that every request
/// needs. A change through this object applies immediately, and a change on another node within
/// `kRefreshInterval`. The copy follows the group, not the local catalog, so that a node whose own
/// store is down still learns of changes. While the group is unreachable, the last copy stays.
///
/// Thread safety: event loop thread only.
class RecordFolder {
 public:
  static constexpr Duration kRefreshInterval = std::chrono::seconds(1);

  using Values = std::map<std::string, std::string, std::less<>>;
  /// Changes a record's value in place; nullopt stands for no record. May run several times.
  using Edit = std::function<Result<void>(std::optional<std::string>& value)>;

  /// `group` must outlive this object. `folder` is a name such as "keys".
  RecordFolder(const Group& group, std::string folder);

  /// Refreshes the copy until the group's context is cancelled.
  [[nodiscard]] asio::awaitable<void> run();
  /// Refreshes the copy now. Errors: those of the group's reads.
  [[nodiscard]] Task<void> refresh();
  /// Waits for the first copy. Errors: timed_out; cancelled.
  [[nodiscard]] Task<void> wait_until_loaded();
  /// Applies `edit` to the current value of a record by compare-and-swap. In a group that has no
  /// conditional writes, the last of several concurrent edits wins.
  /// Errors: those of `edit` and of the group's reads and writes.
  [[nodiscard]] Task<void> update(std::string name, Edit edit, WriteOptions options = {});
  /// Reads one record now. Errors: those of the group's reads.
  [[nodiscard]] Task<void> reload(std::string name);

  /// Changes the copy, after the caller has changed the record.
  void set(const std::string& name, std::optional<std::string> value);

  [[nodiscard]] bool is_loaded() const { return is_loaded_; }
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
                                    const WriteOptions& options) const;
  [[nodiscard]] Task<void> load_local_copy();
  void set_loaded();

  const Group& group_;
  const std::string folder_;
  const std::string prefix_;
  Values values_;
  std::uint64_t generation_ = 0;
  bool is_loaded_ = false;
  ConditionVariable loaded_;
};

}  // namespace godwit::objects
