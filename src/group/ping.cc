#include "group/ping.h"

#include <tuple>

#include "store/objects.h"

namespace godwit::group {
namespace {

const std::string kChallengeKey = std::string(kOwnKeys) + "candidate";
const std::string kProbeKey = std::string(kOwnKeys) + "probes/write";

/// Writes a challenge object to `store` and waits. A process that is serving the store deletes the
/// object, and this function then cancels `deleted`. Never leaves the object behind.
asio::awaitable<void> challenge(const Context& context, Store& store, Duration timeout,
                                CancelSource& deleted) {
  constexpr Duration kPollInterval = std::chrono::milliseconds(100);
  const CancelScope until_deleted(context.with_timeout(timeout), deleted.token());
  const Context& bounded = until_deleted.context();
  MemoryBody empty("");
  const Upload upload{.body = &empty, .size = 0};
  const PutOptions defaults;
  const auto put = co_await store.put(bounded, kChallengeKey, upload, defaults);
  while (put) {
    const auto found = co_await head_if_exists(bounded, store, kChallengeKey);
    if (found && !*found) deleted.cancel();
    if (!co_await bounded.sleep(kPollInterval)) break;
  }
  const Context cleanup = context.with_timeout(timeout);
  (void)co_await remove_one(cleanup, store, kChallengeKey);
}

}  // namespace

Task<void> ping(const Context& context, Member& member, Duration timeout) {
  Store& store = member.replica->store();
  const Context bounded = context.with_timeout(timeout);
  const MonoTime begun = context.world().mono_now();
  const auto candidate = co_await head_if_exists(bounded, store, kChallengeKey);
  if (!candidate) {
    member.replica->report_failure();
    co_return std::unexpected(candidate.error());
  }
  member.round_trip.add(context.world().mono_now() - begun);
  if (*candidate) (void)co_await remove_one(bounded, store, kChallengeKey);
  co_return Result<void>();
}

bool may_probe_writes(const Member& member) {
  const replica::StoreTrust& trust = member.replica->trust();
  return (trust.is_known() || trust.has_checked_marker()) && !trust.refusal();
}

Task<void> write_probe_object(const Context& context, Member& member, Duration timeout) {
  const Context bounded = context.with_timeout(timeout);
  ViewBody body(as_bytes(kProbeKey));
  const Upload upload{.body = &body, .size = kProbeKey.size()};
  const PutOptions defaults;
  GODWIT_CO_CHECK(co_await member.replica->store().put(bounded, kProbeKey, upload, defaults));
  co_return Result<void>();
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
