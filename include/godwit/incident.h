#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "godwit/units.h"

namespace godwit {

/// What happened to the store of an incident.
enum class IncidentKind : std::uint8_t {
  outage,      ///< the store was unreachable or accepted no writes, and kept its role
  switchover,  ///< the store handed the role of primary over, with all writes
  failover     ///< the store was replaced as the primary
};

/// The record of one incident. All nodes of a group with a primary share these records, which
/// outlive restarts. `store` and `began` identify an incident. An outage of the primary becomes a
/// failover when another store takes over.
struct Incident {
  IncidentKind kind = IncidentKind::outage;
  std::string store = {};  ///< the store that failed, or the former primary
  WallTime began{};        ///< when a node noticed the failure, by that node's clock
  /// When `store` was in sync again, or had left the group. Absent while the incident is open.
  std::optional<WallTime> ended = {};
  std::string cause = {};

  // The remaining fields describe a switchover or a failover.
  std::string successor = {};  ///< the new primary
  WallTime moved{};            ///< when `successor` became the primary
  std::uint32_t epoch = 0;     ///< the epoch that began with the move
  /// True once `successor` is known to hold every write that was acknowledged in the group's mode.
  /// If this is false and `lost_writes` is 0, the loss is unknown.
  bool is_lossless = false;
  /// The number of lost writes that have been found so far. Several writes of one key can count as
  /// one. The number grows when `store` returns, and its writes are set aside for review.
  std::uint64_t lost_writes = 0;
  /// `successor` holds the writes that were acknowledged before this time. Absent if unknown.
  std::optional<WallTime> recovery_point = {};

  bool operator==(const Incident&) const = default;
};

}  // namespace godwit
