#pragma once

#include "godwit/types.h"
#include "sim/mover_run.h"

namespace godwit::sim {

/// A scenario for a multi-primary or leaderless group. A scenario and a seed determine one run.
struct PrimariesScenario {
  std::string name;
  std::string about;
  ConflictPolicy conflicts = ConflictPolicy::last_write_wins;
  bool leaderless = false;  ///< reads and writes need a majority
  bool nodes = false;       ///< each region has its own node, instead of one node for all regions
  std::uint64_t regions = 3;
  std::uint64_t keys = 4;
  std::uint64_t clients = 3;
  std::uint64_t calls = 25;     ///< requests per client in each process's lifetime
  std::uint64_t processes = 3;  ///< number of processes that run in sequence on the same disk
  double removals = 0.3;        ///< fraction of calls that are deletes
  double reads = 0.2;
  double conditions = 0;  ///< fraction of writes conditional on a prior read; single node only
  double others = 0;      ///< fraction of calls accompanied by an external put or delete
  double outages = 0;     ///< fraction of calls followed by a temporary outage of a region
  double late = 0;        ///< fraction of writes that get no response and may apply later
  Duration longest = std::chrono::seconds(40);  ///< maximum delay of a late write
  double lost = 0;  ///< fraction of messages between nodes that are lost
  /// Fraction of puts that write a large object, which has many parts and takes minutes.
  double large = 0;
  double clocks = 0;     ///< fraction of process starts before which the wall clock jumps
  double crashes = 0;    ///< fraction of processes that crash
  double new_disks = 0;  ///< probability that a disk is lost after a process; at most once per run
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
/// Oracles, following tests/model/catalog.py:
/// 1. All replicas know the same versions of each key, and their stores hold the same object.
/// 2. Each surviving version was written, and no acknowledged write has replaced it.
/// 3. Each missing acknowledged version was replaced by a write that had seen the version and was
///    not itself lost, or the only store with the version was emptied.
/// 4. Each version that lost a conflict is in some store's archive.
/// 5. A small write overtakes a large object that is in flight.
/// 6. Replaced versions are retained, and expire on time: see older_versions.h.
///
/// Additionally, in leaderless groups:
/// 7. No read returns a value that an acknowledged write replaced before the read began.
/// 8. A conditional write replaces only the expected version, and no other such write does.
[[nodiscard]] Outcome simulate(const PrimariesScenario& scenario, std::uint64_t seed);
[[nodiscard]] Result<PrimariesScenario> parse_primaries_scenario(const std::string& toml,
                                                                 const std::string& file);

}  // namespace godwit::sim
