#pragma once

#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "base/result.h"
#include "base/severity.h"
#include "godwit/postgres.h"

// Checks a cluster's configuration and state against best practices.
namespace godwit::postgres {

/// The result of one check.
struct Finding {
  std::string id;  ///< stable identifier, such as "slot"
  Severity severity = Severity::ok;
  std::string about;  ///< server name; empty for the whole cluster
  std::string what;   ///< the finding
  std::string why;    ///< why the finding matters; empty if the check passed
  std::string todo;   ///< the remedy; empty if the check passed
};

/// Appends `finding` if `is_wrong`, otherwise a passed check with the same ID and subject.
void add_check(std::vector<Finding>& findings, bool is_wrong, Finding finding);

/// A server's settings, slots and roles, as returned by the `kFacts` query in doctor.cc.
struct ServerFacts {
  std::string name;
  nlohmann::json values;   ///< not validated
  std::string error = {};  ///< why the query failed
};

/// Runs all checks. Returns the results, including passes, most severe first. Missing or malformed
/// facts are a finding. Does no I/O.
[[nodiscard]] std::vector<Finding> judge(const ClusterStatus& status,
                                         const std::vector<ServerFacts>& replies);

/// Queries the servers and calls `judge`.
/// Errors: those of `Cluster::open`; the last server's error if no server can be queried.
[[nodiscard]] Result<std::vector<Finding>> examine(const ClusterOptions& options);

/// Returns {"severity", "checks": [...]}, most severe first, in the format of the daemon's doctor.
[[nodiscard]] nlohmann::ordered_json to_json(std::vector<Finding> findings);

}  // namespace godwit::postgres
