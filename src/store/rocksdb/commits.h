#pragma once

#include <memory>
#include <vector>

#include "store/rocksdb/calls.h"
#include "world/signal.h"

namespace godwit::rocks {

/// Makes staged uploads objects, many in one batch (group commit): those that come while others are
/// being synced share the next visit to the pool, and its one sync. Each wake-up of a thread costs
/// more than a small put does.
///
/// Concurrency: engine executor.
class Commits {
 public:
  /// In one batch.
  static constexpr std::size_t kMostPuts = 64;
  static constexpr Bytes kMostBytes = 4 * kMiB;

  explicit Commits(const Calls& calls);

  /// Failure: as Objects::commit; or why there are no tables.
  [[nodiscard]] Task<PutResult> put(Put put);

 private:
  using Outcomes = std::vector<Result<PutResult>>;
  struct Batch;
  [[nodiscard]] std::shared_ptr<Batch> make_batch() const;
  [[nodiscard]] asio::awaitable<void> write(std::shared_ptr<Batch> batch);

  const Calls& calls_;
  std::shared_ptr<Batch> next_;
  bool writing_ = false;
  Signal turn_;
};

}  // namespace godwit::rocks
