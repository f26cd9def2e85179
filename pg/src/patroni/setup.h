#pragma once

#include <map>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "http/certificates.h"
#include "world/world.h"

// Generates config files for Debian's etcd, Patroni and PostgreSQL packages. Does no I/O.
// All traffic uses TLS with a private CA. etcd and Patroni require a client certificate, and
// PostgreSQL requires a password and accepts connections only from the regions' machines.
namespace godwit::patroni {

/// The description of a cluster to create.
struct Plan {
  std::string scope = "orders";
  std::vector<std::string> machines;           ///< IP addresses; each machine runs all components
  std::string postgres = "15";                 ///< major version
  unsigned patroni = 3;                        ///< major version; quorum commit needs 4
  std::vector<std::string> other_region = {};  ///< IP addresses of the other region's machines
  bool is_standby = false;  ///< the cluster begins as a copy of the other region, and follows it
};

/// Validates a plan. Errors: invalid_argument for a bad scope, a machine count other than 3 or 5, a
/// duplicate machine, a host name (etcd listens only on IP addresses), or a standby cluster
/// without another region.
[[nodiscard]] Result<void> check(const Plan& plan);

/// The password of each role: kSuperuser, kReplicator, kMonitor.
using Passwords = std::map<std::string, std::string>;
inline constexpr const char* kSuperuser = "postgres";
inline constexpr const char* kReplicator = "replicator";
inline constexpr const char* kMonitor = "godwit";  ///< the daemon's login role

/// The secrets that all machines of a cluster share.
struct Secrets {
  Passwords passwords;
  http::Identity ca;
};
/// Errors: those of `http::make_ca`.
[[nodiscard]] Result<Secrets> make_secrets(World& world, const Plan& plan);
/// Formats the secrets as a libpq password file (.pgpass), followed by the CA, which libpq ignores.
[[nodiscard]] std::string secrets_file(const Secrets& secrets);
/// Parses the output of `secrets_file`. Errors: corrupted if a role or the CA is missing.
[[nodiscard]] Result<Secrets> parse_secrets(const std::string& text);

/// Returns the recommended dynamic configuration for Patroni.
[[nodiscard]] nlohmann::ordered_json dynamic_settings(const Plan& plan);

/// A file to install on a machine.
struct SetupFile {
  std::string path;
  std::string owner;  ///< the only user who may read the file; empty: world-readable
  std::string text;
};
/// Returns one machine's config files, except godwit-pg.toml. REQUIRES: `check(plan)` has passed.
[[nodiscard]] std::vector<SetupFile> files_of(const Plan& plan, std::size_t machine,
                                              const Passwords& passwords);
/// Returns the CA's certificate, and a new key and certificate for each service on the machine.
/// Errors: those of `http::issue_certificate`.
[[nodiscard]] Result<std::vector<SetupFile>> certificate_files(const Plan& plan,
                                                               std::size_t machine,
                                                               const http::Identity& ca,
                                                               WallTime now);
/// Returns the [postgres.SCOPE] section for one machine's godwit-pg.toml.
[[nodiscard]] std::string config_section(const Plan& plan, std::size_t machine);

/// Returns the path of the generated secrets: "/etc/godwit/orders.secrets".
[[nodiscard]] std::string secrets_path(const std::string& scope);

}  // namespace godwit::patroni
