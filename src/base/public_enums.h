#pragma once

#include "base/enum_names.h"
#include "godwit/events.h"
#include "godwit/log.h"
#include "godwit/review.h"
#include "godwit/status.h"
#include "godwit/types.h"
#include "godwit/verification.h"

/// Describes the enums of include/godwit for enum_names.h, keeping Boost out of the public headers.
namespace godwit {

BOOST_DESCRIBE_ENUM(Topology, primary_replica, multi_primary, leaderless)
BOOST_DESCRIBE_ENUM(Mode, sync, semi_sync, async)
BOOST_DESCRIBE_ENUM(OnInsufficientAcks, fail, degrade)
BOOST_DESCRIBE_ENUM(DivergedWrites, review, replay)
BOOST_DESCRIBE_ENUM(Standing, joining, in_sync, behind)
BOOST_DESCRIBE_ENUM(ReadPreference, primary, secondary, nearest, any, secondary_only)
BOOST_DESCRIBE_ENUM(Health, unknown, healthy, degraded, unhealthy)
BOOST_DESCRIBE_ENUM(State, active, paused, syncing, failed, removed)
BOOST_DESCRIBE_ENUM(ConflictPolicy, last_write_wins, first_write_wins, primary_wins, merge, manual)
BOOST_DESCRIBE_ENUM(Priority, urgent, normal)
BOOST_DESCRIBE_ENUM(VerifyLevel, listing, checksum, content)
BOOST_DESCRIBE_ENUM(Extra, keep, remove)
BOOST_DESCRIBE_ENUM(LogLevel, debug, info, warning, error)
BOOST_DESCRIBE_ENUM(ExternalChange, none, own_write, written, removed, kept, held)
BOOST_DESCRIBE_ENUM(Ack, acknowledged, pending, excluded)
BOOST_DESCRIBE_ENUM(MoveKind, switchover, failover)
BOOST_DESCRIBE_ENUM(IncidentKind, outage, switchover, failover)
BOOST_DESCRIBE_ENUM(ComparedBy, sync, verify, repair, scan)
BOOST_DESCRIBE_ENUM(FindingKind, missing, extra, different, metadata_only, unreadable)
BOOST_DESCRIBE_ENUM(JobState, pending, in_progress, completed, failed)
BOOST_DESCRIBE_ENUM(ReviewKind, conflict, dead_letter, removal, set_aside, no_copy)
BOOST_DESCRIBE_ENUM(ReviewAction, retry, restore, drop, overwrite)
BOOST_DESCRIBE_ENUM(EventType, target_healthy, target_degraded, target_unhealthy, lag_exceeded,
                    queue_exceeded, write_replicated, write_failed, insufficient_acks,
                    conflict_detected, sync_started, sync_completed, removals_undone, removals_held,
                    primary_healthy, primary_unhealthy, failover_triggered, failover_failed,
                    primary_moved, taken_over, problem_began, problem_ended, failover_command)

}  // namespace godwit
