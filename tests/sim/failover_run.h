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
  /// cut_off, cut_from_nodes, cut_from_etcd, etcd_away, etcd_emptied, store_away, forced_failover.
  std::vector<std::string> kinds;
  double late = 0;  ///< fraction of store writes that get no response but take effect later
  double lost = 0;  ///< fraction of messages between machines that are lost
  /// An operator forces failovers from live primaries, so `simulate` checks only oracles 1 to 3.
  bool two_primaries = false;
  /// If non-zero, the run fails if writes stall for longer than this.
  Duration longest_pause{};
  bool nothing_fails = false;  ///< no write may fail at a node that keeps running
  Duration keep_versions{};    ///< if non-zero, overwritten objects must be retained this long
  /// External writers change the primary store, and all stores must get their changes.
  bool others = false;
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
/// 4. No two nodes serve as primary at the same time.
/// 5. No read, with any preference, returns a value that an acknowledged write replaced before the
///    read began. The exception is a write that no target acknowledged and a failover reported.
/// 6. Of several conditional writes that expect the same version, only one succeeds.
/// 7. Writes never stall for longer than `longest_pause`.
/// 8. No write fails at a node that keeps running.
/// 9. Replaced versions are retained, and expire on time: see older_versions.h.
/// 10. For a key that only external writers change, all stores end with the last change.
/// 11. Each S3 response has a permitted status and the correct ETag: see s3_workload.h.
[[nodiscard]] Outcome simulate(const FailoverScenario& scenario, std::uint64_t seed);
[[nodiscard]] Result<FailoverScenario> parse_failover_scenario(const std::string& toml,
                                                               const std::string& file);

}  // namespace godwit::sim
