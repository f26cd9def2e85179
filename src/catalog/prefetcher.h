#pragma once

#include "kv/database.h"
#include "world/bulkhead.h"
#include "world/condition.h"

namespace godwit::catalog {

/// Lets concurrent reads of a remote database share one round trip, as group commit does for
/// writes. Thread safety: engine executor only.
class Prefetcher {
 public:
  Prefetcher(const Bulkhead& threads, kv::Database& database)
      : threads_(threads), database_(database) {}

  /// Reads the row at `row_key` into the database's cache, unless the caller that leads the round
  /// gives up. Errors: database errors; cancelled or timed_out if `context` ends.
  [[nodiscard]] Task<void> fetch(const Context& context, std::string row_key) {
    const std::shared_ptr<Round> round = next_;
    round->keys.push_back(row_key);
    auto waited =
        co_await round_ended_.wait_until(context, [&] { return !is_fetching_ || round->result; });
    if (!waited) {
      if (round == next_) round->keys.erase(std::ranges::find(round->keys, row_key));
      co_return fail(std::move(waited).error().with_context("waiting for the catalog's database"));
    }
    if (round->result) co_return *round->result;
    // The first caller that finds the database idle fetches the rows of the whole round.
    next_ = std::make_shared<Round>();
    is_fetching_ = true;
    auto work = [this, round] { return database_.prefetch(round->keys); };
    const Result<void> fetched = co_await threads_.run(context, {}, std::move(work));
    round->result = context.check() ? fetched : Result<void>();
    is_fetching_ = false;
    round_ended_.notify_all();
    co_return fetched;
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
  ConditionVariable round_ended_;
};

}  // namespace godwit::catalog
