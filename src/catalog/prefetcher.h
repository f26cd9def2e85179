#pragma once

#include "kv/database.h"
#include "world/bulkhead.h"
#include "world/signal.h"

namespace godwit::catalog {

/// Lets concurrent reads of a remote database share one round trip, as group commit does for
/// writes. Thread safety: engine executor only.
class Prefetcher {
 public:
  Prefetcher(World& world, const Bulkhead& threads, kv::Database& database)
      : threads_(threads), database_(database), round_ended_(world.executor()) {}

  /// Reads the row at `row_key` into the database's cache. Errors: database errors.
  [[nodiscard]] Task<void> fetch(std::string row_key) {
    const std::shared_ptr<Round> round = next_;
    round->keys.push_back(std::move(row_key));
    while (is_fetching_ && !round->result) co_await round_ended_.wait();
    if (round->result) co_return *round->result;
    // The first caller that finds the database idle fetches the rows of the whole round.
    next_ = std::make_shared<Round>();
    is_fetching_ = true;
    auto work = [this, round] { return database_.prefetch(round->keys); };
    round->result = co_await threads_.run_to_end(Traffic::reads, std::move(work));
    is_fetching_ = false;
    round_ended_.notify_all();
    co_return *round->result;
  }

 private:
  struct Round {
    std::vector<std::string> keys;
    std::optional<Result<void>> result;
  };

  const Bulkhead& threads_;
  kv::Database& database_;
  std::shared_ptr<Round> next_ = std::make_shared<Round>();
  bool is_fetching_ = false;
  Signal round_ended_;
};

}  // namespace godwit::catalog
