#pragma once

#include "godwit/types.h"
#include "sim/mover_run.h"

namespace godwit::sim {

/// One kind of run of a group with a primary; a seed makes it a certain one.
struct FailoverScenario {
  std::string name;
  std::string about;
  bool nodes = true;  ///< each store is served by a node of its own
  bool etcd = true;
  Mode mode = Mode::semi_sync;
  std::uint64_t keys = 8;
  std::uint64_t faults = 5;  ///< one after the other
  /// Names, of which chance takes one each time: switchover, stop, kill, power_loss, cut_off,
  /// cut_from_nodes, cut_from_etcd, etcd_away, etcd_emptied, store_away, forced_failover.
  std::vector<std::string> kinds;
  double late = 0;  ///< share of writes to stores that get no answer, and land later
  double lost = 0;  ///< share of messages between machines that get lost
  /// An operator replaces primaries that live: only oracles 1 to 3 hold.
  bool two_primaries = false;
  /// If not 0: oracle 7.
  Duration longest_pause{};
  bool nothing_fails = false;  ///< oracle 8
  Duration keep_versions{};    ///< if not 0: oracle 9
  /// Others write and remove at the primary, which must not move: oracle 10.
  bool others = false;
  /// Clients send S3 requests to the gateway of their node instead of calling the group: oracle 11.
  bool gateway = false;
  double multipart = 0;  ///< with `gateway`: the share of puts that are multipart uploads
};

/// Clients read and write at all nodes while faults happen; then the faults end.
///
/// Oracles:
/// 1. In the end the group takes writes, and all stores show the same objects.
/// 2. The last acknowledged put of a key is there, or in the conflict archive.
/// 3. A write that was refused has no effect.
/// 4. No two nodes serve as primary at once.
/// 5. No read, of whatever preference, shows what an acknowledged write had replaced before it
///    began. Excepted: a write that no target had acknowledged, if a failover names it.
/// 6. Of several writes that expect the same version, one succeeds.
/// 7. Writes are never held up for longer than the scenario says.
/// 8. No write fails at a node that goes on running.
/// 9. No version that was replaced is lost, and none outlives its time: see older_versions.h.
/// 10. Of a key that only others write, all stores end with what they did last.
/// 11. Each S3 response has a permitted status and the correct ETag: see s3_workload.h.
[[nodiscard]] Outcome simulate(const FailoverScenario& scenario, std::uint64_t seed);
[[nodiscard]] Result<FailoverScenario> parse_failover_scenario(const std::string& toml,
                                                               const std::string& file);

}  // namespace godwit::sim
