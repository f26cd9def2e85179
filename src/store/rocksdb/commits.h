#pragma once

#include <deque>
#include <memory>
#include <vector>

#include "store/rocksdb/table_access.h"
#include "world/signal.h"

namespace godwit::rocks {

/// Group commit for puts. Puts that arrive during a sync share the next batch, with one job on the
/// blocking pool and one sync, because waking a thread costs more than a small put.
/// Use only on the event loop thread.
class Commits {
 public:
  /// Limits per batch.
  static constexpr std::size_t kMaxBatchPuts = 64;
  static constexpr Bytes kMaxBatchBytes = 4 * kMiB;

  explicit Commits(const TableAccess& access);

  /// Commits `put` with the data of `body`, in the next batch. `name` is the key in the store.
  /// Errors: see `Objects::commit`, `DatabaseDir::tables` and `Bulkhead::run`.
  [[nodiscard]] Task<PutResult> put(const Context& context, std::string name, Put put,
                                    std::shared_ptr<ReceivedBody> body, SpaceUse use);
  /// Waits until all batches have ended, even those that no caller waits for.
  [[nodiscard]] asio::awaitable<void> join() { return writer_.join(); }

 private:
  struct Request;
  struct Batch;
  [[nodiscard]] asio::awaitable<void> write_all();
  [[nodiscard]] asio::awaitable<void> write(std::shared_ptr<Batch> batch);

  const TableAccess& access_;
  std::deque<std::shared_ptr<Request>> queue_;
  CancelSource impatient_;  ///< cancelled when the context of a put in the running batch ends
  bool is_writing_ = false;
  TaskGroup writer_;
};

}  // namespace godwit::rocks
