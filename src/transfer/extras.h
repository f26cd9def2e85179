#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "transfer/copy.h"
#include "transfer/jobs.h"
#include "transfer/spool.h"

namespace godwit::transfer {

/// The errors that left a sync, verify or repair run incomplete.
struct RunErrors {
  std::optional<Error> listing_error;   ///< a listing failed
  std::optional<Error> interrupted;     ///< cancelled or timed out
  std::optional<Error> delete_refused;  ///< why target-only objects were not deleted
};

/// Returns the errors that left a sync run incomplete. Call after all `jobs` have finished.
[[nodiscard]] RunErrors run_errors_of(const Context& context, const Result<void>& listed,
                                      const Jobs& jobs);

struct ExtrasOptions {
  std::uint64_t max_delete = 0;
  EmptySource empty_source = EmptySource::refuse;
  Run run = Run::real;
};

/// Collects and deletes extras: the objects that only the target has. Extras are deleted at the end
/// of the run, and only if both listings completed, no copy failed or was dropped, the source is
/// not empty, and their number is within `max_delete`. A HEAD confirms that the source still has no
/// such key.
///
/// A copy that the target rejects with invalid_argument does not block the deletes, because an
/// extra may be in its way (`x/old` blocks a file `x`). Such a copy is retried after the deletes.
/// Objects at or under the name of a link or special file in the source are not extras.
///
/// Use only on the event loop thread. Memory is bounded by `KeySpool`. Costs one HEAD per extra,
/// and one delete request per `max_removes` extras.
class Extras {
 public:
  /// Large sets of keys to delete spill to a file in `state_directory`; "" keeps them in memory.
  Extras(const Context& context, StorePair stores, ExtrasOptions options,
         const std::string& state_directory, CopyResources resources);

  /// Maximum number of failed copies to retry once the target-only objects have been deleted.
  static constexpr std::size_t kMaxDeferredCopies = 10'000;
  /// Maximum symlinks and special files tracked in the source. Beyond this, a sync deletes nothing.
  static constexpr std::size_t kMaxSkippedPaths = 100'000;

  void add(std::string key);
  /// Records a link or special file in the source (see DiffSink::left_out), and reports the entry
  /// once unless `filter` excludes it.
  void leave_out(const std::string& key, std::string_view what, const Filter& filter);
  /// Queues a failed copy for a retry after the deletes, if a target-only object may have been in
  /// the way (`x/old` blocks the file `x`). Returns false if the failure is final.
  [[nodiscard]] bool defer_copy(const ListEntry& source, const Error& error);
  /// Records that the source has an object, even one that the filters exclude.
  void mark_source_non_empty() { is_source_non_empty_ = true; }
  /// Moves the keys to delete from memory to disk, if there are many. Call between listing pages.
  [[nodiscard]] Task<void> spill() { return keys_.spill(); }

  /// Deletes the target-only objects, or records in `run` why that is unsafe. Then retries the
  /// deferred copies on `jobs`, which must be idle. Errors: from flushing the target afterwards.
  [[nodiscard]] Task<void> remove(RunErrors& run, Jobs& jobs);

 private:
  [[nodiscard]] bool is_left_out(std::string_view key) const;
  [[nodiscard]] Task<void> copy_deferred(RunErrors& run, Jobs& jobs);
  [[nodiscard]] Result<void> check_deletes_allowed() const;
  [[nodiscard]] Task<void> remove_all();
  [[nodiscard]] asio::awaitable<void> drop_keys_in_source(std::vector<std::string>& keys);
  [[nodiscard]] asio::awaitable<void> confirm_absent(std::string& key);
  [[nodiscard]] asio::awaitable<void> remove_batch(std::vector<std::string> keys);
  void report(EventKind kind, const std::string& key, const Error* error, std::string_view message);

  const Context& context_;
  StorePair stores_;
  ExtrasOptions options_;
  CopyResources resources_;
  KeySpool keys_;
  std::set<std::string, std::less<>> left_out_;
  std::vector<ListEntry> deferred_;
  bool removed_ = false;  // `remove` has been called
  bool is_source_non_empty_ = false;
};

}  // namespace godwit::transfer
