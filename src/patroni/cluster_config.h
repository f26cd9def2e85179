#pragma once

#include <string>
#include <vector>

#include "patroni/member_api.h"
#include "patroni/proxy.h"
#include "postgres/address.h"

namespace godwit::patroni {

/// [postgres.NAME] of godwit.toml.
struct ClusterConfig {
  std::string name;
  /// Connection strings of libpq, or "HOST:PORT": the same servers as Patroni's.
  std::vector<std::string> servers;
  etcd::Options etcd;
  std::string scope;
  std::string name_space = "/service";
  Login login;  ///< of Patroni's API
  ProxyOptions proxy;
  /// Run where a leader has fallen silent, with its name and host as arguments; exit code 0 says
  /// that the machine has ended. "": only Patroni's lease decides.
  std::string fence_command;
  Duration fence_timeout = std::chrono::seconds(30);
};

/// Failure: invalid_argument beginning with the key of godwit.toml that is wrong.
[[nodiscard]] Result<void> check(const ClusterConfig& config);

/// The servers as libpq takes them. Has passwords.
[[nodiscard]] std::vector<std::string> connection_strings(const ClusterConfig& config);
/// How to log in at each server. Failure: as `check`.
[[nodiscard]] Result<std::vector<postgres::Address>> addresses_of(const ClusterConfig& config);

}  // namespace godwit::patroni
