#include "postgres/doctor.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "base/bytes.h"
#include "base/duration.h"
#include "base/integer.h"
#include "postgres/access.h"
#include "postgres/connection.h"
#include "world/real/real_clock.h"

namespace godwit::postgres {
namespace {

using Json = nlohmann::json;
using Findings = std::vector<Finding>;

/// SQL that reads a server's settings, and detects a failover manager or a managed cloud service.
constexpr std::string_view kFacts = R"(
select json_build_object(
  'is_standby', pg_is_in_recovery(),
  'address', host(inet_server_addr()),
  'client', host(inet_client_addr()),
  'sees_all', pg_has_role('pg_monitor', 'usage'),
  'settings', (select json_object_agg(name, setting) from pg_settings where name in (
    'fsync', 'full_page_writes', 'wal_log_hints', 'data_checksums', 'synchronous_standby_names',
    'synchronous_commit', 'max_slot_wal_keep_size', 'max_standby_streaming_delay',
    'primary_slot_name', 'archive_mode', 'archive_timeout', 'hot_standby_feedback',
    'wal_receiver_timeout')),
  'archiver', (select json_build_object(
      'is_set_up', exists(select from pg_settings where setting not in ('', '(disabled)', 'true',
                          '/bin/true') and name in ('archive_command', 'archive_library')),
      'is_failing', coalesce(last_failed_time > coalesce(last_archived_time, '-infinity'), false),
      'failed_segment', last_failed_wal) from pg_stat_archiver),
  'slots', (select coalesce(json_agg(json_build_object('name', slot_name, 'is_active', active,
      'is_logical', slot_type = 'logical' and not temporary, 'holds_rows', xmin is not null,
      'status', wal_status, 'kept', case when not pg_is_in_recovery()
                                         then pg_current_wal_lsn() - restart_lsn end)), '[]')
    from pg_replication_slots),
  'lowered', (select coalesce(json_agg(concat_ws(' in ', 'role ' || rolname, 'database ' || datname)
                                       || ': ' || one), '[]')
    from pg_db_role_setting left join pg_roles on pg_roles.oid = setrole
      left join pg_database on pg_database.oid = setdatabase, unnest(setconfig) one
    where one in ('synchronous_commit=off', 'synchronous_commit=local',
                  'synchronous_commit=remote_write')),
  'managers', (select coalesce(json_agg(distinct name), '[]') from (
    select application_name from pg_stat_activity where application_name ~*
      '^(patroni|repmgr|pg_auto_ctl|stolon|cnpg|cnp-|pgpool|pg_autoctl)'
    union all select rolname from pg_roles where rolname in
      ('rdsadmin', 'cloudsqladmin', 'azuresu', 'alloydbadmin')) known (name))))";

/// Reads the pg_hba.conf rules. A separate query, because it needs superuser rights or a grant.
constexpr std::string_view kAccess = R"(
select coalesce(json_agg(json_build_object('line', line_number, 'type', type, 'databases', database,
    'users', user_name, 'address', address, 'netmask', netmask, 'method', auth_method)
  order by line_number), '[]') from pg_hba_file_rules where error is null and type <> 'local')";

/// Reads how many seconds the oldest WAL segment has waited for the archiver. Needs pg_monitor.
constexpr std::string_view kArchiveDelay = R"(
select coalesce(extract(epoch from now() - min(modification)), 0)::bigint
from pg_ls_archive_statusdir() where name like '%.ready')";

/// Examples of the replies, with the fields that the checks rely on. Null stands for any value.
constexpr std::string_view kFactsExample = R"({
  "is_standby": true, "sees_all": true, "settings": {"fsync": ""},
  "archiver": {"is_set_up": true, "is_failing": true}, "lowered": [""], "managers": [""],
  "slots": [{"name": "", "is_active": true, "is_logical": true, "holds_rows": true,
             "status": null, "kept": null}]})";
constexpr std::string_view kAccessExample = R"([{"line": 1, "databases": [""], "users": [""]}])";

