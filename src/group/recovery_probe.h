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

}  // namespace godwit::group
