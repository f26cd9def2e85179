#pragma once

#include "godwit/types.h"
#include "sim/mover_run.h"

namespace godwit::sim {

/// A scenario for a primary-replica group. A scenario and a seed determine one run.
struct FailoverScenario {
  std::string name;
  std::string about;
  bool nodes = true;  ///< each store has its own node
  bool etcd = true;
  Mode mode = Mode::semi_sync;
  std::uint64_t keys = 8;
  std::uint64_t faults = 5;  ///< number of faults, injected in sequence
  /// Each fault is drawn at random from this list. Valid names: switchover, stop, kill, power_loss,
  /// cut_off, cut_from_nodes, cut_from_etcd, etcd_away, etcd_emptied, store_away, store_stalls,
  /// forced_failover, freeze.
  std::vector<std::string> kinds;
  Duration calm = std::chrono::seconds(4);  ///< minimum time before, between and after the faults
  /// Maximum pause of a client between two requests. Few keys and a short pause make hot keys.
  Duration think_time = std::chrono::milliseconds(400);
  bool default_timeouts = false;  ///< otherwise: Cluster::short_timeouts
  double impatient = 0;           ///< fraction of calls that set a timeout of 0.5 to 4 seconds
  Duration round_trip{};          ///< WAN latency: see Cluster::Options
  Duration clock_skew{};          ///< maximum difference between the wall clocks of two nodes
  /// If non-zero, the first primary starts with this many objects, in addition to an object for
  /// each key of the clients. Clients and faults then start without waiting for initial sync.
  std::uint64_t prefilled = 0;
  double late = 0;  ///< fraction of store writes that get no response but take effect later
  double lost = 0;  ///< fraction of messages between machines that are lost
  /// An operator forces failovers from live primaries, so `simulate` checks only oracles 1 to 3.
  bool two_primaries = false;
  /// If non-zero, the run fails if writes stall for longer than this.
  Duration longest_pause{};
  bool nothing_fails = false;  ///< no write may fail at a node that keeps running
  Duration keep_versions{};    ///< if non-zero, overwritten objects must be retained this long
  bool direct_writer = false;  ///< a tool writes keys of its own directly to the first primary
  double direct_deletes = 0;   ///< fraction of the tool's changes that are deletes
  double direct_wipes = 0;     ///< probability that the tool deletes `.godwit/` after a change
  bool shared_keys = false;    ///< the tool also changes the clients' keys, so G1 does not apply
  /// Clients send S3 requests to the gateway of their node instead of calling the group.
  bool gateway = false;
  double multipart = 0;  ///< with `gateway`: the share of puts that are multipart uploads
};

/// Runs clients that read and write at all nodes while faults are injected, then ends the faults.
///
/// Oracles:
/// 1. At the end, the group accepts writes and all stores hold the same objects.
/// 2. The last acknowledged put of each key is current or in the conflict archive.
/// 3. A rejected write has no effect.
/// 4. No two nodes serve as primary at the same time. After a forced failover, the deposed primary
///    still claims the role until it checks its lease (decision 0032), so only oracle 5 applies.
/// 5. G1: each key is linearizable, with any read preference: see linearizability.h. Where G1 does
///    not apply (`async`, `shared_keys`), oracles 2 and 3 and a weaker rule take its place: no read
///    returns a replaced value, and no two conditional writes replace the same version. That rule
///    ignores a write that no target acknowledged and that a failover reported.
/// 6. G2: a failed write never replaces a later acknowledged write, unless a failover has reported
///    that write as lost. The swarm simulation checks G3.
/// 7. Writes never stall for longer than `longest_pause`.
/// 8. No write fails at a node that keeps running.
/// 9. Replaced versions are retained, and expire on time: see older_versions.h.
/// 10. Pre-filled and directly written objects are never hidden or reverted, and reach all stores:
///     see existing_data.h.
/// 11. Each S3 response has a permitted status and the correct ETag: see s3_workload.h.
[[nodiscard]] Outcome simulate(const FailoverScenario& scenario, std::uint64_t seed);
[[nodiscard]] Result<FailoverScenario> parse_failover_scenario(const std::string& toml,
                                                               const std::string& file);

}  // namespace godwit::sim
