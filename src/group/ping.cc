#include "group/ping.h"

#include <array>
#include <tuple>

#include "replica/format/marker.h"
#include "store/objects.h"

namespace godwit::group {
namespace {

const std::string kChallengeKey = std::string(kOwnKeys) + "candidate";
const std::string kProbeKey = std::string(kOwnKeys) + "probes/write";
const std::string kIdleKey = std::string(kOwnKeys) + "probes/idle";
/// A call that is silent for this long makes a quiet store suspect.
constexpr Duration kSuspectSilence = std::chrono::milliseconds(500);

Task<void> put_text(const Context& context, Store& store, const std::string& key,
                    std::string_view text) {
  ViewBody body(as_bytes(text));
  const Upload upload{.body = &body, .size = text.size()};
  const PutOptions defaults;
  GODWIT_CO_CHECK(co_await store.put(context, key, upload, defaults));
  co_return Result<void>();
}

Task<void> read_first_byte(const Context& context, Store& store, const std::string& key) {
  const GetOptions whole;
  GODWIT_CO_TRY(const GetResult object, co_await store.get(context, key, whole));
  std::array<std::byte, 1> first{};
  GODWIT_CO_CHECK(co_await object.body->read(first));
  co_return Result<void>();
}

/// Polls until `context` ends, and cancels `deleted` if the challenge object disappears.
asio::awaitable<void> watch_challenge(const Context& context, Store& store, CancelSource& deleted) {
  constexpr Duration kPollInterval = std::chrono::milliseconds(100);
  do {
    const auto found = co_await head_if_exists(context, store, kChallengeKey);
    if (found && !*found) deleted.cancel();
  } while (co_await context.sleep(kPollInterval));
}

/// Polls until `context` ends, and cancels `changed` if the marker has changed and `was_idle` is
/// set. Otherwise a running process would ping, so the change is a dead process's late write.
asio::awaitable<void> watch_marker(Context context, Store& store, const bool& was_idle,
                                   CancelSource& changed) {
  constexpr Duration kPollInterval = std::chrono::seconds(1);
  std::optional<std::string> first;
  do {
    const Result<ObjectInfo> marker = co_await store.head(context, replica::kMarkerKey);
    if (marker && !first) first = marker->etag;
    if (marker && was_idle && marker->etag != first) changed.cancel();
  } while (co_await context.sleep(kPollInterval));
}

/// Writes a challenge object to `store` and waits. A process that is serving the store deletes the
/// object or writes a new marker, and this function then cancels `deleted`. Never leaves the object
/// behind.
asio::awaitable<void> challenge(const Context& context, Store& store, Duration timeout,
                                CancelSource& deleted) {
  const CancelScope until_deleted(context, deleted.token());
  const Context brief = until_deleted.context().with_timeout(timeout);
  bool was_idle = false;
  CancelSource ended(context.cancel());
  TaskGroup marker(context.world().executor());
  if (co_await put_text(brief, store, kChallengeKey, "")) {
    marker.spawn(watch_marker(context.with_cancel(ended.token()), store, was_idle, deleted));
    co_await watch_challenge(brief, store, deleted);
    // Check only now, because the other process may have become idle during the wait.
    const Context check = until_deleted.context().with_timeout(timeout);
    const auto notice = co_await head_if_exists(check, store, kIdleKey);
    was_idle = notice && *notice;
  }
  if (was_idle) {
    const Context extended = until_deleted.context().with_timeout(IdleTracker::kMaxPause);
    co_await watch_challenge(extended, store, deleted);
  }
  ended.cancel();
  co_await marker.join();
  const Context cleanup = context.with_timeout(timeout);
  std::ignore = co_await remove_one(cleanup, store, kChallengeKey);
}

}  // namespace

Task<void> ping(const Context& context, Member& member, Duration timeout) {
  Store& store = member.replica->store();
  const Context bounded = context.with_timeout(timeout);
  const MonoTime begun = context.world().mono_now();
  member.idle.record_ping(begun);
  const auto candidate = co_await head_if_exists(bounded, store, kChallengeKey);
  if (!candidate) {
    member.idle.make_busy(context.world().mono_now());
    member.replica->report_failure();
    co_return std::unexpected(candidate.error());
  }
  member.round_trip.add(context.world().mono_now() - begun);
  if (*candidate) (void)co_await remove_one(bounded, store, kChallengeKey);
  co_return Result<void>();
}

Task<void> probe_download(const Context& context, Member& member, Duration timeout) {
  const Context bounded = context.with_timeout(timeout);
  Result<void> read =
      co_await read_first_byte(bounded, member.replica->store(), replica::kMarkerKey);
  if (!read && (read.error().code() == Code::not_found || read.error().code() == Code::corrupted))
    read = {};
  co_return read;
}

bool may_skip_ping(const Member& member, MonoTime now) {
  return member.idle.may_skip_ping(now) && member.health.health() == Health::healthy &&
         member.progress->silence() < kSuspectSilence;
}

Task<void> write_probe_object(const Context& context, Member& member, Duration timeout) {
  const Context bounded = context.with_timeout(timeout);
  co_return co_await put_text(bounded, member.replica->store(), kProbeKey, kProbeKey);
}

Task<void> announce_idle(const Context& context, Member& member, Duration timeout) {
  const Context bounded = context.with_timeout(timeout);
  co_return co_await put_text(bounded, member.replica->store(), kIdleKey, kIdleKey);
}

asio::awaitable<void> remove_probe_object(const Context& context, Member& member,
                                          Duration timeout) {
  const Context bounded = context.with_timeout(timeout);
  std::ignore = co_await remove_one(bounded, member.replica->store(), kProbeKey);
}

Task<bool> is_served(const Context& context, const std::vector<Store*>& stores, Duration timeout) {
  CancelSource deleted;
  TaskGroup challenges(context.world().executor());
  for (Store* const store : stores) {
    challenges.spawn(challenge(context, *store, timeout, deleted));
  }
  co_await challenges.join();
  GODWIT_CO_CHECK(context.check());
  co_return deleted.token().cancelled();
}

}  // namespace godwit::group
