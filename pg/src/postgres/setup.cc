#include "postgres/setup.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <netinet/in.h>
#include <spawn.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <vector>

#include "base/bytes.h"
#include "base/text.h"
#include "postgres/connection.h"
#include "world/real/real_clock.h"

namespace godwit::postgres {
namespace {

namespace fs = std::filesystem;

constexpr Duration kResponseTimeout = std::chrono::seconds(30);
constexpr std::size_t kMaxSlotNameLength = 63;
constexpr std::string_view kSlotLimit = "select current_setting('max_slot_wal_keep_size', true)";

constexpr std::string_view kForPrimary =
    R"(# postgresql.conf for every server, because any server may become the primary.
wal_level = replica
max_wal_senders = 10              # one for each standby, plus two during a base backup
max_replication_slots = 10        # one for each standby
max_slot_wal_keep_size = 10GB     # maximum WAL retained for an unreachable standby
wal_log_hints = on                # required to run pg_rewind on a former primary
hot_standby = on                  # standbys serve reads
max_standby_streaming_delay = 5s  # maximum time that a query can delay replay and a failover

# pg_hba.conf, for each standby:
#   host replication replicator ADDRESS/32 scram-sha-256
# Once, in SQL:
#   create role replicator login replication password '...';
#   grant pg_monitor to APPLICATION;   -- lets reads use the standbys after a failover
)";

constexpr std::string_view kForStandby =
    "# postgresql.conf of the standby '{name}', in addition to `godwit-pg config primary`. An empty"
    R"(
# file standby.signal in the data directory makes the server a standby.
primary_conninfo = 'host={primary} port=5432 user=replicator application_name={name}'
primary_slot_name = '{name}'

# Create the slot once, on the primary, before the standby starts:
#   select pg_create_physical_replication_slot('{name}', true);
)";

/// Renders the primary's settings as lines of postgresql.conf, except those that describe its own
/// machine or role. `reset_val` ignores the changes of this session. $1 is the result of
/// `kHiddenSettings`. The placeholder can add rows that take precedence.
constexpr std::string_view kCopiedSettings = R"(
with every (name, value, place) as (
  select name, reset_val, 0 from pg_settings where reset_val is distinct from boot_val
    and name <> all(string_to_array($1, ', '))
    and source in ('configuration file', 'command line', 'environment variable', 'session') {}),
found as (select distinct on (lower(name)) name, value from every order by lower(name), place desc)
select string_agg(found.name || ' = ' || ltrim(quote_literal(value), 'E'), chr(10)
  order by found.name)
from found left join pg_settings known on lower(known.name) = lower(found.name)
where coalesce(category, '') !~ 'File Locations|SSL|Archiv|Recovery Target|Preset'
  and found.name !~ '^(listen_addresses|port|cluster_name|max_stack_depth|stats_temp_directory)$'
  and found.name !~ '^(primary_|synchronous_standby_names|transaction_|unix_socket_directories)')";

/// Reads the config files themselves, which also reveals custom settings such as `app.tenant`, and
/// values that a role's or database's own setting hides. Needs superuser rights.
constexpr std::string_view kFileSettings =
    "union all select name, setting, seqno from pg_file_settings where error is null";

/// Lists the settings whose server-wide value this session's role, database or client overrides.
/// Runs with the database's own `search_path`.
constexpr std::string_view kHiddenSettings = R"(
select pg_catalog.string_agg(name operator(pg_catalog.||) ', ', '') from pg_catalog.pg_settings
where source operator(pg_catalog.=) any ('{global, database, user, database user, client}')
  and name operator(pg_catalog.<>) all ('{client_encoding, application_name}'))";

/// Runs a query and returns its first value, or "".
Result<std::string> query_value(Connection& primary, std::string_view sql,
                                const Values& parameters = {}) {
  const WaitLimit limit{.deadline = real_mono_now() + kResponseTimeout};
  GODWIT_TRY(const Rows rows, primary.run({.sql = sql, .parameters = &parameters}, limit));
  return rows.size() == 0 ? "" : std::string(rows.at(0, 0).value_or(""));
}

