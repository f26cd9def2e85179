#pragma once

#include <memory>
#include <type_traits>
#include <utility>

#include "store/rocksdb/database_dir.h"
#include "world/world.h"

namespace godwit::rocks {

/// Lets coroutines access the database tables through the blocking pool.
class TableAccess {
 public:
  TableAccess(World& world, std::shared_ptr<DatabaseDir> directory)
      : world_(world), directory_(std::move(directory)) {}

  [[nodiscard]] World& world() const { return world_; }
  [[nodiscard]] const std::shared_ptr<DatabaseDir>& directory() const { return directory_; }

  /// Opens the database if needed, and returns the result of `work(tables)`.
  template <class F>
  [[nodiscard]] auto run(F work) const {
    using R = std::invoke_result_t<F&, const std::shared_ptr<Tables>&>;
    auto job = [directory = directory_, work = std::move(work)]() mutable -> R {
      GODWIT_TRY(const std::shared_ptr<Tables> tables, directory->tables());
      return work(tables);
    };
    return run_blocking(world_, std::move(job));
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
  std::shared_ptr<DatabaseDir> directory_;
};

}  // namespace godwit::rocks
