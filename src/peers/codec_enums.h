#pragma once

#include <optional>

#include "peers/wire.h"
#include "peers/wire.pb.h"

/// The wire numbers of enumerators, which are independent of their C++ values. The switches have no
/// default, so that a new enumerator is a compile error here. Only for codec.cc.
namespace godwit::peers::codec {

inline constexpr int kNoNumber = -1;
/// The value that stands for an unknown number. Without a substitute, the message is rejected.
template <class E>
inline constexpr std::optional<E> kSubstitute = std::nullopt;

constexpr int wire_number(Code value) {
  switch (value) {
    case Code::internal: return wire::CODE_INTERNAL;
    case Code::invalid_argument: return wire::CODE_INVALID_ARGUMENT;
    case Code::not_found: return wire::CODE_NOT_FOUND;
    case Code::precondition_failed: return wire::CODE_PRECONDITION_FAILED;
    case Code::permission_denied: return wire::CODE_PERMISSION_DENIED;
    case Code::throttled: return wire::CODE_THROTTLED;
    case Code::unavailable: return wire::CODE_UNAVAILABLE;
    case Code::timed_out: return wire::CODE_TIMED_OUT;
    case Code::cancelled: return wire::CODE_CANCELLED;
    case Code::corrupted: return wire::CODE_CORRUPTED;
    case Code::no_space: return wire::CODE_NO_SPACE;
    case Code::unsupported: return wire::CODE_UNSUPPORTED;
    case Code::limit_exceeded: return wire::CODE_LIMIT_EXCEEDED;
  }
  return kNoNumber;
}
template <>
inline constexpr std::optional<Code> kSubstitute<Code> = Code::internal;

constexpr int wire_number(Outcome value) {
  switch (value) {
    case Outcome::unknown: return wire::OUTCOME_UNKNOWN;
    case Outcome::not_applied: return wire::OUTCOME_NOT_APPLIED;
    case Outcome::applied: return wire::OUTCOME_APPLIED;
  }
  return kNoNumber;
}
template <>
inline constexpr std::optional<Outcome> kSubstitute<Outcome> = Outcome::unknown;

constexpr int wire_number(RetentionMode value) {
  switch (value) {
    case RetentionMode::none: return wire::RETENTION_MODE_NONE;
    case RetentionMode::governance: return wire::RETENTION_MODE_GOVERNANCE;
    case RetentionMode::compliance: return wire::RETENTION_MODE_COMPLIANCE;
  }
  return kNoNumber;
}

constexpr int wire_number(Depth value) {
  switch (value) {
    case Depth::all: return wire::DEPTH_ALL;
    case Depth::level: return wire::DEPTH_LEVEL;
    case Depth::directories: return wire::DEPTH_DIRECTORIES;
  }
  return kNoNumber;
}

constexpr int wire_number(catalog::Gap value) {
  switch (value) {
    case catalog::Gap::none: return wire::GAP_NONE;
    case catalog::Gap::kept: return wire::GAP_KEPT;
    case catalog::Gap::held: return wire::GAP_HELD;
    case catalog::Gap::skipped: return wire::GAP_SKIPPED;
    case catalog::Gap::hole: return wire::GAP_HOLE;
  }
  return kNoNumber;
}

constexpr int wire_number(replica::Keeping value) {
  switch (value) {
    case replica::Keeping::nothing: return wire::KEEPING_NOTHING;
    case replica::Keeping::in_memory: return wire::KEEPING_IN_MEMORY;
    case replica::Keeping::in_store: return wire::KEEPING_IN_STORE;
  }
  return kNoNumber;
}

constexpr int wire_number(replica::Holding value) {
  switch (value) {
    case replica::Holding::version: return wire::HOLDING_VERSION;
    case replica::Holding::successor: return wire::HOLDING_SUCCESSOR;
    case replica::Holding::hole: return wire::HOLDING_HOLE;
  }
  return kNoNumber;
}

constexpr int wire_number(Health value) {
  switch (value) {
    case Health::unknown: return wire::HEALTH_UNKNOWN;
    case Health::healthy: return wire::HEALTH_HEALTHY;
    case Health::degraded: return wire::HEALTH_DEGRADED;
    case Health::unhealthy: return wire::HEALTH_UNHEALTHY;
  }
  return kNoNumber;
}
template <>
inline constexpr std::optional<Health> kSubstitute<Health> = Health::unknown;

constexpr int wire_number(ComparedBy value) {
  switch (value) {
    case ComparedBy::scan: return wire::COMPARED_BY_SCAN;
    case ComparedBy::sync: return wire::COMPARED_BY_SYNC;
    case ComparedBy::verify: return wire::COMPARED_BY_VERIFY;
    case ComparedBy::repair: return wire::COMPARED_BY_REPAIR;
  }
  return kNoNumber;
}
template <>
inline constexpr std::optional<ComparedBy> kSubstitute<ComparedBy> = ComparedBy::scan;

constexpr int wire_number(VerifyLevel value) {
  switch (value) {
    case VerifyLevel::listing: return wire::VERIFY_LEVEL_LISTING;
    case VerifyLevel::checksum: return wire::VERIFY_LEVEL_CHECKSUM;
    case VerifyLevel::content: return wire::VERIFY_LEVEL_CONTENT;
  }
  return kNoNumber;
}
template <>
inline constexpr std::optional<VerifyLevel> kSubstitute<VerifyLevel> = VerifyLevel::listing;

constexpr int wire_number(Mode value) {
  switch (value) {
    case Mode::sync: return wire::MODE_SYNC;
    case Mode::semi_sync: return wire::MODE_SEMI_SYNC;
    case Mode::async: return wire::MODE_ASYNC;
  }
  return kNoNumber;
}

constexpr int wire_number(Priority value) {
  switch (value) {
    case Priority::normal: return wire::PRIORITY_NORMAL;
    case Priority::urgent: return wire::PRIORITY_URGENT;
  }
  return kNoNumber;
}

constexpr int wire_number(Standing value) {
  switch (value) {
    case Standing::joining: return wire::STANDING_JOINING;
    case Standing::in_sync: return wire::STANDING_IN_SYNC;
    case Standing::behind: return wire::STANDING_BEHIND;
  }
  return kNoNumber;
}

constexpr int wire_number(MoveKind value) {
  switch (value) {
    case MoveKind::switchover: return wire::MOVE_KIND_SWITCHOVER;
    case MoveKind::failover: return wire::MOVE_KIND_FAILOVER;
  }
  return kNoNumber;
}

constexpr int wire_number(IncidentKind value) {
  switch (value) {
    case IncidentKind::outage: return wire::INCIDENT_KIND_OUTAGE;
    case IncidentKind::switchover: return wire::INCIDENT_KIND_SWITCHOVER;
    case IncidentKind::failover: return wire::INCIDENT_KIND_FAILOVER;
  }
  return kNoNumber;
}

constexpr int wire_number(Ack value) {
  switch (value) {
    case Ack::pending: return wire::ACK_PENDING;
    case Ack::acknowledged: return wire::ACK_ACKNOWLEDGED;
    case Ack::excluded: return wire::ACK_EXCLUDED;
  }
  return kNoNumber;
}
template <>
inline constexpr std::optional<Ack> kSubstitute<Ack> = Ack::pending;

}  // namespace godwit::peers::codec
