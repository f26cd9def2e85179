#include "group/initial_sync.h"

#include <algorithm>
#include <tuple>
#include <utility>

namespace godwit::group {
namespace {

/// A sync also advances without a local commit, when a peer reports progress. The interval between
/// checks for such progress doubles from the first to the second value.
constexpr Duration kMinSyncInterval = std::chrono::milliseconds(5);
constexpr Duration kMaxSyncInterval = std::chrono::milliseconds(250);
/// Interval between measurements while no replica lacks keys. A store may then still be refilled.
constexpr Duration kIdleSyncInterval = std::chrono::seconds(1);

/// Extrapolates the copy rate since `first`. Uses objects or bytes, whichever takes longer.
std::optional<Duration> estimate_time_left(const SyncProgress& first, const SyncProgress& now,
                                           Duration elapsed) {
  if (!now.is_total_known || now.objects <= first.objects) return std::nullopt;
  const auto ratio = [](std::uint64_t begun, std::uint64_t done, std::uint64_t total) {
    return done > begun ? static_cast<double>(total - done) / static_cast<double>(done - begun) : 0;
  };
  const double factor = std::max(ratio(first.objects, now.objects, now.total_objects),
                                 ratio(first.bytes, now.bytes, now.total_bytes));
  constexpr std::chrono::duration<double> kMaxEstimate = std::chrono::years(10);
  const std::chrono::duration<double> left = elapsed * factor;
  return std::chrono::ceil<std::chrono::seconds>(std::min(left, kMaxEstimate));
}

}  // namespace

Task<void> InitialSync::update() {
  const std::vector<Member*> members = replicas_.members();
  for (Member* const member : members) {
    GODWIT_CO_CHECK(co_await member->catch_up->advance());
    measure(*member);
  }
  co_return Result<void>();
}

asio::awaitable<void> InitialSync::run(Context context) {
  const auto is_unsynced = [](const Member* member) { return !member->replica->has_synced(); };
  if (!replicas_.roles().has_primary) {
    // A hung store times out twice: in the startup check, and in its first health check.
    const MonoTime end = world_.mono_now() + 2 * replicas_.options().health_check_timeout;
    for (Member* const member : replicas_.members()) member->first_checks_end = end;
  }
  Duration interval = kMinSyncInterval;
  while (context.check()) {
    // After a catalog error the replica stays `syncing`, and its health check reports the error.
    const Result<void> updated = co_await update();
    const auto unsynced = std::ranges::find_if(replicas_.members(), is_unsynced);
    if (!updated || unsynced == replicas_.members().end()) {
      std::ignore = co_await restarted_.wait(context, world_.mono_now() + kIdleSyncInterval);
      interval = kMinSyncInterval;
    } else {
      std::ignore = co_await (*unsynced)->replica->wait_for_commit(context, interval);
      interval = std::min(2 * interval, kMaxSyncInterval);
    }
  }
}

Task<void> InitialSync::restart(Member& member) {
  attempts_[&member] = {};
  GODWIT_CO_CHECK(co_await member.catch_up->restart());
  restarted_.notify_all();
  co_return Result<void>();
}

/// Sets Member::sync_progress.
void InitialSync::measure(Member& member) {
  Attempt& attempt = attempts_[&member];
  const catalog::ReplicaState& self = member.replica->self();
  const std::uint64_t put_back = member.replica->status().put_back;
  SyncProgress now{.total_objects = self.objects, .total_bytes = self.bytes};
  if (member.lacks_keys) {
    now = member.catch_up->progress();
  } else if (member.replica->readiness().is_refilling) {
    // The catalog lists every object, so count the restored ones, and assume their average size.
    now.objects = std::min(put_back - attempt.put_back, self.objects);
    now.bytes = self.objects == 0 ? 0 : self.bytes / self.objects * now.objects;
  } else {
    attempt.begun.reset();
    attempt.put_back = put_back;
    member.sync_progress = now;
    return;
  }
  // Move the baseline until the first object arrives, so that the wait does not lower the rate.
  if (!attempt.begun || now.objects <= attempt.first.objects) {
    attempt.begun = world_.mono_now();
    attempt.first = now;
  }
  now.time_left = estimate_time_left(attempt.first, now, world_.mono_now() - *attempt.begun);
  member.sync_progress = now;
}

}  // namespace godwit::group
