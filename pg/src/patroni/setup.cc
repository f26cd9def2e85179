#include "patroni/setup.h"

#include <arpa/inet.h>
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <set>

#include "base/text.h"
#include "http/transport.h"
#include "world/secret.h"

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
constexpr const char* kEtcdUser = "etcd";
/// The slot that the primary's region keeps for the standby cluster.
constexpr const char* kRegionSlot = "other_region";

std::string at(const std::string& host, std::uint16_t port) {
  return http::Endpoint{.host = host, .port = port}.authority();
}

std::string url(const std::string& host, std::uint16_t port) { return "https://" + at(host, port); }

/// Returns the path of the CA's certificate ("ca"), or of a service's key and certificate.
std::string pem_path(const Plan& plan, std::string_view owner) {
  return fmt::format("/etc/godwit/{}.{}.pem", plan.scope, owner);
}

/// Returns a machine's member name in etcd and Patroni: "orders-1".
std::string name_of(const Plan& plan, std::size_t machine) {
  return fmt::format("{}-{}", plan.scope, machine + 1);
}

/// Returns the name of the replication slot that Patroni uses for a member.
std::string slot_of(const Plan& plan, std::size_t machine) {
  std::string name = name_of(plan, machine);
  std::ranges::replace(name, '-', '_');
  return name;
}

/// Returns the machines of both regions.
std::vector<std::string> all_machines(const Plan& plan) {
  std::vector<std::string> machines = plan.machines;
  machines.insert(machines.end(), plan.other_region.begin(), plan.other_region.end());
  return machines;
}

bool is_address(const std::string& text) {
  std::array<unsigned char, 16> bytes{};
  return ::inet_pton(AF_INET, text.c_str(), bytes.data()) == 1 ||
         ::inet_pton(AF_INET6, text.c_str(), bytes.data()) == 1;
}

/// Formats `value` as block-style YAML, with JSON syntax for the leaves.
std::string to_yaml(const Json& value, const std::string& indent) {
  std::string text;
  for (const auto& [name, child] : value.items()) {
    text += indent + (value.is_array() ? "-" : name + ":");
    const bool is_block = child.is_structured() && !child.empty() && !value.is_array();
    text += is_block ? "\n" + to_yaml(child, indent + "  ") : fmt::format(" {}\n", child.dump());
  }
  return text;
}

constexpr std::string_view kEtcdFile = R"(# Written by godwit-pg setup.
ETCD_NAME="{name}"
ETCD_DATA_DIR="/var/lib/etcd/{scope}"
ETCD_LISTEN_PEER_URLS="{peer_url}"
ETCD_LISTEN_CLIENT_URLS="{client_url},{local_url}"
ETCD_INITIAL_ADVERTISE_PEER_URLS="{peer_url}"
ETCD_ADVERTISE_CLIENT_URLS="{client_url}"
ETCD_INITIAL_CLUSTER="{members}"
ETCD_INITIAL_CLUSTER_TOKEN="{scope}"
# Clients and peers need a certificate from the cluster's CA.
ETCD_CLIENT_CERT_AUTH="true"
ETCD_TRUSTED_CA_FILE="{ca}"
ETCD_CERT_FILE="{own}"
ETCD_KEY_FILE="{own}"
ETCD_PEER_CLIENT_CERT_AUTH="true"
ETCD_PEER_TRUSTED_CA_FILE="{ca}"
ETCD_PEER_CERT_FILE="{own}"
ETCD_PEER_KEY_FILE="{own}"
# Patroni writes every few seconds. Without compaction, etcd would fill up.
ETCD_AUTO_COMPACTION_RETENTION="1"
)";