/// Returns true if `value` has the fields of `example`, with the same types.
bool is_shaped_like(const Json& example, const Json& value) {
  if (example.is_null()) return true;
  if (example.is_number()) return value.is_number_integer();
  if (example.type() != value.type()) return false;
  if (example.is_array()) {
    return std::all_of(value.begin(), value.end(),
                       [&](const Json& each) { return is_shaped_like(example.front(), each); });
  }
  if (!example.is_object()) return true;
  for (const auto& [name, field] : example.items()) {
    if (!value.contains(name) || !is_shaped_like(field, value[name])) return false;
  }
  return true;
}

bool is_well_formed(const Json& facts) {
  if (!is_shaped_like(Json::parse(kFactsExample), facts)) return false;
  const Json access = facts.value("access", Json());
  return (access.is_null() || is_shaped_like(Json::parse(kAccessExample), access)) &&
         facts.value("archive_delay", Json(0)).is_number_integer();
}

/// Returns the servers whose facts can be checked, and reports the other servers.
std::vector<ServerFacts> check_replies(const ClusterStatus& status,
                                       const std::vector<ServerFacts>& servers,
                                       Findings& findings) {
  std::vector<ServerFacts> usable;
  for (const ServerFacts& server : servers) {
    if (is_well_formed(server.values)) {
      usable.push_back(server);
      continue;
    }
    const auto known = std::ranges::find(status.servers, server.name, &ServerStatus::name);
    const bool is_reported = known != status.servers.end() && known->health != Health::healthy;
    if (is_reported && !server.error.empty()) continue;
    findings.push_back({.id = "reply",
                        .severity = Severity::problem,
                        .about = server.name,
                        .what = "cannot read the server's settings: " +
                                (server.error.empty() ? "the reply is malformed" : server.error),
                        .why = "the server's configuration was not checked",
                        .todo = "check the server's log, and connect without a pooler"});
  }
  return usable;
}

std::string setting(const ServerFacts& server, const char* name) {
  return text_of(server.values["settings"], name);
}

long number(const ServerFacts& server, const char* name) {
  return parse_integer<int>(setting(server, name)).value_or(0);
}

bool is_standby(const ServerFacts& server) { return server.values.value("is_standby", false); }

void check_servers(const ClusterStatus& status, Findings& findings) {
  for (const std::string& alarm : status.alarms) {
    findings.push_back(
        {.id = "primaries",
         .severity = Severity::problem,
         .what = alarm,
         .why = "writes to one primary are missing on the other",
         .todo = "stop the server that should not be primary, and run pg_rewind on it"});
  }
  for (const ServerStatus& server : status.servers) {
    const bool is_cut_off = server.role == ServerRole::standby &&
                            server.health == Health::degraded && !server.is_streaming;
    add_check(findings, server.health != Health::healthy,
              {.id = is_cut_off ? "streaming" : "server",
               .severity = Severity::problem,
               .about = server.name,
               .what = server.why.empty() ? "no response received" : server.why,
               .why = is_cut_off ? "the standby and all standbys that follow it grow stale"
                                 : "the server serves no reads and cannot take over",
               .todo = is_cut_off ? "check primary_conninfo, and the upstream server's pg_hba.conf "
                                    "and slot"
                                  : "check the server's log"});
  }
}

