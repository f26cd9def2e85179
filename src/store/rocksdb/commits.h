#pragma once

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

  /// Commits `put` with the next batch. Errors: see `Objects::commit` and `DatabaseDir::tables`.
  [[nodiscard]] Task<PutResult> put(Put put);

 private:
  using Outcomes = std::vector<Result<PutResult>>;
  struct Batch;
  [[nodiscard]] std::shared_ptr<Batch> make_batch() const;
  [[nodiscard]] asio::awaitable<void> write(std::shared_ptr<Batch> batch);

  const TableAccess& access_;
  std::shared_ptr<Batch> next_;
  bool writing_ = false;
  Signal turn_;
};

}  // namespace godwit::rocks