std::string etcd_file(const Plan& plan, std::size_t machine) {
  std::string members;
  for (std::size_t i = 0; i < plan.machines.size(); ++i) {
    members += fmt::format("{}{}={}", i == 0 ? "" : ",", name_of(plan, i),
                           url(plan.machines[i], kEtcdPeerPort));
  }
  const std::string& own = plan.machines[machine];
  return fmt::format(
      kEtcdFile, fmt::arg("name", name_of(plan, machine)), fmt::arg("scope", plan.scope),
      fmt::arg("members", members), fmt::arg("peer_url", url(own, kEtcdPeerPort)),
      fmt::arg("client_url", url(own, kEtcdPort)),
      fmt::arg("local_url", url("127.0.0.1", kEtcdPort)), fmt::arg("ca", pem_path(plan, "ca")),
      fmt::arg("own", pem_path(plan, kEtcdUser)));
}

Json login(const Plan& plan, const char* role, const Passwords& passwords) {
  return {{"username", role},
          {"password", passwords.at(role)},
          {"sslmode", "verify-ca"},
          {"sslrootcert", pem_path(plan, "ca")}};
}

/// Returns the lines of pg_hba.conf. Applications connect through a proxy on one of the machines.
Json access_rules(const Plan& plan) {
  Json rules = Json::array({"local all all peer"});
  std::vector<std::string> sources = all_machines(plan);
  sources.emplace_back("127.0.0.1");
  for (const std::string& source : sources) {
    const std::string host = source + (source.contains(':') ? "/128" : "/32");
    rules.push_back(fmt::format("hostssl all all {} scram-sha-256", host));
    rules.push_back(fmt::format("hostssl replication {} {} scram-sha-256", kReplicator, host));
  }
  return rules;
}

constexpr const char* kRolesFile = "/etc/patroni/godwit.sql";

Json patroni_config(const Plan& plan, std::size_t machine, const Passwords& passwords) {
  const std::string& own = plan.machines[machine];
  Json etcd = Json::array();
  for (const std::string& host : plan.machines) etcd.push_back(at(host, kEtcdPort));
  const std::string programs = fmt::format("/usr/lib/postgresql/{}/bin", plan.postgres);
  const std::string ca = pem_path(plan, "ca");
  const std::string pem = pem_path(plan, kSuperuser);
  return {{"scope", plan.scope},
          {"name", name_of(plan, machine)},
          {"etcd3",
           {{"hosts", std::move(etcd)},
            {"protocol", "https"},
            {"cacert", ca},
            {"cert", pem},
            {"key", pem}}},
          {"restapi",
           {{"listen", at(own, kPatroniPort)},
            {"connect_address", at(own, kPatroniPort)},
            {"cafile", ca},
            {"certfile", pem},
            {"keyfile", pem},
            {"verify_client", "required"}}},
          {"ctl", {{"cacert", ca}, {"certfile", pem}, {"keyfile", pem}}},
          {"bootstrap",
           {{"dcs", dynamic_settings(plan)},
            {"initdb", {"data-checksums", {{"encoding", "UTF8"}}, {{"locale", "C.UTF-8"}}}},
            {"post_bootstrap",
             fmt::format("{}/psql -Xq -v ON_ERROR_STOP=1 -f {}", programs, kRolesFile)}}},
          {"postgresql",
           {{"listen", fmt::format("{},127.0.0.1:{}", own, kPostgresPort)},
            {"connect_address", at(own, kPostgresPort)},
            {"data_dir", fmt::format("/var/lib/postgresql/{}/{}", plan.postgres, plan.scope)},
            {"bin_dir", programs},
            {"pgpass", fmt::format("/var/lib/postgresql/{}.pgpass", plan.scope)},
            {"authentication",
             {{"superuser", login(plan, kSuperuser, passwords)},
              {"replication", login(plan, kReplicator, passwords)}}},
            {"pg_hba", access_rules(plan)},
            {"parameters",
             {{"unix_socket_directories", "/var/run/postgresql"},
              {"password_encryption", "scram-sha-256"},
              {"ssl", "on"},
              {"ssl_cert_file", pem},
              {"ssl_key_file", pem}}}}}};
}

