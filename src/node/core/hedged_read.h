#pragma once

#include <algorithm>
#include <deque>
#include <optional>
#include <tuple>
#include <utility>
#include <vector>

#include "godwit/types.h"
#include "world/context.h"
#include "world/signal.h"

namespace godwit::node {

/// An exponential moving average of durations; a new sample has weight 1/8. Zero before any sample.
struct MovingAverage {
  Duration value{};
  void add(Duration sample) {
    value = value == Duration::zero() ? sample : value + (sample - value) / 8;
  }
};

/// Counts the reads that were also sent to another store because the first was slow.
struct HedgeCounts {
  std::uint64_t started = 0;
  std::uint64_t won = 0;  ///< reads to which the later store responded first
};

/// Returns true if `result` is final: asking another store would give the same result.
template <class T>
[[nodiscard]] bool is_final(const Result<T>& result) {
  return result || result.error().code() == Code::not_found ||
         result.error().code() == Code::invalid_argument;
}

/// How long a read waits for a store when another store can serve the read too.
inline constexpr Duration kUnresponsive = std::chrono::seconds(1);

/// Returns how long to wait for one store before also querying the next.
template <class Source>
[[nodiscard]] Duration hedge_delay(ReadPreference preference, const std::vector<Source*>& order) {
  constexpr Duration kMaxDelay = std::chrono::milliseconds(100);
  constexpr Duration kMinDelay = std::chrono::milliseconds(2);
  if (preference != ReadPreference::any) return kUnresponsive;
  Duration fastest = kMaxDelay;
  for (const Source* const store : order) {
    const Duration average = store->read_time.value;
    if (average > Duration::zero()) fastest = std::min(fastest, average);
  }
  return std::clamp(3 * fastest, kMinDelay, kMaxDelay);
}

/// A read that may query several stores. Starts a request to the next store when a store fails or
/// has not responded within `delay`. The first final result wins, and the other requests are
/// cancelled. `Read` has the signature Task<T>(const Context&, Source&).
///
/// Source: Dean, Barroso: "The Tail at Scale", CACM 2013. Thread safety: engine executor only.
template <class T, class Read, class Source>
class HedgedRead {
 public:
  /// All arguments must outlive this object.
  HedgedRead(const Context& context, const std::vector<Source*>& order, const Read& read)
      : context_(context), order_(order), read_(read), tasks_(context.world().executor()) {}

  /// Performs the read; call only once. If every store fails, returns the error that arrived last.
  [[nodiscard]] Task<T> run(Duration delay, HedgeCounts& hedges) {
    World& world = context_.world();
    std::size_t first_hedge = order_.size();
    while (!winner_ && requests_.size() < order_.size()) {
      if (tasks_.running() > 0 && requests_.size() < first_hedge) first_hedge = requests_.size();
      responded_ = CancelSource(context_.cancel());
      requests_.emplace_back(context_.cancel());
      tasks_.spawn(request(requests_.size() - 1));
      if (requests_.size() == order_.size()) break;
      std::ignore = co_await world.sleep_until(world.mono_now() + delay, responded_.token());
    }
    co_await tasks_.join();
    hedges.started += first_hedge < order_.size() ? 1 : 0;
    hedges.won += winner_.value_or(0) >= first_hedge ? 1 : 0;
    co_return *std::move(result_);
  }

 private:
  /// Reads from `order_[rank]`, and cancels the other requests if the result is final.
  [[nodiscard]] asio::awaitable<void> request(std::size_t rank) {
    const Context own = context_.with_cancel(requests_[rank].token());
    const MonoTime start = own.world().mono_now();
    Result<T> result = co_await read_(own, *order_[rank]);
    // For a cancelled request, the elapsed time is a lower bound of the store's latency.
    MovingAverage& average = order_[rank]->read_time;
    const Duration elapsed = own.world().mono_now() - start;
    if (!winner_ || elapsed > average.value) average.add(elapsed);
    if (winner_) co_return;
    if (is_final(result)) winner_ = rank;
    result_.emplace(std::move(result));
    for (std::size_t other = 0; winner_ && other < requests_.size(); ++other) {
      if (other != rank) requests_[other].cancel();
    }
    responded_.cancel();
  }

  const Context& context_;
  const std::vector<Source*>& order_;
  const Read& read_;
  std::deque<CancelSource> requests_;
  CancelSource responded_;  ///< cancelled when any request finishes; reset for each new request
  std::optional<std::size_t> winner_;
  std::optional<Result<T>> result_;
  TaskGroup tasks_;
};

}  // namespace godwit::node
