#include "http/permits.h"

#include <algorithm>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <tuple>
#include <utility>

#include "base/described.h"

namespace godwit::http {
namespace {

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

std::string clock_report(World& world, std::uint64_t process) {
  return pack(process, Duration(world.mono_now().time_since_epoch()));
}

Result<void> PermitIssuer::record_clock(const std::string& owner, std::string_view report) {
  ClockReading reading;
  if (!unpack(report, reading.process, reading.time))
    return fail(Code::corrupted, "the node's report of its clock is malformed");
  clocks_[owner] = {.reading = reading, .arrival = world_.mono_now()};
  return {};
}

Task<void> HeldPermit::activate() {
  if (terms_.deadline.process == process_) extend(MonoTime(terms_.deadline.time));
  return ensure(Duration::zero());
}

Task<void> HeldPermit::ensure(Duration needed) {
  constexpr int kMaxExtensions = 3;
  for (int extensions = 0; needs_extension(needed); ++extensions) {
    Result<void> extended = fail(Code::timed_out, "the proxy responds too slowly");
    if (extensions < kMaxExtensions)
      extended = co_await asio::co_spawn(world_.executor(), ask_for(permit_period(needed)),
                                         asio::use_awaitable);
    if (extended) continue;
    const std::string& cause = extended.error().message();
    co_return fail(Error(Code::unavailable, "cannot extend the request's permit: " + cause)
                       .with(Outcome::not_applied));
  }
  co_return Result<void>();
}

Task<void> HeldPermit::ask_for(Duration period) {
  const MonoTime asked = world_.mono_now();
  const PermitExtension extension{terms_.id, {process_, asked.time_since_epoch()}, period};
  GODWIT_CO_CHECK(co_await ask_(extension));
  extend(asked + less_drift(period));
  co_return Result<void>();
}

}  // namespace godwit::http
