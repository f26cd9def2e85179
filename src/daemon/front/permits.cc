#include "daemon/front/permits.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/described.h"
#include "node/engine.h"

namespace godwit::daemon {
namespace {

/// A client whose owner dies waits this long, which should barely exceed the time of a takeover.
constexpr Duration kFirstPermitPeriod = std::chrono::seconds(4);
static_assert(less_drift(kFirstPermitPeriod) > kTimeToLock, "every write would need an extension");

/// Returns a period on the proxy's clock that leaves the owner at least the time `needed`.
constexpr Duration permit_period(Duration needed) {
  constexpr Duration kTimeInTransit = std::chrono::milliseconds(1500);
  return plus_drift(std::max(needed, kTimeToLock) + kTimeInTransit);
}

}  // namespace

std::string PermitExtension::encode() const { return pack(id, now.process, now.time, period); }

std::optional<PermitExtension> PermitExtension::decode(std::string_view text) {
  constexpr Duration kMaxPeriod = std::chrono::hours(1);
  PermitExtension asked;
  if (!unpack(text, asked.id, asked.now.process, asked.now.time, asked.period)) return std::nullopt;
  return asked.period <= kMaxPeriod ? std::optional(asked) : std::nullopt;
}

PermitIssuer::Grant::Grant(PermitIssuer& issuer, const std::string& owner)
    : issuer_(issuer),
      owner_clock_(issuer.clocks_[owner]),
      id_(issuer.world_.random() | 1U),
      first_expiry_(issuer.world_.mono_now() + kFirstPermitPeriod) {
  issuer_.grants_.emplace(id_, this);
}

PermitTerms PermitIssuer::Grant::terms(std::string proxy_url) const {
  return {id_, owner_clock_.no_later_than(first_expiry_), std::move(proxy_url)};
}

asio::awaitable<void> PermitIssuer::Grant::expire(const Context& context, Outcome sending) {
  issuer_.grants_.erase(id_);
  const MonoTime expiry =
      sending == Outcome::not_applied ? extended_until_ : std::max(first_expiry_, extended_until_);
  const Duration left = expiry - issuer_.world_.mono_now();
  // The sleep fails only if the client has stopped waiting.
  if (left > Duration::zero()) std::ignore = co_await context.sleep(left);
}

bool PermitIssuer::extend(const PermitExtension& extension) {
  const auto found = grants_.find(extension.id);
  if (found == grants_.end()) return false;
  Grant& grant = *found->second;
  const MonoTime now = world_.mono_now();
  grant.owner_clock_ = {.reading = extension.now, .arrival = now};
  grant.extended_until_ = std::max(grant.extended_until_, now + extension.period);
  return true;
}

Task<void> HeldPermit::activate() {
  if (terms_.deadline.process == process_)
    deadline_ = std::max(deadline(), MonoTime(terms_.deadline.time));
  return ensure(Duration::zero());
}

Task<void> HeldPermit::ensure(Duration needed) {
  constexpr int kMaxExtensions = 3;
  for (int extensions = 0; deadline() < world_.mono_now() + needed; ++extensions) {
    Result<void> extended = fail(Code::timed_out, "the proxy responds too slowly");
    if (extensions < kMaxExtensions)
      extended = co_await node::run_on(world_, extend(permit_period(needed)));
    if (extended) continue;
    const std::string& cause = extended.error().message();
    co_return fail(Error(Code::unavailable, "cannot extend the request's permit: " + cause)
                       .with(Outcome::not_applied));
  }
  co_return Result<void>();
}

Task<void> HeldPermit::extend(Duration period) {
  const MonoTime asked = world_.mono_now();
  const PermitExtension extension{terms_.id, {process_, asked.time_since_epoch()}, period};
  GODWIT_CO_CHECK(co_await ask_(extension));
  deadline_ = std::max(deadline(), asked + less_drift(period));
  co_return Result<void>();
}

}  // namespace godwit::daemon
