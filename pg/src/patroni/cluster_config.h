#pragma once

#include <string>
#include <vector>

#include "patroni/member_api.h"
#include "patroni/proxy.h"
#include "postgres/address.h"

namespace godwit::patroni {

/// [postgres.NAME] of godwit-pg.toml.
struct ClusterConfig {
  std::string name;
  /// Servers that Patroni manages, as libpq connection strings or "HOST:PORT". See `login_for`.
  std::vector<std::string> servers;
  etcd::Options etcd;
  std::string scope;
  std::string name_space = "/service";
  Login login;  ///< credentials for Patroni's REST API
  ProxyOptions proxy;
  /// Command to fence an unreachable leader, called with the leader's name and host. Exit code 0
  /// confirms that the machine is off. If empty, failover waits for Patroni's lease to expire.
  std::string fence_command;
  Duration fence_timeout = std::chrono::seconds(30);
};

/// Validates the config. Errors: invalid_argument, starting with the name of the offending key.
[[nodiscard]] Result<void> check(const ClusterConfig& config);

/// Returns `servers` as libpq connection strings, which may contain passwords.
[[nodiscard]] std::vector<std::string> connection_strings(const ClusterConfig& config);
/// Returns the parsed `servers`. Errors: see `check`.
[[nodiscard]] Result<std::vector<postgres::Address>> addresses_of(const ClusterConfig& config);

}  // namespace godwit::patroni