/// Runs `kHiddenSettings`. A setting that godwit has changed no longer shows its source, so a
/// transaction undoes those changes for the one query.
Result<std::string> hidden_settings(Connection& primary) {
  const std::vector<Result<Rows>> results = primary.exchange(
      {{.sql = "begin"}, {.sql = "reset all"}, {.sql = kHiddenSettings}, {.sql = "rollback"}},
      {.deadline = real_mono_now() + kResponseTimeout});
  for (const Result<Rows>& each : results) {
    if (!each) return std::unexpected(each.error());
  }
  return std::string(results[2]->at(0, 0).value_or(""));
}

/// Runs a program to completion, sharing our stderr. Passes a non-empty `password` as PGPASSWORD.
Result<void> run_program(const std::string& program, const std::vector<std::string>& arguments,
                         const std::string& password = "", int output = STDOUT_FILENO) {
  std::string secret = "PGPASSWORD=" + password;
  std::vector<char*> variables;
  if (!password.empty()) variables.push_back(secret.data());  // the first definition wins
  for (char** each = environ; *each != nullptr; ++each) variables.push_back(*each);
  variables.push_back(nullptr);
  std::vector<char*> words{const_cast<char*>(program.c_str())};
  for (const std::string& each : arguments) words.push_back(const_cast<char*>(each.c_str()));
  words.push_back(nullptr);
  posix_spawn_file_actions_t files{};
  ::posix_spawn_file_actions_init(&files);
  if (output != STDOUT_FILENO) ::posix_spawn_file_actions_adddup2(&files, output, STDOUT_FILENO);
  pid_t child = 0;
  const int error =
      ::posix_spawn(&child, program.c_str(), &files, nullptr, words.data(), variables.data());
  ::posix_spawn_file_actions_destroy(&files);
  if (error != 0) return fail(Code::unavailable, "cannot run " + program);
  int status = 0;
  while (::waitpid(child, &status, 0) < 0) {
    if (errno != EINTR) return fail(Code::internal, "waitpid failed");
  }
  if (status == 0) return {};
  return fail(Code::unavailable, fs::path(program).filename().string() + " failed");
}

/// Returns "15" if `program --version` prints "pg_ctl (PostgreSQL) 15.4", or "" on any failure.
std::string major_version_of(const std::string& program) {
  constexpr std::string_view kBefore = "(PostgreSQL) ";
  constexpr std::size_t kMaxLineLength = 256;
  std::array<int, 2> pipe{};
  if (::pipe2(pipe.data(), O_CLOEXEC | O_NONBLOCK) != 0) return "";
  std::string line(kMaxLineLength, '\0');
  const bool has_output = run_program(program, {"--version"}, "", pipe[1]).has_value() &&
                          ::read(pipe[0], line.data(), line.size()) > 0;
  ::close(pipe[0]);
  ::close(pipe[1]);
  if (!has_output || !line.contains(kBefore)) return "";
  line.erase(0, line.find(kBefore) + kBefore.size());
  return line.substr(0, line.find_first_not_of("0123456789"));
}

std::vector<std::string> program_directories(const NewReplica& replica,
                                             const std::string& version) {
  if (!replica.programs.empty()) return {replica.programs};
  std::vector<std::string> directories;
  for (const std::string_view directory : godwit::split(replica.search_path, ':')) {
    if (!directory.empty()) directories.emplace_back(directory);
  }
  directories.insert(directories.end(), {fmt::format("/usr/lib/postgresql/{}/bin", version),
                                         fmt::format("/usr/pgsql-{}/bin", version),
                                         "/usr/local/pgsql/bin", "/usr/local/bin", "/usr/bin"});
  return directories;
}

/// Finds the binaries of the primary's major version, the only one that can start the copy.
Result<std::string> find_programs(const NewReplica& replica, const std::string& version) {
  for (const std::string& directory : program_directories(replica, version)) {
    if (replica.starts && major_version_of(directory + "/pg_ctl") != version) continue;
    if (major_version_of(directory + "/pg_basebackup") == version) return directory;
  }
  const std::string where = replica.programs.empty() ? "here" : "in " + replica.programs;
  return fail(
      Error(
          Code::invalid_argument,
          fmt::format("the primary runs PostgreSQL {}, which is not installed {}", version, where))
          .with_hint(fmt::format("apt install postgresql-{}, or --programs DIRECTORY", version)));
}

/// The copy as a cluster of Debian's postgresql-common, which starts its clusters at boot.
struct DebianCluster {
  std::string version;
  std::string name;
  bool is_wanted = false;  ///< the copy is in Debian's directory for clusters

