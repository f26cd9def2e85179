#pragma once

#include "godwit/types.h"
#include "sim/mover_run.h"

namespace godwit::sim {

/// A scenario for a multi-primary or leaderless group. A scenario and a seed determine one run.
struct PrimariesScenario {
  std::string name;
  std::string about;
  ConflictPolicy conflicts = ConflictPolicy::last_write_wins;
  bool leaderless = false;    ///< reads and writes need a majority
  bool nodes = false;         ///< each region has its own node, instead of one node for all regions
  std::uint64_t regions = 3;  ///< at most three
  std::uint64_t keys = 4;
  std::uint64_t clients = 3;
  std::uint64_t calls = 25;     ///< requests per client in each process's lifetime
  std::uint64_t processes = 3;  ///< number of processes that run in sequence on the same disk
  double removals = 0.3;        ///< fraction of calls that are deletes
  double reads = 0.2;
  double conditions = 0;  ///< fraction of writes conditional on a prior read; single node only
  double others = 0;      ///< fraction of calls accompanied by an external put or delete
  double outages = 0;     ///< fraction of calls followed by a temporary outage of a region
  double late = 0;        ///< fraction of writes that get no response and may apply within a minute
  double lost = 0;        ///< fraction of messages between nodes that are lost
  double clocks = 0;      ///< fraction of process starts before which the wall clock jumps
  double crashes = 0;     ///< fraction of processes that crash
  double new_disks = 0;   ///< probability that a disk is lost after a process; at most once per run
  /// Probability that, after a process, a store or all catalogs are lost, or are rolled back to a
  /// snapshot taken after the first process.
  double ruins = 0;
  double emptied = 0;        ///< fraction of calls after which a store is emptied externally
  double moves = 0;          ///< fraction of processes after which a machine moves to a new disk
  Duration keep_versions{};  ///< if non-zero, overwritten objects must be retained this long
  Faults calls_fail;
};

/// Runs clients that write to all regions concurrently under the scenario's faults. Then ends the
/// faults and lets the replicas converge.
///
/// Oracles:
/// 1. All stores hold the same object of each key, and a read at each region returns that object.
/// 2. That object was written, and no acknowledged write that had seen the object has replaced it.
/// 3. Each other acknowledged put awaits review, or a later or concurrent write may have replaced
///    it. A store that is emptied while the group runs suspends the oracles 2 and 3, and a read
///    of an object that no store has may then fail.
/// 4. With several multi-primary nodes, the policy decides between two writes on both sides of a
///    partition, and the loser awaits review.
/// 5. With `keep_versions`, some store keeps each replaced put, and all stores let it expire.
///
/// Additionally, in leaderless groups:
/// 6. No read returns a value that an acknowledged write replaced before the read began.
/// 7. A conditional write replaces only the expected version, and no other such write does.
[[nodiscard]] Outcome simulate(const PrimariesScenario& scenario, std::uint64_t seed);
[[nodiscard]] Result<PrimariesScenario> parse_primaries_scenario(const std::string& toml,
                                                                 const std::string& file);

}  // namespace godwit::sim
