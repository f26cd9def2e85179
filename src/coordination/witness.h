#pragma once

#include <memory>
#include <string>

#include "coordination/coordinator.h"
#include "store/store.h"

namespace godwit {

/// Creates a coordinator that keeps the state and the lease of `group` in one object of `store`,
/// without connecting. Each change is a put with If-Match, and has a random nonce so that no ETag
/// recurs. The first call probes the store, and all calls fail with `unsupported` if the store
/// ignores conditions. REQUIRES: `store` never replaces a conditional put by an unconditional put.
///
/// The store has no clock, so another node ends a lease. For example, with a lease of 3 s:
///
///   t=0  The primary renews its lease, which changes the object.
///   t=1  A target calls `check_lease`, and remembers the renewal that it has read.
///   t=4  `check_lease` finds the same renewal, and revokes the lease by a conditional put. Of that
///        put and a concurrent renewal, only one succeeds.
///
/// Each renewal records its period, so the target waits for the period that the primary relies on.
///
/// Only the lease that the group's state names exists. Cost: one request for most calls, and none
/// for `grant_lease`. Source: the leader election of Kubernetes' client-go.
[[nodiscard]] std::unique_ptr<Coordinator> make_witness(std::unique_ptr<Store> store,
                                                        std::string group);

/// Returns the key of the object in which a witness keeps the state of `group`.
[[nodiscard]] inline std::string witness_key(const std::string& group) { return group + ".state"; }

}  // namespace godwit
