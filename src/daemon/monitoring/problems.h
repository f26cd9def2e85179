#pragma once

#include <cstdint>
#include <string>

#include "daemon/common/problem_table.h"

namespace godwit::daemon {

/// The kinds of problem. A new kind needs a row in problems.cc and in docs/reference/problems.md,
/// and a place that detects it: attention.cc, node_state.cc or service/group_view.cc.
BOOST_DEFINE_FIXED_ENUM_CLASS(Problem, std::uint8_t, opening, not_served, primary_unhealthy,
                              writes_refused, no_quorum, failover_paused, coordinator, etcd_member,
                              one_copy, one_copy_written, primary_moved, scan, conflicts, set_aside,
                              removals_held, holes, unreadable, damaged, background, failed, paused,
                              target_unhealthy, full, dead_letters, syncing, differs, extra, lag,
                              queue, leaving, joining, behind, warning, certificate_expiring,
                              certificate_expired, secret_of_records, secret_of_node, low_space,
                              access_log, importing, not_imported, span_export, shard_unhealthy,
                              shards_split, node_unhealthy, node_silent, writes_paused)

/// Returns an occurrence of `kind`, with the table's severity, consequence and remedy.
[[nodiscard]] Attention describe(Problem kind, const ProblemSubject& subject, std::string message);

}  // namespace godwit::daemon
