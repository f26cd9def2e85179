#include "primary/routing/primary_locator.h"

#include "group/ping.h"
#include "world/trace.h"

namespace godwit::primary {

Task<PrimaryLocation> PrimaryLocator::until_serving(const Context& context) {
  constexpr Duration kMaxFailoverTime = std::chrono::seconds(8);
  const MonoTime begun = node_.world.mono_now();
  const MonoTime limit = begun + node_.failover.detection_window + kMaxFailoverTime;
  while (true) {
    GODWIT_CO_CHECK(node_.group.replicas().check_membership());
    Result<void> serving;
    if (!role_.blocks_writes()) {
      serving = lease_.check_serving();
      const PrimaryLocation primary = lease_.locate_primary();
      if (serving && (primary.local == nullptr || lease_.is_confirmed(begun))) co_return primary;
      const StageTimer stage(context, StageKind::primary);
      if (serving) serving = co_await lease_.confirm(context, begun);
      if (serving) continue;  // the role may have changed during the confirmation
      const bool gives_up =
          role_.hold() || monitor_.is_failover_held() || node_.world.mono_now() >= limit;
      if (gives_up) co_return std::unexpected(serving.error());
    }
    // Set no deadline while a switchover or failover blocks writes: each has its own timeout.
    const MonoTime latest = serving ? kNoDeadline : limit;
    const StageTimer stage(context, StageKind::primary);
    const Result<void> waited = co_await role_.availability().wait(context, latest);
    if (!waited) co_return std::unexpected(serving ? waited.error() : serving.error());
  }
}

asio::awaitable<bool> PrimaryLocator::should_retry(const Context& context, const Error& error,
                                                   std::uint32_t epoch) {
  const bool is_retryable = group::may_succeed_elsewhere(error) || error.code() == Code::cancelled;
  if (!is_retryable || !context.check()) co_return false;
  const auto is_moving = [&] { return role_.epoch() != epoch || role_.blocks_writes(); };
  if (is_moving()) co_return true;
  const StageTimer stage(context, StageKind::primary);
  const CancelScope until_abandoned(context, role_.abandoned());
  Member* const primary = lease_.locate_primary().local;
  if (primary == nullptr) {
    co_await lease_.refresh(until_abandoned.context(), role_.primary());
    co_return is_moving() || !lease_.check_serving();
  }
  primary->replica->report_failure();
  const Duration timeout = node_.failover.check_timeout;
  if (co_await group::ping(until_abandoned.context(), *primary, timeout)) co_return is_moving();
  const MonoTime failed = node_.world.mono_now();
  while (!is_moving() && node_.detector.last_success() <= failed) {
    if (monitor_.is_failover_held() || !node_.failover.automatic) co_return false;
    if (!co_await role_.availability().wait(context)) co_return false;
  }
  co_return true;
}

}  // namespace godwit::primary
