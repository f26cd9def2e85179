#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/result.h"
#include "godwit/postgres.h"

namespace godwit::postgres {

struct DrillOptions {
  std::vector<std::string> servers;  ///< like `ClusterOptions::servers`; needs a superuser
  Duration timeout = std::chrono::minutes(2);  ///< timeout for a commit after the crash
};

/// The effect of a failover on clients.
struct DrillReport {
  std::string before;  ///< "HOST:PORT" of the crashed primary
  std::string after;   ///< the primary after recovery; may be the same server
  std::uint32_t timeline = 0;
  Duration outage{};          ///< longest gap between two acknowledged commits
  std::uint64_t commits = 0;  ///< number of acknowledged commits
  std::uint64_t lost = 0;     ///< acknowledged commits that are now missing
};

/// Runs a failover drill: crashes the real primary under write load, as `pg_ctl stop -m immediate`
/// would, and measures the time until commits succeed again. The cluster's failover manager must
/// promote a standby and restart the crashed server. Creates and drops the schema `godwit_drill`.
/// Blocks.
///
/// Errors: those of `Cluster::write` before the crash; permission_denied if the role may not run
/// server programs; unavailable if no commit succeeds in time.
[[nodiscard]] Result<DrillReport> drill(const DrillOptions& options);

}  // namespace godwit::postgres