  [[nodiscard]] std::string settings() const {
    return fmt::format("/etc/postgresql/{}/{}", version, name);
  }
};
constexpr const char* kCreateCluster = "/usr/bin/pg_createcluster";

/// Errors: precondition_failed if the copy cannot be registered under its name.
Result<DebianCluster> debian_cluster_for(const NewReplica& replica, const std::string& version) {
  const std::string directory = fs::absolute(replica.directory).lexically_normal();
  DebianCluster cluster{.version = version,
                        .name = replica.name,
                        .is_wanted = directory.starts_with("/var/lib/postgresql/") &&
                                     ::access(kCreateCluster, X_OK) == 0 &&
                                     ::access("/etc/postgresql", W_OK) == 0};
  std::error_code error;
  if (!cluster.is_wanted || !fs::exists(cluster.settings(), error)) return cluster;
  return fail(Error(Code::precondition_failed, cluster.settings() + " already exists")
                  .with_hint("nothing was written; choose another --name"));
}

Result<std::uint16_t> port_of(const NewReplica& replica, Connection& primary) {
  if (replica.port) return *replica.port;
  GODWIT_TRY(const std::string port, query_value(primary, "select current_setting('port')"));
  return static_cast<std::uint16_t>(std::strtoul(port.c_str(), nullptr, 10));
}

