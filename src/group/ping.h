#pragma once

#include <vector>

#include "group/member.h"

namespace godwit::group {

/// Sends one HEAD request to check a store and measure its latency. If a starting process has left
/// a challenge object there, deletes the object to show that the store is in use (`is_served`).
[[nodiscard]] Task<void> ping(const Context& context, Member& member, Duration timeout);

/// Downloads the store's marker, to check that the store serves bodies. A missing or damaged marker
/// is no error.
[[nodiscard]] Task<void> probe_download(const Context& context, Member& member, Duration timeout);

/// Returns true if the store is quiet, appears to work, and needs no regular ping yet.
[[nodiscard]] bool may_skip_ping(const Member& member, MonoTime now);

/// Writes a small object below `.godwit/`, to check that the store accepts writes.
[[nodiscard]] Task<void> write_probe_object(const Context& context, Member& member,
                                            Duration timeout);
/// Deletes that object. After a failure, the next probe replaces and deletes the object.
[[nodiscard]] asio::awaitable<void> remove_probe_object(const Context& context, Member& member,
                                                        Duration timeout);
/// Writes `.godwit/probes/idle`, which checks that a quiet store accepts writes, and tells a
/// starting process that pings may be rare. The object is never deleted.
[[nodiscard]] Task<void> announce_idle(const Context& context, Member& member, Duration timeout);

/// Returns true if a running process pings any of `stores`. Writes `.godwit/candidate` to each
/// store and waits up to `timeout` for a ping to delete it, and `IdleTracker::kMaxPause` longer
/// after an `announce_idle`. A new marker during that longer wait also shows a running process.
/// Stores that fail are ignored.
/// Errors: cancelled, timed_out.
[[nodiscard]] Task<bool> is_served(const Context& context, const std::vector<Store*>& stores,
                                   Duration timeout);

}  // namespace godwit::group