void check_copies(const ClusterStatus& status, const std::vector<ServerFacts>& servers,
                  Findings& findings) {
  constexpr std::size_t kRecommendedCopies = 3;
  const std::size_t copies = status.servers.size();
  add_check(findings, copies < kRecommendedCopies,
            {.id = "copies",
             .severity = copies < 2 ? Severity::problem : Severity::warning,
             .what = copies == 1 ? "there is one copy of the data"
                                 : fmt::format("there are {} copies of the data", copies),
             .why = "a second failure while a server is being repaired can lose the data",
             .todo = "godwit-pg add-replica"});
  std::set<std::string> addresses;
  std::set<std::string> networks;
  for (const ServerFacts& server : servers) {
    const std::string address = text_of(server.values, "address");
    addresses.insert(address);
    networks.insert(address.substr(0, address.find_last_of(".:")));
  }
  const bool one_machine = addresses.size() == 1;
  add_check(findings, servers.size() > 1 && networks.size() == 1,
            {.id = "zone",
             .severity = one_machine ? Severity::warning : Severity::advice,
             .what = one_machine ? "all servers are on one machine"
                                 : "all servers are in one network, which often means one zone",
             .why = "an outage of one site affects all copies",
             .todo = "put each copy in a different zone"});
}

void check_slots(const ServerFacts& server, Findings& findings) {
  if (is_standby(server)) {
    add_check(
        findings, setting(server, "primary_slot_name").empty(),
        {.id = "own_slot",
         .severity = Severity::warning,
         .about = server.name,
         .what = "the standby has no replication slot",
         .why = "during a long outage, the primary removes WAL that the standby needs",
         .todo = "select pg_create_physical_replication_slot('NAME', true) on the primary, and set "
                 "primary_slot_name"});
    return;
  }
  add_check(findings, number(server, "max_slot_wal_keep_size") < 0,
            {.id = "slot_limit",
             .severity = Severity::warning,
             .about = server.name,
             .what = "max_slot_wal_keep_size is not set",
             .why = "the primary retains WAL for an unreachable standby until the disk is full",
             .todo = "alter system set max_slot_wal_keep_size = '10GB'; select pg_reload_conf()"});
  for (const Json& slot : server.values["slots"]) {
    const std::string name = slot.value("name", "");
    const bool is_lost = slot["status"] == "lost";
    const auto kept = slot["kept"].is_number_integer() ? slot["kept"].get<std::uint64_t>() : 0;
    Finding finding{
        .id = "slot",
        .severity = is_lost ? Severity::problem : Severity::warning,
        .about = server.name,
        .what = fmt::format("the slot '{}' is inactive and retains {}", name, format_bytes(kept)),
        .why = "the retained WAL grows until the standby returns or the disk is full",
        .todo = fmt::format("start the standby, or select pg_drop_replication_slot('{}')", name)};
    if (slot.value("holds_rows", false)) {
      finding.why += ", and hot_standby_feedback keeps vacuum from removing dead rows";
    }
    if (is_lost) {
      finding.what = fmt::format("the slot '{}' is lost", name);
      finding.why = "the standby was unreachable for too long and can no longer catch up";
      finding.todo = "drop the slot, and recreate the standby: godwit-pg add-replica";
    }
    add_check(findings, is_lost || !slot.value("is_active", false), std::move(finding));
  }
}

/// Checks that each standby has a copy of each of the primary's logical slots.
void check_logical_slots(const ServerFacts& primary, const std::vector<ServerFacts>& servers,
                         Findings& findings) {
  for (const Json& slot : primary.values["slots"]) {
    if (!slot.value("is_logical", false)) continue;
    const auto has_copy = [&slot](const ServerFacts& server) {
      const Json& slots = server.values["slots"];
      return std::any_of(slots.begin(), slots.end(),
                         [&slot](const Json& each) { return each["name"] == slot["name"]; });
    };
    std::vector<std::string> lacking;
    for (const ServerFacts& server : servers) {
      if (!has_copy(server)) lacking.push_back(server.name);
    }
    if (servers.size() == 1) lacking.emplace_back("a standby that was not listed");
    add_check(findings, !lacking.empty(),
              {.id = "logical_slot",
               .severity = Severity::warning,
               .about = primary.name,
               .what = fmt::format("a failover to {} would lose the logical slot '{}'",
                                   fmt::join(lacking, " or "), slot.value("name", "")),
               .why = "the slot's consumer would miss changes, and need a new snapshot",
               .todo = "list the slot in Patroni's `slots`, or use PostgreSQL 17's "
                       "sync_replication_slots"});
  }
}

