#pragma once

#include <string>

#include "group/replica_set.h"

/// Keeps a primary from using the keys whose latest version it rejected as a target
/// (replica/state/rejected_keys.h). Each check first tries to copy such a key again, at a limited
/// rate. Errors of all calls: unavailable if the primary still lacks the version; catalog errors.
/// REQUIRES: the caller holds no lock of a key or a bucket.
namespace godwit::primary {

/// Checks that `primary` knows the state of `key`.
[[nodiscard]] Task<void> check_not_rejected(const Context& context, group::ReplicaSet& replicas,
                                            const group::Member& primary, const std::string& key);
/// Checks that `primary` knows the state of every key on which the result of `write` depends.
[[nodiscard]] Task<void> check_not_rejected(const Context& context, group::ReplicaSet& replicas,
                                            const group::Member& primary,
                                            const replica::ClientWrite& write);

}  // namespace godwit::primary
