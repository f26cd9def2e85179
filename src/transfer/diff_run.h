#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "transfer/comparison.h"
#include "transfer/content_type.h"
#include "transfer/extras.h"
#include "transfer/jobs.h"
#include "transfer/list_diff.h"
#include "transfer/path_gate.h"
#include "transfer/sync.h"

namespace godwit::transfer {

/// Checks that the stores do not overlap. Otherwise a sync could delete or overwrite its source.
[[nodiscard]] Result<void> check_pair(const StorePair& stores);

/// Takes a file lock that stops other syncs of this source and target on this machine, until the
/// result is destroyed. Does nothing without a state directory.
/// Errors: precondition_failed if the pair is already locked.
[[nodiscard]] Task<std::shared_ptr<void>> lock_pair(const Context& context, const StorePair& stores,
                                                    const std::string& state_directory);

/// Base class of sync, verify and repair runs: compares two stores' listings, runs the resulting
/// jobs, then deletes target-only objects. A subclass decides which keys need a job
/// (`DiffSink::pair`) and what a job does (`Work::run`). Use only on the event loop thread.
class DiffRun : public DiffSink, public Work {
 public:
  /// The arguments must outlive this object.
  DiffRun(const Context& context, StorePair stores, const SyncOptions& options, Observer& observer);

  /// Processes the keys that start with `prefix`. Call once. Errors: from flushing the target.
  [[nodiscard]] Task<SyncSummary> execute(std::string prefix);

  void left_out(const std::string& key, std::string_view what) override;
  [[nodiscard]] Task<void> wait_for_capacity() override;
  void retrying(const Job& job, const Error& error) override;
  void gave_up(const Job& job, const Error& error) override;

 protected:
  /// Returns true if `entry` passes the filters of this run.
  [[nodiscard]] bool is_selected(const ListEntry& entry) const {
    return options_.filter.takes(entry, started_);
  }
  /// Copies the job's object to the target (except in a dry run) and returns the bytes copied.
  [[nodiscard]] Task<Bytes> copy(const Job& job);
  /// Returns true, after counting and reporting a skip, if `error` occurred because the source has
  /// deleted or archived the job's object.
  [[nodiscard]] asio::awaitable<bool> skip_if_unavailable(const Job& job, const Error& error);
  void report(EventKind kind, const ListEntry& entry, const Error* error = nullptr,
              std::string_view message = {});

  const Context& context_;
  StorePair stores_;
  const SyncOptions& options_;
  Observer& observer_;
  WallTime started_;
  Comparison comparison_;
  Progress progress_;
  Slots slots_;
  ContentTypes types_;
  CopyResources resources_;
  Copier copier_;
  Jobs jobs_;
  PathGate gate_;
  Extras extras_;
};

}  // namespace godwit::transfer