void check_feedback(const ServerFacts& standby, Findings& findings) {
  const Json& slots = standby.values["slots"];
  const bool has_logical_slot = std::any_of(
      slots.begin(), slots.end(), [](const Json& each) { return each.value("is_logical", false); });
  add_check(findings, setting(standby, "hot_standby_feedback") == "off",
            {.id = "feedback",
             .severity = has_logical_slot ? Severity::warning : Severity::advice,
             .about = standby.name,
             .what = "hot_standby_feedback is off",
             .why = has_logical_slot
                        ? "vacuum on the primary can make this standby's logical slots unusable"
                        : "vacuum on the primary cancels queries on this standby, or delays replay",
             .todo = "set hot_standby_feedback = on, here and on every upstream standby"});
}

/// Without a primary to compare with, only keepalives reveal that a link has failed.
void check_keepalives(const ServerFacts& standby, Findings& findings) {
  constexpr long kMaxTimeoutMs = 8000;  // half of it, plus a round trip, is the default max_lag
  const long timeout = number(standby, "wal_receiver_timeout");
  const std::string how_long =
      timeout == 0 ? "indefinitely"
                   : "for " + format_duration(std::chrono::milliseconds(timeout / 2));
  add_check(
      findings, timeout == 0 || timeout > kMaxTimeoutMs,
      {.id = "keepalive",
       .severity = Severity::warning,
       .about = standby.name,
       .what = fmt::format("a silent link can go unnoticed {} (wal_receiver_timeout)", how_long),
       .why = "meanwhile, clients that cannot see the primary read stale data",
       .todo = "set wal_receiver_timeout = '5s'"});
}

void check_durability(const ServerFacts& server, Findings& findings) {
  const bool is_unsafe =
      setting(server, "fsync") == "off" || setting(server, "full_page_writes") == "off";
  add_check(findings, is_unsafe,
            {.id = "fsync",
             .severity = Severity::problem,
             .about = server.name,
             .what = "fsync or full_page_writes is off",
             .why = "a power failure can corrupt the database, and standbys may copy the damage",
             .todo = "turn both on"});
  add_check(findings,
            setting(server, "wal_log_hints") == "off" && setting(server, "data_checksums") == "off",
            {.id = "rewind",
             .severity = Severity::warning,
             .about = server.name,
             .what = "wal_log_hints and data checksums are off",
             .why = "pg_rewind cannot run after a failover, so the server needs a full copy",
             .todo = "set wal_log_hints = on, and restart the server"});
}

void check_commits(const ServerFacts& server, Findings& findings) {
  const auto lowered = server.values["lowered"].get<std::vector<std::string>>();
  const bool is_sync = !setting(server, "synchronous_standby_names").empty();
  add_check(findings, !lowered.empty(),
            {.id = "synchronous_commit",
             .severity = is_sync ? Severity::warning : Severity::advice,
             .about = server.name,
             .what = fmt::format("synchronous_commit is lowered: {}", fmt::join(lowered, "; ")),
             .why = "these commits can be lost in a failover, even with synchronous replication",
             .todo = "alter role ... reset synchronous_commit, unless the setting is intended"});
}

