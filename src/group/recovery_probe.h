#pragma once

#include "group/member.h"

namespace godwit::group {

/// Runs a store's health check, StoreTrust::verify, and records the result in `member.health`.
///
/// The check can include a comparison of the whole store, which takes hours for a large bucket. A
/// store that failed its previous check is therefore probed with a write every second meanwhile,
/// and becomes healthy as soon as it works. A store whose writes have failed becomes healthy only
/// after a successful write. `timeout` limits each probe.
/// Thread safety: engine executor only; one call per store at a time.
[[nodiscard]] asio::awaitable<void> verify_and_probe(const Context& context, Member& member,
                                                     Duration timeout);

/// Waits a few seconds at most until one of `stores` is no longer unhealthy. A store that responds
/// again needs two health checks for that.
[[nodiscard]] asio::awaitable<void> until_any_recovered(const Context& context,
                                                        std::vector<const Member*> stores);

/// Like `check_accepts_copies`, for an explicit command, which must not fail for an outage that has
/// ended. Contacts an unhealthy store within `timeout`, and awaits its recovery if it responds.
[[nodiscard]] Task<void> probe_accepts_copies(const Context& context, Member& member,
                                              Duration timeout);

}  // namespace godwit::group
