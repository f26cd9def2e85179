#include "world/receiver_pace.h"

#include <algorithm>

namespace godwit {
namespace {

/// A response within this time is quick, however fast the idle receiver is.
constexpr Duration kQuickResponse = std::chrono::seconds(1);
/// How long a raised timeout outlasts the last slow request.
constexpr Duration kRaisedTimeoutLifetime = std::chrono::minutes(10);
/// A timeout covers this many responses, because a grown limit can queue three at one worker.
constexpr int kResponsesPerTimeout = 5;

}  // namespace

Task<void> ReceiverPace::send(const Context& context, const Request& request) {
  ++waiting_;
  const Result<void> has_room =
      co_await ended_.wait_until(context, [&] { return in_flight_ < limit_; });
  --waiting_;
  GODWIT_CO_CHECK(has_room);

  const MonoTime begun = context.world().mono_now();
  if (begun - timeout_needed_at_ > kRaisedTimeoutLifetime) timeout_ = kMinTimeout;
  const Context limited = context.with_timeout(timeout_);
  const bool is_alone = ++in_flight_ == 1;
  const Result<void> sent = co_await request(limited);
  --in_flight_;

  const MonoTime now = context.world().mono_now();
  if (sent) {
    if (is_alone) unloaded_ = now - begun;
    adapt_limit(now - begun);
    require_timeout(kResponsesPerTimeout * (now - begun), now);
  } else if (sent.error().code() == Code::timed_out) {
    limit_ = 1;
    require_timeout(2 * (now - begun), now);
  } else if (sent.error().code() == Code::throttled) {
    limit_ -= limit_ / 2;
  }
  ended_.notify_all();
  co_return sent;
}

void ReceiverPace::adapt_limit(Duration elapsed) {
  const Duration quick = std::max(kQuickResponse, unloaded_ * 3 / 2);
  const bool is_limited = in_flight_ + waiting_ >= limit_;
  const bool has_margin = kResponsesPerTimeout * elapsed <= kMaxTimeout;
  if (elapsed <= quick && is_limited && has_margin) ++limit_;
  if (elapsed > 2 * quick && limit_ > 1) --limit_;
}

void ReceiverPace::require_timeout(Duration wanted, MonoTime now) {
  if (wanted <= kMinTimeout) return;
  timeout_ = std::clamp(wanted, timeout_, kMaxTimeout);
  timeout_needed_at_ = now;
}

}  // namespace godwit
