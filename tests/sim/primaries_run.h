#pragma once

#include "godwit/types.h"
#include "sim/mover_run.h"

namespace godwit::sim {

/// One kind of run of stores that all take writes; a seed makes it a certain one.
struct PrimariesScenario {
  std::string name;
  std::string about;
  ConflictPolicy conflicts = ConflictPolicy::last_write_wins;
  bool leaderless = false;  ///< more than half must have a write, and answer a read
  bool nodes = false;       ///< each region is served by a node of its own
  std::uint64_t regions = 3;
  std::uint64_t keys = 4;
  std::uint64_t clients = 3;
  std::uint64_t calls = 25;     ///< of each client, in each process
  std::uint64_t processes = 3;  ///< one after the other, on the same disk
  double removals = 0.3;        ///< share of the calls
  double reads = 0.2;
  double conditions = 0;  ///< share of the writes that expect what was read before; one node alone
  double others = 0;  ///< share of the calls beside which others put or remove an object of a store
  double outages = 0;  ///< share of the calls after which a region is out of reach for a while
  double late = 0;     ///< share of writes that are not answered, and land later, if they do
  Duration longest = std::chrono::seconds(40);  ///< until they land
  double lost = 0;  ///< share of requests and answers between nodes that get lost
  /// Share of puts of large objects: those go in many parts, and take minutes.
  double large = 0;
  double clocks = 0;     ///< share of processes before which the clock jumps
  double crashes = 0;    ///< share of processes that die
  double new_disks = 0;  ///< share of processes after which a node loses its disk, once in a run
  /// Share of processes after which something is lost, or set back to what it was after the first
  /// one: a store, or all catalogs.
  double ruins = 0;
  double emptied = 0;  ///< share of the calls after which somebody removes all objects of a store
  double moves = 0;    ///< share of processes after which a machine is copied to another disk
  Duration keep_versions{};  ///< if not 0: oracle 6
  Faults calls_fail;
};

/// Clients write to all regions at once, through what the scenario lets go wrong; then the faults
/// end, and the replicas follow each other to the end.
///
/// Oracles, those of tests/model/catalog.py:
/// 1. All replicas know the same versions of each key, and their stores show the same object.
/// 2. A version that is there was put, and no write that was acknowledged has replaced it.
/// 3. An acknowledged version that is not there was replaced by a write that had seen it, and is
///    not lost itself; or the only store that had it was emptied.
/// 4. A version that has lost a conflict is in the archive of a store.
/// 5. What is written while a large object is under way overtakes it.
/// 6. No version that was replaced is lost, and none outlives its time: see older_versions.h.
/// And where they are leaderless:
/// 7. No read shows what was replaced, by a write that was acknowledged, before it began.
/// 8. A write that expects what was read has replaced nothing else, and is the only one to do so.
[[nodiscard]] Outcome simulate(const PrimariesScenario& scenario, std::uint64_t seed);
[[nodiscard]] Result<PrimariesScenario> parse_primaries_scenario(const std::string& toml,
                                                                 const std::string& file);

}  // namespace godwit::sim
