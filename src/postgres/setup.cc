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
    "# postgresql.conf of the standby '{name}', in addition to `godwit pg config primary`. An empty"
    R"(
# file standby.signal in the data directory makes the server a standby.
primary_conninfo = 'host={primary} port=5432 user=replicator application_name={name}'
primary_slot_name = '{name}'

# Create the slot once, on the primary, before the standby starts:
#   select pg_create_physical_replication_slot('{name}', true);
)";

/// Runs a query and returns its first value, or "".
Result<std::string> query_value(Connection& primary, std::string_view sql,
                                const Values& parameters = {}) {
  const WaitLimit limit{.deadline = real_mono_now() + kResponseTimeout};
  GODWIT_TRY(const Rows rows, primary.run({.sql = sql, .parameters = &parameters}, limit));
  return rows.size() == 0 ? "" : std::string(rows.at(0, 0).value_or(""));
}

/// Runs a program to completion, sharing our stderr. Passes a non-empty `password` as PGPASSWORD.
Result<void> run_program(const std::string& program, const std::vector<std::string>& arguments,
                         const std::string& password = "", int output = STDOUT_FILENO) {
  std::string secret = "PGPASSWORD=" + password;
  std::vector<char*> variables;
  for (char** each = environ; *each != nullptr; ++each) variables.push_back(*each);
  if (!password.empty()) variables.push_back(secret.data());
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

Result<void> check_port(const NewReplica& replica, Connection& primary) {
  if (!replica.starts) return {};
  GODWIT_TRY(const std::string of_primary, query_value(primary, "select current_setting('port')"));
  const std::uint16_t port = replica.port.value_or(
      static_cast<std::uint16_t>(std::strtoul(of_primary.c_str(), nullptr, 10)));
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

/// Lists the operator's remaining steps. Call before `complete_settings` creates the missing files.
Result<std::vector<std::string>> advice_for(const NewReplica& replica, Connection& primary) {
  std::vector<std::string> advice;
  std::error_code error;
  if (!fs::exists(replica.directory + "/postgresql.conf", error) ||
      !fs::exists(replica.directory + "/pg_hba.conf", error)) {
    advice.push_back(
        "Only this machine can connect to the copy: the primary keeps its settings outside its "
        "data directory.\n"
        "  For remote clients, set listen_addresses and ssl in postgresql.conf, edit pg_hba.conf, "
        "and restart the server.\n"
        "  Both files are in " +
        replica.directory);
  }
  GODWIT_TRY(const std::string limit,
             query_value(primary, "select current_setting('max_slot_wal_keep_size', true)"));
  if (limit == "-1") {
    advice.emplace_back(
        "While the copy is offline, its slot can fill the primary's disk. Set a limit on the "
        "primary:\n"
        "  psql -c \"alter system set max_slot_wal_keep_size = '10GB'\" -c \"select "
        "pg_reload_conf()\"");
  }
  return advice;
}

/// Creates config files missing from the copy. Debian keeps them outside the data directory.
Result<void> complete_settings(const NewReplica& replica, Connection& primary) {
  std::error_code error;
  const std::string own = replica.directory + "/postgresql.conf";
  if (!fs::exists(own, error)) {
    // A standby's limits must be at least as high as the primary's.
    GODWIT_TRY(const std::string settings,
               query_value(primary,
                           "select string_agg(name || ' = ' || setting, e'\\n') from pg_settings "
                           "where name in ('max_connections', 'max_worker_processes', "
                           "'max_wal_senders', 'max_prepared_transactions', "
                           "'max_locks_per_transaction', 'port')"));
    std::ofstream(own) << "# Written by godwit pg add-replica.\n" << settings << "\n";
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
  last << "max_slot_wal_keep_size = '10GB'\n";
  last.close();
  return last ? Result<void>() : fail(Code::unavailable, "cannot write postgresql.auto.conf");
}

Result<void> start(const NewReplica& replica, const std::string& programs, Connection& primary) {
  GODWIT_CHECK(run_program(
      programs + "/pg_ctl",
      {"-D", replica.directory, "-l", replica.directory + "/startup.log", "-s", "-w", "start"}));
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
std::string hint_after_failed_start(const NewReplica& replica) {
  return fmt::format(
      "see {}/startup.log. The copy and its slot are kept: fix the problem and start the copy with "
      "pg_ctl, or remove the copy and run on the primary: select pg_drop_replication_slot('{}')",
      replica.directory, replica.name);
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
                    .with_hint("sudo -u postgres godwit pg add-replica ..."));
  }
  GODWIT_TRY(const std::vector<Address> servers, parse_servers({replica.primary}));
  if (servers.size() != 1)
    return fail(Code::invalid_argument, "give exactly one server: the primary");
  Address source = with_local_socket(servers.front());
  // libpq defaults to the role's name, but a replication role has no database of that name.
  if (!is_given(source, "dbname")) source.set("dbname", "postgres");
  Reached reached{};
  const WaitLimit limit{.deadline = real_mono_now() + kResponseTimeout};
  GODWIT_TRY(const auto primary, Connection::open(source, Connection::Use::write, limit, reached));
  GODWIT_CHECK(check_primary(replica, *primary));
  GODWIT_CHECK(check_disk_space(replica, *primary));
  GODWIT_TRY(const std::string version,
             query_value(*primary, "select current_setting('server_version_num')::int / 10000"));
  GODWIT_TRY(const std::string programs, find_programs(replica, version));
  GODWIT_CHECK(check_port(replica, *primary));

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
  GODWIT_TRY(std::vector<std::string> advice, advice_for(replica, *primary));
  GODWIT_CHECK(complete_settings(replica, *primary));
  if (!replica.starts) return advice;
  Result<void> started = start(replica, programs, *primary);
  if (started) return advice;
  return fail(std::move(started).error().with_hint(hint_after_failed_start(replica)));
}

}  // namespace godwit::postgres