std::string patroni_file(const Plan& plan, std::size_t machine, const Passwords& passwords) {
  return "# Written by godwit-pg setup.\n"
         "# bootstrap.dcs is read once, when the cluster is created. To change it later:\n"
         "#   patronictl -c /etc/patroni/config.yml edit-config\n" +
         to_yaml(patroni_config(plan, machine, passwords), "");
}

/// Returns the SQL for the monitoring role, which Patroni does not create.
std::string roles_file(const Passwords& passwords) {
  return fmt::format(
      "-- Written by godwit-pg setup; run once, when the cluster is created.\n"
      "create role {0} login password '{1}' in role pg_monitor;\n"
      "grant select on pg_hba_file_rules to {0};\n"
      "grant execute on function pg_hba_file_rules() to {0};\n",
      kMonitor, passwords.at(kMonitor));
}

/// Formats the passwords as a libpq password file (.pgpass).
std::string password_file(const Passwords& passwords) {
  std::string text = "# HOST:PORT:DATABASE:ROLE:PASSWORD, by godwit-pg setup.\n";
  for (const auto& [role, password] : passwords)
    text += fmt::format("*:*:*:{}:{}\n", role, password);
  return text;
}

/// Returns the first PEM block of `text` that has this label, or "".
std::string pem_block(const std::string& text, std::string_view label) {
  const std::string last_line = fmt::format("-----END {}-----", label);
  const std::size_t begin = text.find(fmt::format("-----BEGIN {}-----", label));
  const std::size_t end = text.find(last_line, begin);
  return end == std::string::npos ? "" : text.substr(begin, end - begin) + last_line + "\n";
}

std::string monitor_path(const std::string& scope) {
  return fmt::format("/etc/godwit/{}.pgpass", scope);
}

}  // namespace

Result<void> check(const Plan& plan) {
  const bool is_name =
      !plan.scope.empty() && plan.scope.size() <= 40 &&
      plan.scope.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-") == std::string::npos;
  if (!is_name) {
    return fail(Code::invalid_argument,
                fmt::format("'{}' is not a valid name: use a-z, 0-9 and -", plan.scope));
  }
  if (plan.is_standby && plan.other_region.empty()) {
    return fail(Error(Code::invalid_argument, "a standby cluster needs a region to follow")
                    .with_hint("list that region's machines with --other-region"));
  }
  const std::vector<std::string> machines = all_machines(plan);
  for (const std::string& machine : machines) {
    if (is_address(machine)) continue;
    return fail(Error(Code::invalid_argument, fmt::format("'{}' is not an IP address", machine))
                    .with_hint("etcd requires IP addresses; try getent hosts " + machine));
  }
  if (std::set(machines.begin(), machines.end()).size() != machines.size()) {
    return fail(Code::invalid_argument, "an address is given twice");
  }
  if (plan.machines.size() == 3 || plan.machines.size() == 5) return {};
  return fail(Error(Code::invalid_argument, "a cluster needs 3 or 5 machines")
                  .with_hint("etcd is available while a majority of the machines is running"));
}

Result<Secrets> make_secrets(World& world, const Plan& plan) {
  Secrets secrets;
  for (const char* const role : {kSuperuser, kReplicator, kMonitor}) {
    secrets.passwords[role] = new_secret(world);
  }
  GODWIT_TRY(secrets.ca, http::make_ca(plan.scope + " CA", world.wall_now()));
  return secrets;
}

std::string secrets_file(const Secrets& secrets) {
  return password_file(secrets.passwords) + secrets.ca.certificate + secrets.ca.key;
}

Result<Secrets> parse_secrets(const std::string& text) {
  Secrets secrets{
      .ca = {.certificate = pem_block(text, "CERTIFICATE"), .key = pem_block(text, "PRIVATE KEY")}};
  for (const std::string_view line : split(text, '\n')) {
    const std::size_t end = line.rfind(':');
    if (line.starts_with('#') || end == std::string::npos || end == 0) continue;
    const std::size_t begin = line.rfind(':', end - 1) + 1;
    secrets.passwords[std::string(line.substr(begin, end - begin))] = line.substr(end + 1);
  }
  for (const char* const role : {kSuperuser, kReplicator, kMonitor}) {
    if (secrets.passwords[role].empty()) {
      return fail(Code::corrupted, std::string("no password for the role ") + role);
    }
  }
  if (!secrets.ca.certificate.empty() && !secrets.ca.key.empty()) return secrets;
  return fail(Code::corrupted, "the CA's certificate or key is missing; copy the whole file");
}

