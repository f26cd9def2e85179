#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/result.h"
#include "godwit/postgres.h"

namespace godwit::postgres {

struct DrillOptions {
  std::vector<std::string> servers;  ///< as `ClusterOptions::servers`; the role is a superuser
  Duration patience = std::chrono::minutes(2);  ///< for the next commit
};

/// What a failover has cost the clients.
struct DrillReport {
  std::string before;  ///< the primary that was crashed: "HOST:PORT"
  std::string after;   ///< who took the next commit; maybe the same
  std::uint32_t timeline = 0;
  Duration silence{};         ///< from the last commit before to the first one after
  std::uint64_t commits = 0;  ///< that were acknowledged
  std::uint64_t lost = 0;     ///< of them: are not there any more
};

/// Crashes the primary for real, while it writes to it, and measures until somebody takes a commit
/// again: its PostgreSQL ends at once, as `pg_ctl stop -m immediate` does it. Who promotes a
/// standby, and brings back the crashed server, is the cluster's manager. Blocks.
///
/// It writes into a table `godwit_drill` of its own, which it removes again.
/// Failure: as `Cluster::write` before anything was crashed; permission_denied for a role that may
/// not run programs on the server; unavailable when nobody takes a commit in time.
[[nodiscard]] Result<DrillReport> drill(const DrillOptions& options);

}  // namespace godwit::postgres
