#pragma once

#include <map>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "world/world.h"

// What empty machines need to run etcd, Patroni and PostgreSQL, as Debian packages them. Pure, but
// for chance.
namespace godwit::patroni {

/// A cluster that is to be.
struct Plan {
  std::string scope = "orders";
  std::vector<std::string> machines;  ///< their addresses; each runs all of it
  std::string postgres = "15";        ///< its version
  unsigned patroni = 3;               ///< the same; quorum commit begins with 4
};

/// Failure: invalid_argument for a scope that is no name, for other than 3 or 5 machines, for the
/// same one twice, and for what is no IP address: etcd listens at nothing else.
[[nodiscard]] Result<void> check(const Plan& plan);

/// The password of each role: kSuperuser, kReplicator, kMonitor.
using Passwords = std::map<std::string, std::string>;
inline constexpr const char* kSuperuser = "postgres";
inline constexpr const char* kReplicator = "replicator";
inline constexpr const char* kMonitor = "godwit";  ///< what a daemon logs in as

[[nodiscard]] Passwords make_passwords(World& world);
/// As a password file of libpq, which psql takes too.
[[nodiscard]] std::string password_file(const Passwords& passwords);
/// Failure: corrupted where one is missing.
[[nodiscard]] Result<Passwords> parse_passwords(const std::string& text);

/// Patroni's dynamic configuration, as it should be.
[[nodiscard]] nlohmann::ordered_json dynamic_settings(const Plan& plan);

/// A file that a machine needs.
struct SetupFile {
  std::string path;
  std::string owner;  ///< who alone may read it; "": everybody may
  std::string text;
};
/// Those of one machine, but for godwit.toml. Precondition: `check` has passed.
[[nodiscard]] std::vector<SetupFile> files_of(const Plan& plan, std::size_t machine,
                                              const Passwords& passwords);
/// For godwit.toml of that machine: [postgres.SCOPE].
[[nodiscard]] std::string config_section(const Plan& plan, std::size_t machine);

/// Where the etcd of a machine answers.
[[nodiscard]] std::string etcd_url(const std::string& machine);
/// Where all passwords are on the machine that made them: "/etc/godwit/orders.passwords".
[[nodiscard]] std::string passwords_path(const std::string& scope);

}  // namespace godwit::patroni
