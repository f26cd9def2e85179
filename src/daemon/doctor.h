#pragma once

#include <optional>
#include <string>
#include <vector>

#include "daemon/attention.h"
#include "daemon/json.h"
#include "godwit/config.h"
#include "godwit/status.h"
#include "node/json.h"
#include "patroni/state.h"
#include "postgres/doctor.h"
#include "world/disk.h"

// Checks the daemon's configuration and state against best practices. Does no I/O: the caller
// gathers the facts.
namespace godwit::daemon {

using postgres::Severity;

/// The result of one check.
struct CheckResult {
  std::string id;  ///< stable identifier, such as "clock"
  Severity severity = Severity::ok;
  std::string group;  ///< group or PostgreSQL cluster; empty for the daemon
  std::string about;  ///< store name; empty for the whole group
  std::string what;   ///< the finding
  std::string why;    ///< why the finding matters; empty if the check passed
  std::string todo;   ///< suggested remedy; empty if the check passed
};

/// The inputs for checking a group.
struct GroupFacts {
  ReplicationConfig config;
  bool detects = false;  ///< external change detection is enabled
  bool open = true;      ///< if false, the fields below are not set
  GroupStatus status;
  std::string last_scan_error;     ///< from `ChangeDetector::last_scan_error`
  Json last_drill;                 ///< from `DrillRecord::last`
  std::vector<StoreProbe> probes;  ///< empty unless the stores were probed
};

/// The inputs for checking a PostgreSQL cluster.
struct ClusterFacts {
  std::string name;
  std::optional<patroni::State> state;
  std::string trouble;  ///< why `state` is absent
  bool is_served = true;
  std::vector<Attention> attention = {};
};

/// The inputs for checking the daemon.
struct NodeFacts {
  WallTime now{};
  bool reachable = false;  ///< the API listens on a non-loopback address
  bool has_tokens = false;
  bool has_tls = false;
  std::optional<DiskSpace> space;        ///< disk space of the data directory
  Duration up{};                         ///< time since the daemon started
  std::optional<Duration> since_scrape;  ///< time since the last /metrics request
  std::string access_log_error = {};     ///< from `Service::access_log_error`
};

/// The inputs for all checks.
struct Facts {
  NodeFacts node;
  std::vector<GroupFacts> groups;
  std::vector<ClusterFacts> clusters;
  std::vector<CheckResult> exposure = {};  ///< the findings of exposure.h
};

/// Runs all checks. Returns the results, including passes, most severe first.
[[nodiscard]] std::vector<CheckResult> examine(const Facts& facts);

[[nodiscard]] Shape shape_of(const CheckResult& check);
/// Returns {"severity", "checks": [...]}. `checks` must be sorted, most severe first.
[[nodiscard]] Json shape(const std::vector<CheckResult>& checks);

}  // namespace godwit::daemon