Result<void> check_port(const NewReplica& replica, Connection& primary) {
  if (!replica.starts) return {};
  GODWIT_TRY(const std::uint16_t port, port_of(replica, primary));
  const int probe = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (probe < 0) return {};
  const int on = 1;
  ::setsockopt(probe, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(port);
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  const bool is_taken =
      ::bind(probe, reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0 &&
      errno == EADDRINUSE;
  ::close(probe);
  if (!is_taken) return {};
  return fail(Error(Code::precondition_failed, fmt::format("port {} is in use here", port))
                  .with_hint("nothing was written; choose another --port"));
}

Result<void> check_directory(const NewReplica& replica) {
  std::error_code error;
  if (!fs::exists(replica.directory, error)) return {};
  if (fs::is_directory(replica.directory, error) && fs::is_empty(replica.directory, error)) {
    return {};
  }
  return fail(Error(Code::precondition_failed, replica.directory + " is not empty")
                  .with_hint("nothing was written; choose a new directory"));
}

Result<void> check_name(const std::string& name) {
  const bool is_valid = !name.empty() && name.size() <= kMaxSlotNameLength &&
                        std::ranges::all_of(name, [](unsigned char c) {
                          return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '_';
                        });
  if (is_valid) return {};
  return fail(Code::invalid_argument,
              fmt::format("'{}' is not a valid slot name: use a-z, 0-9 and _", name));
}

Result<void> check_disk_space(const NewReplica& replica, Connection& primary) {
  // Add 10% for the WAL written during the copy.
  GODWIT_TRY(
      const std::string size,
      query_value(primary, "select (sum(pg_database_size(oid)) * 1.1)::bigint from pg_database"));
  const std::uint64_t needed = std::strtoull(size.c_str(), nullptr, 10);
  fs::path directory = fs::absolute(replica.directory);
  std::error_code error;
  while (!fs::exists(directory, error) && directory.has_relative_path())
    directory = directory.parent_path();
  const fs::space_info space = fs::space(directory, error);
  if (error || space.available >= needed) return {};
  return fail(Error(Code::no_space, fmt::format("the copy needs {}, but only {} is free at {}",
                                                format_bytes(needed), format_bytes(space.available),
                                                directory.string()))
                  .with_hint("nothing was written"));
}

Result<void> check_primary(const NewReplica& replica, Connection& primary) {
  if (primary.server_info().is_standby) {
    return fail(Error(Code::invalid_argument, "this server is a standby")
                    .with_hint("give the address of the primary, which holds the slots"));
  }
  GODWIT_TRY(const std::string slot,
             query_value(primary, "select 1 from pg_replication_slots where slot_name = $1",
                         {replica.name}));
  if (slot.empty()) return {};
  return fail(Error(Code::precondition_failed,
                    fmt::format("the primary already has a slot '{}'", replica.name))
                  .with_hint("choose another --name, or drop the slot if its standby was removed"));
}

Result<bool> is_superuser(Connection& primary) {
  GODWIT_TRY(const std::string value, query_value(primary, "show is_superuser"));
  return value == "on";
}

/// Lists the operator's remaining steps. Call before `complete_settings` creates the missing files.
Result<std::vector<std::string>> advice_for(const NewReplica& replica, const DebianCluster& debian,
                                            Connection& primary) {
  std::vector<std::string> advice;
  std::error_code error;
  const bool has_settings = fs::exists(replica.directory + "/postgresql.conf", error);
  if (!has_settings || !fs::exists(replica.directory + "/pg_hba.conf", error)) {
    advice.push_back(
        "Only this machine can connect to the copy: the primary keeps its settings outside its "
        "data directory.\n"
        "  For remote clients, set listen_addresses and ssl in postgresql.conf, edit pg_hba.conf, "
        "and restart the server.\n"
        "  Both files are in " +
        (debian.is_wanted ? debian.settings() : replica.directory));
  }
  GODWIT_TRY(const bool sees_files, is_superuser(primary));
  if (!has_settings && !sees_files) {
    GODWIT_TRY(const std::string hidden, hidden_settings(primary));
    advice.push_back(
        "Only a superuser can read all of the primary's settings. If the primary sets any of "
        "these, add them to the copy's postgresql.conf:\n  " +
        hidden + "*_preload_libraries, custom settings");
  }
  if (!debian.is_wanted) {
    advice.push_back(fmt::format(
        "The copy will not start after a reboot. On Debian, stop the copy and register it:\n"
        "  sudo pg_createcluster {} {} --datadir {} --start",
        debian.version, debian.name, fs::absolute(replica.directory).string()));
  }
  GODWIT_TRY(const std::string limit, query_value(primary, kSlotLimit));
  if (limit == "-1") {
    advice.emplace_back(
        "While the copy is offline, its slot can fill the primary's disk. Set a limit on the "
        "primary:\n"
        "  alter system set max_slot_wal_keep_size = '10GB';\n  select pg_reload_conf();");
  }
  return advice;
}

/// Creates config files missing from the copy. Debian keeps them outside the data directory.
Result<void> complete_settings(const NewReplica& replica, Connection& primary) {
  std::error_code error;
  const std::string own = replica.directory + "/postgresql.conf";
  if (!fs::exists(own, error)) {
    GODWIT_TRY(const bool sees_files, is_superuser(primary));
    const std::string query = fmt::format(kCopiedSettings, sees_files ? kFileSettings : "");
    GODWIT_TRY(const std::string hidden, hidden_settings(primary));
    GODWIT_TRY(const std::string settings, query_value(primary, query, {hidden}));
    GODWIT_TRY(const std::uint16_t port, port_of(replica, primary));
    std::ofstream file(own);
    file << "port = " << port << "\n# The primary's settings, copied by godwit-pg add-replica.\n"
         << settings << "\n";
    if (!file.flush()) return fail(Code::unavailable, "cannot write " + own);
  }
  const std::string access = replica.directory + "/pg_hba.conf";
  if (!fs::exists(access, error)) {
    std::ofstream(access) << "local all all peer\nhost all all 127.0.0.1/32 scram-sha-256\n"
                             "host all all ::1/128 scram-sha-256\n";
  }
  const std::string names = replica.directory + "/pg_ident.conf";
  if (!fs::exists(names, error)) std::ofstream(names) << "";
  std::ofstream last(replica.directory + "/postgresql.auto.conf", std::ios::app);
  if (replica.port) last << "port = " << *replica.port << "\n";
  GODWIT_TRY(const std::string limit, query_value(primary, kSlotLimit));
  if (limit == "-1") last << "max_slot_wal_keep_size = '10GB'\n";
  last.close();
  return last ? Result<void>() : fail(Code::unavailable, "cannot write postgresql.auto.conf");
}

/// Moves the copy's config files to /etc/postgresql, from where systemd starts the copy at boot.
Result<void> register_cluster(const NewReplica& replica, const DebianCluster& debian,
                              Connection& primary) {
  GODWIT_TRY(const std::uint16_t port, port_of(replica, primary));
  Result<void> created = run_program(
      kCreateCluster, {debian.version, debian.name, "--quiet", "--port", std::to_string(port),
                       "--datadir", fs::absolute(replica.directory)});
  if (created) return created;
  return fail(std::move(created).error().with_hint(
      fmt::format("that program may have removed the copy; before you try again, run on the "
                  "primary: select pg_drop_replication_slot('{}')",
                  replica.name)));
}

Result<void> start(const NewReplica& replica, const DebianCluster& debian,
                   const std::string& programs, Connection& primary) {
  if (debian.is_wanted) {
    GODWIT_CHECK(run_program("/usr/bin/pg_ctlcluster", {debian.version, debian.name, "start"}));
  } else {
    GODWIT_CHECK(run_program(
        programs + "/pg_ctl",
        {"-D", replica.directory, "-l", replica.directory + "/startup.log", "-s", "-w", "start"}));
  }
  const MonoTime deadline = real_mono_now() + kResponseTimeout;
  while (real_mono_now() < deadline) {
    GODWIT_TRY(
        const std::string follows,
        query_value(primary,
                    "select case when exists (select from pg_replication_slots where "
                    "slot_name = $1 and active) then 1 else (select 0 from pg_sleep(0.2)) end",
                    {replica.name}));
    if (follows == "1") return {};
  }
  return fail(Code::unavailable, "the standby started but is not streaming from the primary");
}

/// The copy may have taken hours, so it is kept if the standby fails to start.
std::string hint_after_failed_start(const NewReplica& replica, const DebianCluster& debian) {
  return fmt::format(
      "see {}. The copy and its slot are kept: fix the problem and start the copy, or remove the "
      "copy and run on the primary: select pg_drop_replication_slot('{}')",
      debian.is_wanted ? "/var/log/postgresql" : replica.directory + "/startup.log", replica.name);
}

}  // namespace

std::string settings_for(ServerRole role, const Link& link) {
  if (role != ServerRole::standby) return std::string(kForPrimary);
  return fmt::format(kForStandby, fmt::arg("name", link.name), fmt::arg("primary", link.primary));
}

Result<std::vector<std::string>> add_replica(const NewReplica& replica) {
  GODWIT_CHECK(check_name(replica.name));
  GODWIT_CHECK(check_directory(replica));
  if (::geteuid() == 0) {
    return fail(Error(Code::precondition_failed, "PostgreSQL cannot run as root")
                    .with_hint("sudo -u postgres godwit-pg add-replica ..."));
  }
  GODWIT_TRY(const std::vector<Address> servers, parse_servers({replica.primary}));
  if (servers.size() != 1)
    return fail(Code::invalid_argument, "give exactly one server: the primary");
  Address source = with_local_socket(servers.front());
  // libpq defaults to the role's name, but a replication role has no database of that name.
  if (!is_given(source, "dbname")) source.set("dbname", "postgres");
  Reached reached{};
  const WaitLimit limit{.deadline = real_mono_now() + kResponseTimeout};
  GODWIT_TRY(const auto primary,
             Connection::open(source, Connection::Use::monitor, limit, reached));
  GODWIT_CHECK(check_primary(replica, *primary));
  GODWIT_CHECK(check_disk_space(replica, *primary));
  GODWIT_TRY(const std::string version,
             query_value(*primary, "select current_setting('server_version_num')::int / 10000"));
  GODWIT_TRY(const std::string programs, find_programs(replica, version));
  GODWIT_CHECK(check_port(replica, *primary));
  GODWIT_TRY(const DebianCluster debian, debian_cluster_for(replica, version));

  GODWIT_CHECK(query_value(*primary, "select pg_create_physical_replication_slot($1, true)",
                           {replica.name}));
  source.set("application_name", replica.name);
  const std::string login = source.connection_string();
  std::vector<std::string> copy{"-d", login, "-D", replica.directory, "-S", replica.name};
  copy.insert(copy.end(), {"-X", "stream", "-R", "-c", "fast"});
  if (replica.shows_progress) copy.emplace_back("-P");
  Result<void> copied = run_program(programs + "/pg_basebackup", copy, source.setting("password"));
  if (!copied) {
    // Drop the slot, which would otherwise retain WAL forever.
    (void)query_value(*primary, "select pg_drop_replication_slot($1)", {replica.name});
    return fail(std::move(copied).error());
  }
  GODWIT_TRY(std::vector<std::string> advice, advice_for(replica, debian, *primary));
  GODWIT_CHECK(complete_settings(replica, *primary));
  if (debian.is_wanted) GODWIT_CHECK(register_cluster(replica, debian, *primary));
  if (!replica.starts) return advice;
  Result<void> started = start(replica, debian, programs, *primary);
  if (started) return advice;
  return fail(std::move(started).error().with_hint(hint_after_failed_start(replica, debian)));
}

}  // namespace godwit::postgres
