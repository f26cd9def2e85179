#pragma once

#include <vector>

#include "coordination/etcd_members.h"
#include "patroni/state.h"
#include "postgres/doctor.h"
#include "world/time.h"

namespace godwit::patroni {

/// Checks Patroni's configuration and state against best practices. Includes passes. Does no I/O.
[[nodiscard]] std::vector<postgres::Finding> judge(const State& state, WallTime now);

/// Returns the result of an etcd member's health check.
[[nodiscard]] postgres::Finding judge_etcd_member(const etcd::MemberMonitor::Member& member);

/// Describes how much acknowledged data a failover could lose. Returns "" if none.
[[nodiscard]] std::string possible_loss(const State& state);

}  // namespace godwit::patroni
