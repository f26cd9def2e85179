#pragma once

#include <algorithm>
#include <deque>
#include <optional>
#include <utility>
#include <vector>

#include "group/follower.h"

namespace godwit::group {}
namespace godwit::primary {
using namespace group;  // TEMPORARY

/// Counts the reads that were also sent to another store because the first was slow.
struct Hedges {
  std::uint64_t begun = 0;
  std::uint64_t won = 0;  ///< reads to which the later store responded first
};

/// Returns true if `got` is a result that another store would return too.
template <class T>
[[nodiscard]] bool is_final(const Result<T>& got) {
  return got || got.error().code() == Code::not_found ||
         got.error().code() == Code::invalid_argument;
}

/// A read that may query several stores. Starts a request to the next store when a store fails or
/// has not responded within `patience`. The first final result wins, and the other requests are
/// cancelled. `Read` has the signature Task<T>(const Context&, Member&).
///
/// Source: Dean, Barroso: "The Tail at Scale", CACM 2013. Thread safety: engine executor only.
template <class T, class Read>
class HedgedRead {
 public:
  /// All arguments must outlive this object.
  HedgedRead(const Context& context, const std::vector<Member*>& order, const Read& read)
      : context_(context), order_(order), read_(read), tasks_(context.world().executor()) {}

  /// Performs the read; call only once. If every store fails, returns the error that arrived last.
  [[nodiscard]] Task<T> run(Duration patience, Hedges& hedges) {
    World& world = context_.world();
    std::size_t first_hedge = order_.size();
    while (!winner_ && requests_.size() < order_.size()) {
      if (tasks_.running() > 0 && requests_.size() < first_hedge) first_hedge = requests_.size();
      heard_ = CancelSource(context_.cancel());
      requests_.emplace_back(context_.cancel());
      tasks_.spawn(ask(requests_.size() - 1));
      if (requests_.size() == order_.size()) break;
      (void)co_await world.sleep_until(world.mono_now() + patience, heard_.token());
    }
    co_await tasks_.join();
    hedges.begun += first_hedge < order_.size() ? 1 : 0;
    hedges.won += winner_.value_or(0) >= first_hedge ? 1 : 0;
    co_return *std::move(got_);
  }

 private:
  [[nodiscard]] asio::awaitable<void> ask(std::size_t rank) {
    const Context own = context_.with_cancel(requests_[rank].token());
    const MonoTime begun = own.world().mono_now();
    Result<T> got = co_await read_(own, *order_[rank]);
    // For a cancelled request, the elapsed time is a lower bound of the store's latency.
    MovingAverage& usual = order_[rank]->read_time;
    const Duration taken = own.world().mono_now() - begun;
    if (!winner_ || taken > usual.value) usual.add(taken);
    if (winner_) co_return;
    if (is_final(got)) winner_ = rank;
    got_.emplace(std::move(got));
    for (std::size_t other = 0; winner_ && other < requests_.size(); ++other) {
      if (other != rank) requests_[other].cancel();
    }
    heard_.cancel();
  }

  const Context& context_;
  const std::vector<Member*>& order_;
  const Read& read_;
  std::deque<CancelSource> requests_;
  CancelSource heard_;  ///< cancelled when any request finishes; reset for each new request
  std::optional<std::size_t> winner_;
  std::optional<Result<T>> got_;
  TaskGroup tasks_;
};

}  // namespace godwit::primary
