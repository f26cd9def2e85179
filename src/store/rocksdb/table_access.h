#pragma once

#include <memory>
#include <type_traits>
#include <utility>

#include "store/rocksdb/database_dir.h"
#include "world/bulkhead.h"

namespace godwit::rocks {

/// The data of a put, shared by the caller and its jobs, either of which may end first. Data that
/// no job has claimed for a commit is discarded.
struct ReceivedBody {
  ReceivedBody() = default;
  ReceivedBody(ReceivedBody&&) = delete;
  ~ReceivedBody();

  /// Returns the data, which the caller must commit or discard.
  [[nodiscard]] PendingBody claim() { return std::exchange(pending, {}); }

  PendingBody pending;
  std::weak_ptr<Tables> tables;  ///< holds the chunks that are written already
};

/// Lets coroutines access the database tables on the store's own threads.
class TableAccess {
 public:
  TableAccess(World& world, std::shared_ptr<DatabaseDir> directory)
      : world_(world), threads_(world), directory_(std::move(directory)) {}

  [[nodiscard]] World& world() const { return world_; }
  [[nodiscard]] const std::shared_ptr<DatabaseDir>& directory() const { return directory_; }

  [[nodiscard]] const Bulkhead& threads() const { return threads_; }

  /// Opens the database if needed, and returns the result of `work(tables)`. The job may be
  /// abandoned when `context` ends, so `work` must own its data (see `Bulkhead::run`).
  template <class F>
  [[nodiscard]] auto run(const Context& context, BlockingCall call, F work) const {
    using R = std::invoke_result_t<F&, const std::shared_ptr<Tables>&>;
    auto job = [directory = directory_, work = std::move(work)]() mutable -> R {
      GODWIT_TRY(const std::shared_ptr<Tables> tables, directory->tables());
      return work(tables);
    };
    return threads_.run(context, std::move(call), std::move(job));
  }

  /// Writes an upload's data to the database, uncommitted, buffering one chunk. A single-chunk body
  /// stays in memory. Cleans up on failure.
  /// Errors: the body's error; corrupted on a size mismatch; no_space; cancelled; timed_out.
  [[nodiscard]] Task<std::shared_ptr<ReceivedBody>> receive(const Context& context, Upload upload,
                                                            SpaceUse use) const;
  /// Returns the `error` of a write. If it is no_space, first starts to reclaim the space of
  /// deleted objects, which RocksDB would do only after further writes.
  [[nodiscard]] asio::awaitable<Error> reclaim_if_full(Error error) const;
  [[nodiscard]] HeaderDefaults defaults() const;
  /// Releases this object's reference to the database. No call may follow.
  [[nodiscard]] Task<void> close();

 private:
  [[nodiscard]] Task<void> receive_into(const Context& context, std::shared_ptr<ReceivedBody> body,
                                        Upload upload, SpaceUse use) const;

  World& world_;
  Bulkhead threads_;
  std::shared_ptr<DatabaseDir> directory_;
};

}  // namespace godwit::rocks
