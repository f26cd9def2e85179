#include "primary/routing/request_forwarder.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "primary/role/write_fence.h"

namespace godwit::primary {
namespace {

constexpr Duration kPermitRenewalInterval = std::chrono::seconds(1);

}  // namespace

/// A request that this node has forwarded.
struct RequestForwarder::Sent {
  OtherNode& receiver;
  const std::string store;  ///< of `receiver`
  const std::uint64_t id;
  CancelSource given_up;
  struct {
    std::uint32_t epoch;
    MonoTime deadline;
  } granted = {};  ///< the latest permit, on this node's clock
};

bool RequestForwarder::should_forward(group::RequestKind kind) const {
  if (lease_.locate_primary().remote == nullptr || reads_.may_serve_locally(kind)) return false;
  return !role_.blocks_writes() && lease_.check_serving() &&
         node_.group.replicas().check_membership();
}

Task<void> RequestForwarder::forward(const Context& context, const group::WholeRequest& request) {
  if (WritePermit* const held = context.permit())
    GODWIT_CO_CHECK(co_await held->ensure(kTimeToLock));
  if (!should_forward(request.kind)) co_return fail(primary_changed());
  Sent sent{*lease_.locate_primary().remote, role_.primary(), node_.world.random(),
            CancelSource(context.cancel())};
  auto forwarding = request.kind == group::RequestKind::write
                        ? forward_write(context, sent, request)
                        : forward_read(context, sent, request);
  co_return co_await std::move(forwarding);
}

/// Returns a period that outlasts a lost renewal. `check_timeout` exceeds one round trip.
Duration RequestForwarder::permit_period() const {
  return 3 * kPermitRenewalInterval + 2 * node_.failover.check_timeout;
}

/// Extends the permit of `sent` to the current epoch, and returns the message for the receiver.
RequestEnvelope RequestForwarder::grant(const Context& context, Sent& sent) const {
  const MonoTime expiry = node_.world.mono_now() + permit_period();
  sent.granted = {role_.epoch(), std::min(expiry, latest_start(context))};
  const RemoteClock clock = lease_.node_of(sent.store).clock;
  return {role_.state(), clock.no_later_than(sent.granted.deadline), sent.id};
}

Task<void> RequestForwarder::forward_read(const Context& context, Sent& sent,
                                          const group::WholeRequest& request) {
  const Context call = context.with_cancel(sent.given_up.token());
  CancelRegistration on_failover = role_.abandoned().on_cancel([&] { sent.given_up.cancel(); });
  auto response = co_await sent.receiver.request(call, grant(context, sent), request);
  on_failover = {};  // a download that has begun continues
  Result<void> received;
  if (response) received = co_await request.receive(**response);
  if (response && received) co_return received;
  co_return fail(Error(response ? received.error() : response.error()).with(Outcome::not_applied));
}

Task<void> RequestForwarder::forward_write(const Context& context, Sent& sent,
                                           const group::WholeRequest& request) {
  const Context call = context.with_cancel(sent.given_up.token());
  RequestEnvelope envelope = grant(context, sent);
  TaskGroup renewals(node_.world.executor());
  renewals.spawn(keep_permitted(call, sent));
  auto response = co_await sent.receiver.request(call, std::move(envelope), request);
  Result<void> received;
  if (response) received = co_await request.receive(**response);
  sent.given_up.cancel();
  co_await renewals.join();
  if (response && received) co_return received;
  if (!response && response.error().outcome() == Outcome::not_applied)
    co_return std::unexpected(response.error());

  // The wait fails at the deadline, which is one of its two intended ends.
  const Context until_expiry = context.with_deadline(sent.granted.deadline);
  const auto is_revoked = [&] { return sent.granted.epoch != role_.epoch(); };
  std::ignore = co_await role_.availability().wait_until(until_expiry, is_revoked);
  const Error& cause = response ? received.error() : response.error();
  co_return fail(Error(Code::unavailable, "no response from the primary's node: " + cause.message())
                     .caused_by(cause)
                     .with(Outcome::unknown));
}

/// Renews the permit until `context` ends. Gives up on a receiver that is silent after a failover.
asio::awaitable<void> RequestForwarder::keep_permitted(Context context, Sent& sent) {
  const Duration timeout = node_.failover.check_timeout;
  const auto is_outdated = [&] { return role_.epoch() > sent.granted.epoch; };
  for (MonoTime last = node_.world.mono_now();;) {
    const Context pause = context.with_deadline(last + kPermitRenewalInterval);
    std::ignore = co_await role_.availability().wait_until(pause, is_outdated);
    // Without an extension, the receiver fails the request at the proxy's deadline.
    if (WritePermit* const held = context.permit(); held != nullptr && context.check())
      std::ignore = co_await held->ensure(permit_period());
    if (is_outdated() && context.check()) {
      const Context limited = context.with_timeout(timeout);
      co_await lease_.refresh(limited, sent.store);
      if (!lease_.node_of(sent.store).knows_epoch) sent.given_up.cancel();
    }
    if (!context.check()) co_return;
    last = node_.world.mono_now();
    const CancelScope until_failover(context.with_timeout(2 * timeout), role_.abandoned());
    // The next renewal makes up for a failure.
    std::ignore = co_await sent.receiver.renew(until_failover.context(), grant(context, sent));
  }
}

asio::awaitable<void> RequestForwarder::execute(http::Exchange& link, RequestEnvelope envelope) {
  const std::uint32_t epoch = envelope.state.epoch;
  const MonoTime deadline(envelope.deadline.time);
  const bool is_valid = role_.learn(envelope.state) && epoch == role_.epoch() &&
                        lease_.is_own(envelope.deadline) && node_.world.mono_now() < deadline;
  if (!is_valid || !handler_ || lease_.locate_primary().local == nullptr) co_return;
  const auto [entry, is_new] =
      permits_.emplace(envelope.id, std::make_shared<WritePermit>(deadline, epoch));
  if (!is_new) co_return;
  co_await handler_(link, std::move(envelope.head), entry->second);
  permits_.erase(entry);
}

void RequestForwarder::renew(const RequestEnvelope& envelope) {
  const auto entry = permits_.find(envelope.id);
  if (entry == permits_.end() || !lease_.is_own(envelope.deadline)) return;
  if (!role_.learn(envelope.state)) return;
  entry->second->extend(MonoTime(envelope.deadline.time), envelope.state.epoch);
  role_.availability().notify_all();
}

Task<void> until_permitted(const Context& context, PrimaryRole& role) {
  GODWIT_ASSERT(context.permit() != nullptr);
  for (const WritePermit* const permit = context.permit();;) {
    const bool has_expired = context.world().mono_now() >= permit->deadline();
    if (has_expired && !permit->needs_extension(kTimeToLock)) {
      co_return fail(Error(Code::unavailable, "the forwarded request has expired")
                         .with_hint("retry the request"));
    }
    if (permit->covers(role.epoch())) co_return Result<void>();
    GODWIT_CO_CHECK(co_await role.availability().wait(context, permit->deadline()));
  }
}

}  // namespace godwit::primary