void check_archive(const ServerFacts& server, Findings& findings) {
  constexpr Duration kMaxDelay = std::chrono::minutes(5);
  const Json archiver = server.values.value("archiver", Json::object());
  const Duration delay = std::chrono::seconds(server.values.value("archive_delay", 0));
  Finding finding{.id = "archive",
                  .severity = Severity::problem,
                  .about = server.name,
                  .why = "recent commits are in no backup, and unarchived WAL fills the disk",
                  .todo = "see the server's log, and check the archive's storage"};
  if (setting(server, "archive_mode") == "off" || !archiver.value("is_set_up", false)) {
    finding.severity = Severity::warning;
    finding.what = "WAL is not archived";
    finding.why = "standbys copy a mistaken delete, and only a backup can undo it";
    finding.todo = "set up pgBackRest: see the guide 'PostgreSQL backups in every region'";
  } else if (archiver.value("is_failing", false)) {
    finding.what = "archiving fails for the WAL segment " + text_of(archiver, "failed_segment");
  } else if (delay > kMaxDelay) {
    finding.what = fmt::format("WAL has waited {} to be archived", format_duration(delay));
  } else if (number(server, "archive_timeout") == 0) {
    finding.severity = Severity::advice;
    finding.what = "archive_timeout is not set";
    finding.why = "on a quiet server, commits can stay unarchived for days";
    finding.todo = "set archive_timeout = 60";
  }
  const bool is_wrong = !finding.what.empty();
  add_check(findings, is_wrong, std::move(finding));
}

void check_readers(const ServerFacts& server, Findings& findings) {
  constexpr long kMaxDelayMs = 5000;
  const long delay = number(server, "max_standby_streaming_delay");
  const std::string how_long =
      delay < 0 ? "indefinitely" : "for " + format_duration(std::chrono::milliseconds(delay));
  add_check(
      findings, delay < 0 || delay > kMaxDelayMs,
      {.id = "readers",
       .severity = delay < 0 ? Severity::warning : Severity::advice,
       .about = server.name,
       .what = fmt::format("a query can delay replay {} (max_standby_streaming_delay)", how_long),
       .why = "a failover to this server can be delayed just as long",
       .todo = "alter system set max_standby_streaming_delay = '5s'; select pg_reload_conf()"});
}

void check_manager(const std::vector<ServerFacts>& servers, Findings& findings) {
  const bool is_managed = std::ranges::any_of(
      servers, [](const ServerFacts& server) { return !server.values["managers"].empty(); });
  add_check(findings, !is_managed,
            {.id = "manager",
             .severity = Severity::warning,
             .what = "no failover manager was detected",
             .why = "if the primary fails, an operator must promote a standby manually",
             .todo = "run Patroni, and test a failover each month"});
  const auto unprivileged = std::ranges::find_if(
      servers, [](const ServerFacts& server) { return !server.values.value("sees_all", false); });
  add_check(findings, unprivileged != servers.end(),
            {.id = "monitor",
             .severity = Severity::advice,
             .about = unprivileged == servers.end() ? "" : unprivileged->name,
             .what = "this role is not a member of pg_monitor",
             .why = "for minutes after a failover, the standbys' timelines are unknown, so "
                    "the primary serves all reads",
             .todo = "grant pg_monitor to the role that the application uses"});
}

/// Returns the likely source addresses of proxies: the servers' own and this machine's. The proxy
/// never connects from loopback.
std::vector<std::string> proxy_addresses(const std::vector<ServerFacts>& servers) {
  std::set<std::string> addresses;
  for (const ServerFacts& server : servers) {
    for (const char* const name : {"address", "client"}) {
      const std::string address = text_of(server.values, name);
      if (!address.empty() && !is_loopback(address)) addresses.insert(address);
    }
  }
  return {addresses.begin(), addresses.end()};
}

void check_access(const std::vector<ServerFacts>& servers, Findings& findings) {
  for (const ServerFacts& server : servers) {
    const auto rules = server.values.find("access");
    if (rules == server.values.end() || rules->is_null()) {
      findings.push_back({.id = "trust",
                          .severity = Severity::advice,
                          .about = server.name,
                          .what = "this role may not read pg_hba.conf",
                          .why = "rules that allow access without a password cannot be checked",
                          .todo = "grant select on pg_hba_file_rules, and execute on function "
                                  "pg_hba_file_rules(), to this role"});
      continue;
    }
    const std::vector<std::string> lines = trusting_lines(*rules, proxy_addresses(servers));
    add_check(findings, !lines.empty(),
              {.id = "trust",
               .severity = Severity::warning,
               .about = server.name,
               .what = fmt::format("pg_hba.conf admits a proxy without a password: {}",
                                   fmt::join(lines, "; ")),
               .why = "anyone who can connect to the proxy can log in",
               .todo = "replace trust with scram-sha-256, then select pg_reload_conf()"});
  }
}

