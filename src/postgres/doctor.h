#pragma once

#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "base/result.h"
#include "godwit/postgres.h"

// What experience says of a cluster, held against how it is set up and stands.
namespace godwit::postgres {

/// From best to worst.
enum class Severity : std::uint8_t {
  ok,
  advice,   ///< it could be better; nothing is wrong
  warning,  ///< it is going to hurt one day
  problem   ///< it hurts now
};
[[nodiscard]] std::string_view to_string(Severity severity);

/// One thing that was looked at.
struct Finding {
  std::string id;  ///< for programs; stays as it is: "slot"
  Severity severity = Severity::ok;
  std::string about;  ///< a server; "": the cluster
  std::string what;   ///< how it stands
  std::string why;    ///< why that matters; "" where it is well
  std::string todo;
};

/// A server's settings, slots and so on, as `kFacts` of doctor.cc asks for them.
struct ServerFacts {
  std::string name;
  nlohmann::json told;
};

/// All that can be told from the facts, the worst first; what is well too. Pure.
[[nodiscard]] std::vector<Finding> judge(const ClusterStatus& status,
                                         const std::vector<ServerFacts>& servers);

/// Asks the servers and judges. Failure: as `Cluster::open`; unavailable when no server answers.
[[nodiscard]] Result<std::vector<Finding>> examine(const ClusterOptions& options);

/// {"severity", "checks": [...]}, as the doctor of the daemon tells it: the worst first.
[[nodiscard]] nlohmann::ordered_json to_json(std::vector<Finding> findings);

}  // namespace godwit::postgres
