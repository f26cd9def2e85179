#pragma once

#include "godwit/operations.h"
#include "primary/replica_set.h"

namespace godwit::log {

/// Runs a `read` that another store could serve too, and cancels it after a second without a
/// response. The body of a result may take longer.
template <class T>
[[nodiscard]] Task<T> promptly(const Context& context,
                               std::function<Task<T>(const Context&)> read) {
  CancelSource is_late(context.cancel());
  CancelSource has_responded(context.cancel());
  const auto watch = [&]() -> asio::awaitable<void> {
    const Context waiting = context.with_cancel(has_responded.token());
    const Result<void> slept = co_await waiting.sleep(std::chrono::seconds(1));
    if (slept && waiting.check()) is_late.cancel();
  };
  TaskGroup watching(context.world().executor());
  watching.spawn(watch());
  const Context brief = context.with_cancel(is_late.token());
  Result<T> result = co_await read(brief);
  has_responded.cancel();
  co_await watching.join();
  if (brief.check()) co_return result;
  co_return fail(Code::timed_out, "the store has not responded within a second");
}

/// Chooses the store that serves a body. The row always comes from the primary's catalog, and a
/// body is immutable, so no choice can make a read stale. Thread safety: engine executor only.
class ReadRouter {
 public:
  /// `stores` must outlive this object. `region` is that of the process.
  ReadRouter(ReplicaSet& stores, ReadPreference preference, std::string region)
      : stores_(stores), preference_(preference), region_(std::move(region)) {}

  /// Returns the targets to ask before the primary, in order.
  [[nodiscard]] std::vector<Peer*> targets_for(const ReadOptions& options);
  /// Returns true if the primary must not serve the body.
  [[nodiscard]] bool excludes_primary(const ReadOptions& options) const {
    return options.preference.value_or(preference_) == ReadPreference::secondary_only;
  }

 private:
  ReplicaSet& stores_;
  const ReadPreference preference_;
  const std::string region_;
  std::size_t turn_ = 0;
};

}  // namespace godwit::log