/// Parses the only field of `rows`. Returns a discarded value if the field is missing or malformed.
Json json_in(const Rows& rows) {
  return Json::parse(rows.at(0, 0).value_or(""), nullptr, /*allow_exceptions=*/false);
}

Result<Json> facts_of(const Address& address, Duration timeout) {
  Reached reached{};
  WaitLimit limit{.deadline = real_mono_now() + timeout};
  GODWIT_TRY(const auto connection,
             Connection::open(address, Connection::Use::monitor, limit, reached));
  limit.deadline = real_mono_now() + timeout;
  GODWIT_TRY(const Rows rows, connection->run({.sql = kFacts}, limit));
  Json facts = json_in(rows);
  if (!is_well_formed(facts)) return Json();
  const Result<Rows> access = connection->run({.sql = kAccess}, limit);
  if (access) facts["access"] = json_in(*access);
  if (!facts.value("sees_all", false)) return facts;
  GODWIT_TRY(const Rows delay, connection->run({.sql = kArchiveDelay}, limit));
  facts["archive_delay"] = json_in(delay);
  return facts;
}

}  // namespace

void add_check(Findings& findings, bool is_wrong, Finding finding) {
  if (!is_wrong) finding = {.id = finding.id, .about = finding.about};
  findings.push_back(std::move(finding));
}

std::vector<Finding> judge(const ClusterStatus& status, const std::vector<ServerFacts>& replies) {
  Findings findings;
  check_servers(status, findings);
  const std::vector<ServerFacts> servers = check_replies(status, replies, findings);
  check_copies(status, servers, findings);
  for (const ServerFacts& server : servers) {
    check_slots(server, findings);
    check_durability(server, findings);
    if (is_standby(server)) {
      check_readers(server, findings);
      check_feedback(server, findings);
      if (status.primary.empty()) check_keepalives(server, findings);
    } else {
      check_commits(server, findings);
      check_logical_slots(server, servers, findings);
      check_archive(server, findings);
    }
  }
  check_access(servers, findings);
  check_manager(servers, findings);
  std::ranges::stable_sort(findings, std::ranges::greater(), &Finding::severity);
  return findings;
}

Result<std::vector<Finding>> examine(const ClusterOptions& options) {
  GODWIT_TRY(const std::vector<Address> addresses, parse_servers(options.servers));
  GODWIT_TRY(const std::unique_ptr<Cluster> cluster, Cluster::open(options));
  const ClusterStatus status = cluster->health();
  std::vector<ServerFacts> servers;
  std::optional<Error> last;
  bool has_reply = false;
  for (const Address& address : addresses) {
    Result<Json> facts = facts_of(address, options.connect_timeout);
    if (facts) {
      servers.push_back({.name = address.name, .values = *std::move(facts)});
      has_reply = true;
    } else {
      last = std::move(facts).error();
      servers.push_back({.name = address.name, .values = {}, .error = last->message()});
    }
  }
  if (!has_reply) return fail(*std::move(last));
  return judge(status, servers);
}

nlohmann::ordered_json to_json(std::vector<Finding> findings) {
  std::ranges::stable_sort(findings, std::ranges::greater(), &Finding::severity);
  const Severity worst = findings.empty() ? Severity::ok : findings.front().severity;
  nlohmann::ordered_json checks = nlohmann::ordered_json::array();
  for (const Finding& each : findings) {
    checks.push_back({{"id", each.id},
                      {"severity", to_string(each.severity)},
                      {"about", each.about},
                      {"what", each.what},
                      {"why", each.why},
                      {"todo", each.todo}});
  }
  return nlohmann::ordered_json{{"severity", to_string(worst)}, {"checks", std::move(checks)}};
}

}  // namespace godwit::postgres
