#pragma once

#include <memory>
#include <type_traits>
#include <utility>

#include "store/rocksdb/database_dir.h"
#include "world/bulkhead.h"

namespace godwit::rocks {

/// Lets coroutines access the database tables on the store's own threads.
class TableAccess {
 public:
  TableAccess(World& world, std::shared_ptr<DatabaseDir> directory)
      : world_(world), threads_(world), directory_(std::move(directory)) {}

  [[nodiscard]] World& world() const { return world_; }
  [[nodiscard]] const std::shared_ptr<DatabaseDir>& directory() const { return directory_; }

  [[nodiscard]] const Bulkhead& threads() const { return threads_; }

  /// Returns a job that opens the database if needed, and returns the result of `work(tables)`.
  template <class F>
  [[nodiscard]] auto with_tables(F work) const {
    using R = std::invoke_result_t<F&, const std::shared_ptr<Tables>&>;
    return [directory = directory_, work = std::move(work)]() mutable -> R {
      GODWIT_TRY(const std::shared_ptr<Tables> tables, directory->tables());
      return work(tables);
    };
  }
  /// Returns the result of `work(tables)`, however long the disk takes.
  template <class F>
  [[nodiscard]] auto run(F work, Traffic traffic = Traffic::writes) const {
    return threads_.run_to_end(traffic, with_tables(std::move(work)));
  }
  /// Like `run`, for a read that may be abandoned when `context` ends (see `Bulkhead::run`).
  template <class F>
  [[nodiscard]] auto read(const Context& context, BlockingCall call, F work) const {
    return threads_.run(context, std::move(call), with_tables(std::move(work)));
  }

  /// Writes an upload's data to the database, uncommitted, buffering one chunk. A single-chunk body
  /// stays in memory. Cleans up on failure.
  /// Errors: the body's error; corrupted on a size mismatch; cancelled; timed_out.
  [[nodiscard]] Task<PendingBody> receive(const Context& context, Upload upload) const;
  [[nodiscard]] HeaderDefaults defaults() const;
  /// Releases this object's reference to the database. No call may follow.
  [[nodiscard]] Task<void> close();

 private:
  [[nodiscard]] Task<void> receive_into(const Context& context, PendingBody& pending,
                                        Upload upload) const;

  World& world_;
  Bulkhead threads_;
  std::shared_ptr<DatabaseDir> directory_;
};

}  // namespace godwit::rocks
