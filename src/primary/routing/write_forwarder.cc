#include "primary/routing/write_forwarder.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "primary/role/write_fence.h"

namespace godwit::primary {
namespace {

asio::awaitable<void> cancel_after(World& world, Duration delay, CancelSource& source) {
  if (co_await world.sleep_until(world.mono_now() + delay, source.token())) source.cancel();
}

}  // namespace

Duration time_to_start(const group::ClientWrite& write, int retries) {
  constexpr Bytes kSlowestRate = 128 * kKiB;  // bytes per second
  Bytes buffered = write.body() == nullptr ? 0 : write.body()->begun.size();
  if (write.is_large()) buffered = transfer::kMaxBufferedBody;
  return (kTimeToLock + std::chrono::seconds(buffered / kSlowestRate)) * (1 + retries);
}

asio::awaitable<WriteAttempt> WriteForwarder::forward(const Context& context, OtherNode& primary,
                                                      group::ClientWrite& write, int retries) {
  GODWIT_ASSERT(primary.replica().name() == role_.primary());
  const std::uint32_t epoch = role_.epoch();
  const Context until_expiry =
      context.with_timeout(time_to_start(write, retries)).with_deadline(latest_start(context));
  if (write.is_streamed()) ++role_.forwarded_streams();
  Result<WriteAttempt> response = co_await send(context, primary, write, until_expiry.deadline());
  if (write.is_streamed()) --role_.forwarded_streams();
  if (response) {
    // Learn the new primary, or the clock of a restarted primary, before the next attempt.
    if (response->should_retry) co_await lease_.refresh(context, role_.primary());
    co_return *std::move(response);
  }
  WriteAttempt attempt{.result = std::unexpected(std::move(response).error())};
  const Error& error = attempt.result.error();
  if (error.outcome() != Outcome::not_applied) {
    // The wait fails at the expiry, which is one of its two intended ends.
    const auto has_epoch_ended = [&] { return role_.epoch() != epoch; };
    std::ignore = co_await role_.availability().wait_until(until_expiry, has_epoch_ended);
  } else {
    attempt.should_retry = co_await locator_.should_retry(context, error, epoch);
  }
  co_return attempt;
}

/// Sends the write, and waits for the response until shortly after a failover. A former primary
/// whose node is alive uses that time to report that the write can be retried.
Task<WriteAttempt> WriteForwarder::send(const Context& context, OtherNode& primary,
                                        group::ClientWrite& write, MonoTime expiry) {
  const ClockReading deadline = lease_.node_of(role_.primary()).clock.no_later_than(expiry);
  CancelSource given_up(context.cancel());
  TaskGroup timer(node_.world.executor());
  CancelRegistration on_failover = role_.abandoned().on_cancel(
      [&] { timer.spawn(cancel_after(node_.world, node_.failover.check_timeout, given_up)); });
  const Context call = context.with_cancel(given_up.token());
  const GroupState state = role_.state();
  Result<WriteAttempt> response = co_await primary.write(call, state, deadline, write);
  on_failover = {};
  given_up.cancel();
  if (timer.running() > 0) co_await timer.join();
  co_return response;
}

}  // namespace godwit::primary
