#pragma once

#include <map>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "world/world.h"

// Generates config files for Debian's etcd, Patroni and PostgreSQL packages. Does no I/O.
namespace godwit::patroni {

/// The description of a cluster to create.
struct Plan {
  std::string scope = "orders";
  std::vector<std::string> machines;  ///< IP addresses; each machine runs all components
  std::string postgres = "15";        ///< major version
  unsigned patroni = 3;               ///< major version; quorum commit needs 4
};

/// Validates a plan. Errors: invalid_argument for a bad scope, a machine count other than 3 or 5, a
/// duplicate machine, or a host name (etcd listens only on IP addresses).
[[nodiscard]] Result<void> check(const Plan& plan);

/// The password of each role: kSuperuser, kReplicator, kMonitor.
using Passwords = std::map<std::string, std::string>;
inline constexpr const char* kSuperuser = "postgres";
inline constexpr const char* kReplicator = "replicator";
inline constexpr const char* kMonitor = "godwit";  ///< the daemon's login role

[[nodiscard]] Passwords make_passwords(World& world);
/// Formats the passwords as a libpq password file (.pgpass).
[[nodiscard]] std::string password_file(const Passwords& passwords);
/// Parses the output of `password_file`. Errors: corrupted if a role is missing.
[[nodiscard]] Result<Passwords> parse_passwords(const std::string& text);

/// Returns the recommended dynamic configuration for Patroni.
[[nodiscard]] nlohmann::ordered_json dynamic_settings(const Plan& plan);

/// A file to install on a machine.
struct SetupFile {
  std::string path;
  std::string owner;  ///< the only user who may read the file; empty: world-readable
  std::string text;
};
/// Returns one machine's files, except godwit.toml. REQUIRES: `check(plan)` has passed.
[[nodiscard]] std::vector<SetupFile> files_of(const Plan& plan, std::size_t machine,
                                              const Passwords& passwords);
/// Returns the [postgres.SCOPE] section for one machine's godwit.toml.
[[nodiscard]] std::string config_section(const Plan& plan, std::size_t machine);

/// Returns the client URL of a machine's etcd.
[[nodiscard]] std::string etcd_url(const std::string& machine);
/// Returns the path of the generated passwords: "/etc/godwit/orders.passwords".
[[nodiscard]] std::string passwords_path(const std::string& scope);

}  // namespace godwit::patroni
