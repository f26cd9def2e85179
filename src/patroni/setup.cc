#include "patroni/setup.h"

#include <arpa/inet.h>

#include <algorithm>
#include <array>
#include <set>
#include <sstream>

#include "base/checksum.h"
#include "http/transport.h"

namespace godwit::patroni {
namespace {

using Json = nlohmann::ordered_json;

constexpr std::uint16_t kEtcdPort = 2379;
constexpr std::uint16_t kEtcdPeerPort = 2380;
constexpr std::uint16_t kPatroniPort = 8008;
constexpr std::uint16_t kPostgresPort = 5432;
constexpr std::uint16_t kReadWritePort = 5000;
constexpr std::uint16_t kReadOnlyPort = 5001;
constexpr unsigned kFirstWithQuorum = 4;

constexpr const char* kHead = "# Written by godwit pg setup.\n";

std::string at(const std::string& host, std::uint16_t port) {
  return http::Endpoint{.host = host, .port = port}.authority();
}

std::string url(const std::string& host, std::uint16_t port) { return "http://" + at(host, port); }

/// Returns a machine's member name in etcd and Patroni: "orders-1".
std::string name_of(const Plan& plan, std::size_t machine) {
  return plan.scope + "-" + std::to_string(machine + 1);
}

/// Returns the name of the replication slot that Patroni uses for a member.
std::string slot_of(const Plan& plan, std::size_t machine) {
  std::string name = name_of(plan, machine);
  std::ranges::replace(name, '-', '_');
  return name;
}

bool is_address(const std::string& text) {
  std::array<unsigned char, 16> bytes{};
  return ::inet_pton(AF_INET, text.c_str(), bytes.data()) == 1 ||
         ::inet_pton(AF_INET6, text.c_str(), bytes.data()) == 1;
}

/// Writes `value` as block-style YAML, with JSON syntax for the leaves.
void add_yaml(std::ostream& out, const Json& value, const std::string& indent) {
  for (const auto& [name, each] : value.items()) {
    out << indent << (value.is_array() ? "-" : name + ":");
    if (each.is_structured() && !each.empty() && !value.is_array()) {
      out << "\n";
      add_yaml(out, each, indent + "  ");
    } else {
      out << " " << each.dump() << "\n";
    }
  }
}

std::string etcd_file(const Plan& plan, std::size_t machine) {
  std::string members;
  for (std::size_t i = 0; i < plan.machines.size(); ++i) {
    members += (i == 0 ? "" : ",") + name_of(plan, i) + "=" + url(plan.machines[i], kEtcdPeerPort);
  }
  const std::string& own = plan.machines[machine];
  std::ostringstream out;
  out << kHead << "ETCD_NAME=\"" << name_of(plan, machine) << "\"\n"
      << "ETCD_DATA_DIR=\"/var/lib/etcd/" << plan.scope << "\"\n"
      << "ETCD_LISTEN_PEER_URLS=\"" << url(own, kEtcdPeerPort) << "\"\n"
      << "ETCD_LISTEN_CLIENT_URLS=\"" << url(own, kEtcdPort) << "," << url("127.0.0.1", kEtcdPort)
      << "\"\n"
      << "ETCD_INITIAL_ADVERTISE_PEER_URLS=\"" << url(own, kEtcdPeerPort) << "\"\n"
      << "ETCD_ADVERTISE_CLIENT_URLS=\"" << url(own, kEtcdPort) << "\"\n"
      << "ETCD_INITIAL_CLUSTER=\"" << members << "\"\n"
      << "ETCD_INITIAL_CLUSTER_TOKEN=\"" << plan.scope << "\"\n"
      << "# Patroni writes every few seconds. Without compaction, etcd would fill up.\n"
      << "ETCD_AUTO_COMPACTION_RETENTION=\"1\"\n";
  return out.str();
}

Json login(const char* role, const Passwords& passwords) {
  return {{"username", role}, {"password", passwords.at(role)}};
}

constexpr const char* kRolesFile = "/etc/patroni/godwit.sql";

Json patroni_config(const Plan& plan, std::size_t machine, const Passwords& passwords) {
  const std::string& own = plan.machines[machine];
  Json etcd = Json::array();
  for (const std::string& host : plan.machines) etcd.push_back(at(host, kEtcdPort));
  const std::string programs = "/usr/lib/postgresql/" + plan.postgres + "/bin";
  return {{"scope", plan.scope},
          {"name", name_of(plan, machine)},
          {"etcd3", {{"hosts", std::move(etcd)}}},
          // No password, since write access to etcd gives the same control. Limited to members.
          {"restapi",
           {{"listen", at(own, kPatroniPort)},
            {"connect_address", at(own, kPatroniPort)},
            {"allowlist", plan.machines}}},
          {"bootstrap",
           {{"dcs", dynamic_settings(plan)},
            {"initdb", {"data-checksums", {{"encoding", "UTF8"}}, {{"locale", "C.UTF-8"}}}},
            {"post_bootstrap", programs + "/psql -Xq -v ON_ERROR_STOP=1 -f " + kRolesFile}}},
          {"postgresql",
           {{"listen", own + ",127.0.0.1:" + std::to_string(kPostgresPort)},
            {"connect_address", at(own, kPostgresPort)},
            {"data_dir", "/var/lib/postgresql/" + plan.postgres + "/" + plan.scope},
            {"bin_dir", programs},
            {"pgpass", "/var/lib/postgresql/" + plan.scope + ".pgpass"},
            {"authentication",
             {{"superuser", login(kSuperuser, passwords)},
              {"replication", login(kReplicator, passwords)}}},
            {"pg_hba",
             {"local all all peer", "host all all all scram-sha-256",
              std::string("host replication ") + kReplicator + " all scram-sha-256"}},
            {"parameters", {{"unix_socket_directories", "/var/run/postgresql"}}}}}};
}

std::string patroni_file(const Plan& plan, std::size_t machine, const Passwords& passwords) {
  std::ostringstream out;
  out << kHead
      << "# bootstrap.dcs is read once, when the cluster is created. To change it later:\n"
         "#   patronictl -c /etc/patroni/config.yml edit-config\n";
  add_yaml(out, patroni_config(plan, machine, passwords), "");
  return out.str();
}

/// Returns the SQL for the monitoring role, which Patroni does not create.
std::string roles_file(const Passwords& passwords) {
  const std::string role = kMonitor;
  return "-- Written by godwit pg setup; run once, when the cluster is created.\ncreate role " +
         role + " login password '" + passwords.at(role) + "' in role pg_monitor;\n" +
         "grant select on pg_hba_file_rules to " + role +
         ";\ngrant execute on function pg_hba_file_rules() to " + role + ";\n";
}

std::string monitor_path(const std::string& scope) { return "/etc/godwit/" + scope + ".pgpass"; }

}  // namespace

Result<void> check(const Plan& plan) {
  const bool is_name = !plan.scope.empty() && plan.scope.size() <= 40 &&
                       std::ranges::all_of(plan.scope, [](unsigned char c) {
                         return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '-';
                       });
  if (!is_name) {
    return fail(Code::invalid_argument,
                "'" + plan.scope + "' is not a valid name: use a-z, 0-9 and -");
  }
  for (const std::string& machine : plan.machines) {
    if (is_address(machine)) continue;
    return fail(Error(Code::invalid_argument, "'" + machine + "' is not an IP address")
                    .with_hint("etcd requires IP addresses; try getent hosts " + machine));
  }
  const std::size_t count = std::set(plan.machines.begin(), plan.machines.end()).size();
  if (count != plan.machines.size()) {
    return fail(Code::invalid_argument, "an address is given twice");
  }
  if (count == 3 || count == 5) return {};
  return fail(Error(Code::invalid_argument, "a cluster needs 3 or 5 machines")
                  .with_hint("etcd is available while a majority of the machines is running"));
}

Passwords make_passwords(World& world) {
  Passwords passwords;
  for (const char* const role : {kSuperuser, kReplicator, kMonitor}) {
    std::array<std::byte, 20> bytes{};
    world.fill_secure_random(bytes);
    passwords[role] = to_hex(bytes);
  }
  return passwords;
}

std::string password_file(const Passwords& passwords) {
  std::string text = "# HOST:PORT:DATABASE:ROLE:PASSWORD, by godwit pg setup.\n";
  for (const auto& [role, password] : passwords) text += "*:*:*:" + role + ":" + password + "\n";
  return text;
}

Result<Passwords> parse_passwords(const std::string& text) {
  Passwords passwords;
  std::istringstream lines(text);
  for (std::string line; std::getline(lines, line);) {
    const std::size_t end = line.rfind(':');
    if (line.starts_with('#') || end == std::string::npos || end == 0) continue;
    const std::size_t begin = line.rfind(':', end - 1) + 1;
    passwords[line.substr(begin, end - begin)] = line.substr(end + 1);
  }
  for (const char* const role : {kSuperuser, kReplicator, kMonitor}) {
    if (passwords[role].empty()) {
      return fail(Code::corrupted, std::string("no password for the role ") + role);
    }
  }
  return passwords;
}

Json dynamic_settings(const Plan& plan) {
  Json synchronous = true;
  if (plan.patroni >= kFirstWithQuorum) synchronous = "quorum";
  Json slots = Json::object();
  for (std::size_t i = 0; i < plan.machines.size(); ++i) {
    slots[slot_of(plan, i)] = {{"type", "physical"}};
  }
  return {{"ttl", 30},
          {"loop_wait", 10},
          {"retry_timeout", 10},
          {"maximum_lag_on_failover", 1 << 20},
          {"synchronous_mode", std::move(synchronous)},
          {"failsafe_mode", true},
          {"primary_start_timeout", 0},
          {"slots", std::move(slots)},
          {"postgresql",
           {{"use_pg_rewind", true},
            {"use_slots", true},
            {"parameters",
             {{"max_slot_wal_keep_size", "10GB"},
              {"max_standby_streaming_delay", "5s"},
              {"wal_retrieve_retry_interval", "200ms"}}}}}};
}

std::vector<SetupFile> files_of(const Plan& plan, std::size_t machine, const Passwords& passwords) {
  const std::string monitor = kMonitor;
  return {{.path = "/etc/default/etcd", .text = etcd_file(plan, machine)},
          {.path = "/etc/patroni/config.yml",
           .owner = "postgres",
           .text = patroni_file(plan, machine, passwords)},
          {.path = kRolesFile, .owner = "postgres", .text = roles_file(passwords)},
          {.path = monitor_path(plan.scope),
           .owner = "godwit",
           .text = password_file({{monitor, passwords.at(monitor)}})}};
}

std::string config_section(const Plan& plan, std::size_t machine) {
  std::string servers;
  std::string etcd;
  for (const std::string& host : plan.machines) {
    servers += "  \"host=" + host + " dbname=postgres user=" + kMonitor +
               " passfile=" + monitor_path(plan.scope) + "\",\n";
    etcd += (etcd.empty() ? "\"" : ", \"") + etcd_url(host) + "\"";
  }
  const std::string& own = plan.machines[machine];
  return "[postgres." + plan.scope + "]\nservers = [\n" + servers + "]\netcd = [" + etcd +
         "]\nread_write = \"" + at(own, kReadWritePort) + "\"\nread_only = \"" +
         at(own, kReadOnlyPort) + "\"\n";
}

std::string etcd_url(const std::string& machine) { return url(machine, kEtcdPort); }

std::string passwords_path(const std::string& scope) {
  return "/etc/godwit/" + scope + ".passwords";
}

}  // namespace godwit::patroni