Json dynamic_settings(const Plan& plan) {
  Json synchronous = true;
  if (plan.patroni >= kFirstWithQuorum) synchronous = "quorum";
  Json slots = Json::object();
  for (std::size_t i = 0; i < plan.machines.size(); ++i) {
    slots[slot_of(plan, i)] = {{"type", "physical"}};
  }
  Json settings{{"ttl", 30},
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
                   {{"hot_standby_feedback", "on"},
                    {"max_slot_wal_keep_size", "10GB"},
                    {"max_standby_streaming_delay", "5s"},
                    {"wal_retrieve_retry_interval", "200ms"}}}}}};
  if (!plan.is_standby) return settings;
  settings["standby_cluster"] = {{"host", fmt::to_string(fmt::join(plan.other_region, ","))},
                                 {"port", kPostgresPort},
                                 {"primary_slot_name", kRegionSlot}};
  // Keepalives then reveal a silent link within the default max_lag.
  settings["postgresql"]["parameters"]["wal_receiver_timeout"] = "5s";
  return settings;
}

std::vector<SetupFile> files_of(const Plan& plan, std::size_t machine, const Passwords& passwords) {
  GODWIT_ASSERT(machine < plan.machines.size());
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

Result<std::vector<SetupFile>> certificate_files(const Plan& plan, std::size_t machine,
                                                 const http::Identity& ca, WallTime now) {
  std::vector<SetupFile> files{{.path = pem_path(plan, "ca"), .text = ca.certificate}};
  for (const char* const owner : {kEtcdUser, kSuperuser, kMonitor}) {
    // A client of one machine's proxy sees the certificate of another, so each names all machines.
    const std::string name = fmt::format("{} on {}", owner, name_of(plan, machine));
    GODWIT_TRY(const http::Identity own, http::issue_certificate(ca, name, plan.machines, now));
    files.push_back(
        {.path = pem_path(plan, owner), .owner = owner, .text = own.certificate + own.key});
  }
  return files;
}

std::string config_section(const Plan& plan, std::size_t machine) {
  const std::string ca = pem_path(plan, "ca");
  std::vector<std::string> etcd;
  for (const std::string& host : plan.machines) etcd.push_back(url(host, kEtcdPort));
  const std::string endpoints = fmt::to_string(fmt::join(etcd, R"(", ")"));
  const std::string hosts = fmt::to_string(fmt::join(plan.machines, ","));
  const std::string& own = plan.machines[machine];
  return fmt::format(R"([postgres.{scope}]
servers = ["""host={hosts} dbname=postgres user={user} passfile={passwords} \
              sslmode=verify-ca sslrootcert={ca}"""]
etcd = ["{etcd}"]
ca_file = "{ca}"
etcd_certificate = "{pem}"
patroni_certificate = "{pem}"
read_write = "{read_write}"
read_only = "{read_only}"
)",
                     fmt::arg("scope", plan.scope), fmt::arg("hosts", hosts),
                     fmt::arg("user", kMonitor), fmt::arg("passwords", monitor_path(plan.scope)),
                     fmt::arg("ca", ca), fmt::arg("etcd", endpoints),
                     fmt::arg("pem", pem_path(plan, kMonitor)),
                     fmt::arg("read_write", at(own, kReadWritePort)),
                     fmt::arg("read_only", at(own, kReadOnlyPort)));
}

std::string secrets_path(const std::string& scope) {
  return fmt::format("/etc/godwit/{}.secrets", scope);
}

}  // namespace godwit::patroni
