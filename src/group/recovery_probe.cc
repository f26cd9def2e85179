#include "group/recovery_probe.h"

#include <fmt/format.h>

#include <algorithm>

#include "group/ping.h"
#include "group/probe.h"

namespace godwit::group {
namespace {

constexpr Duration kRecoveryProbeInterval = std::chrono::seconds(1);
/// Covers the end of a failing health check, two successful checks, and the pauses between them.
constexpr Duration kRecoveryTimeout = std::chrono::seconds(8);
constexpr Duration kRecoveryPollInterval = std::chrono::milliseconds(5);

bool is_marked_unhealthy(const Member* member) {
  return member->health.health() == Health::unhealthy;
}

bool has_failed_check(const Member& member) {
  const Health health = member.health.health();
  return health == Health::degraded || health == Health::unhealthy;
}

/// Probes the store until it is healthy or `verified` is cancelled. A probe in flight is completed,
/// so that its test object is deleted.
asio::awaitable<void> probe_until_healthy(const Context& context, Member& member, Duration timeout,
                                          const CancelToken& verified) {
  const CancelScope until_verified(context, verified);
  while (has_failed_check(member)) {
    if (!co_await until_verified.context().sleep(kRecoveryProbeInterval)) co_return;
    // The store may be hung, or may belong to another group or process.
    if (!member.replica->readiness().has_checked_marker) continue;
    StoreProbe probe;
    co_await probe_store(context, timeout, member.replica->store(), probe);
    if (verified.cancelled()) co_return;
    member.health.record(probe.error ? std::unexpected(*probe.error) : Result<void>());
    if (!probe.error && !member.lacks_protection()) member.health.record_write({});
  }
}

}  // namespace

asio::awaitable<void> verify_and_probe(const Context& context, Member& member, Duration timeout) {
  CancelSource verified;
  TaskGroup probes(context.world().executor());
  probes.spawn(probe_until_healthy(context, member, timeout, verified.token()));
  Result<void> result = co_await member.replica->trust().verify(context);
  // A complete target without room for its next marker still holds its writes, and can take over.
  const bool is_complete_target = member.replica->is_target() && member.replica->has_synced() &&
                                  member.replica->trust().incomplete().empty();
  if (!result && result.error().code() == Code::no_space && is_complete_target) result = {};
  member.health.record(result);
  verified.cancel();
  if (probes.running() > 0) co_await probes.join();
  // The check of an unchanged store only reads.
  if (!result || !member.health.fails_writes() || member.lacks_protection()) co_return;
  const Result<void> written = co_await write_probe_object(context, member, timeout);
  if (written || written.error().code() == Code::no_space) member.health.record_write({});
  if (written) co_await remove_probe_object(context, member, timeout);
}

asio::awaitable<void> until_any_recovered(const Context& context,
                                          std::vector<const Member*> stores) {
  const Context limited = context.with_timeout(kRecoveryTimeout);
  while (!stores.empty() && std::ranges::all_of(stores, is_marked_unhealthy)) {
    if (!co_await limited.sleep(kRecoveryPollInterval)) break;
  }
}

Task<void> probe_accepts_copies(const Context& context, Member& member, Duration timeout) {
  if (is_marked_unhealthy(&member) && !member.is_removed && !member.is_paused()) {
    if (const Result<void> read = co_await probe_download(context, member, timeout); !read) {
      const std::string message =
          fmt::format("'{}' is unreachable: {}", member.name(), read.error().to_string());
      co_return fail(Error(Code::unavailable, message).caused_by(read.error()));
    }
    const std::vector<const Member*> responding{&member};
    co_await until_any_recovered(context, responding);
  }
  co_return check_accepts_copies(member);
}

}  // namespace godwit::group
