#include "postgres/drill.h"

#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <condition_variable>
#include <mutex>
#include <optional>

#include "base/duration.h"
#include "postgres/connection.h"
#include "world/real/real_clock.h"
#include "world/real/real_thread.h"

namespace godwit::postgres {
namespace {

/// Number of commits before the crash, and again after it.
constexpr std::uint64_t kCommits = 100;
/// Timeout for the command that crashes the primary, which normally takes only milliseconds.
constexpr Duration kCrashTimeout = std::chrono::seconds(10);

/// Delay before retrying a failed commit.
constexpr Duration kDrillPause = std::chrono::milliseconds(10);

/// SQL that crashes the server with SIGQUIT (no flush, no wait for clients). The shell command runs
/// in the data directory. `kWaitForEnd` must then fail with a broken connection.
constexpr std::string_view kCrash =
    "copy (select) to program 'kill -QUIT $(head -n 1 postmaster.pid)'";
constexpr std::string_view kWaitForEnd = "select pg_sleep(10)";

/// Crashes the primary. Fails if the server rejects the command or survives it.
Result<void> crash(Connection& primary) {
  const WaitLimit limit{.deadline = real_mono_now() + kCrashTimeout};
  const std::vector<Result<Rows>> results =
      primary.exchange({{.sql = kCrash}, {.sql = kWaitForEnd}}, limit);
  const Result<Rows>& killed = results.front();
  if (!killed && killed.error().code() != Code::unavailable) return fail(Error(killed.error()));
  if (!results.back()) return {};
  return fail(Code::internal, "the primary is still running after the crash command");
}

/// Writes commits sequentially and records which were acknowledged.
class CommitLog {
 public:
  CommitLog(Cluster& cluster, Duration timeout) : cluster_(cluster), timeout_(timeout) {}

  /// Writes one commit. After an error from `Cluster::write`, the commit may or may not exist.
  Result<Token> add() {
    GODWIT_TRY(const Written written,
               cluster_.write("insert into godwit_drill.commits values ($1)",
                              {std::to_string(++last_id_)}, {.timeout = timeout_}));
    const MonoTime now = real_mono_now();
    if (last_time_) longest_pause_ = std::max(longest_pause_, now - *last_time_);
    last_time_ = now;
    acknowledged_.push_back(last_id_);
    return written.token;
  }
  /// Counts the acknowledged commits that are missing from the table.
  Result<std::uint64_t> lost() {
    GODWIT_TRY(const Written missing,
               cluster_.write("select pg_catalog.unnest($1::bigint[]) "
                              "except select id from godwit_drill.commits",
                              {fmt::format("{{{}}}", fmt::join(acknowledged_, ","))}));
    return missing.rows.size();
  }
  [[nodiscard]] std::uint64_t count() const { return acknowledged_.size(); }
  [[nodiscard]] Duration longest_pause() const { return longest_pause_; }

 private:
  Cluster& cluster_;
  Duration timeout_;
  std::int64_t last_id_ = 0;
  std::vector<std::int64_t> acknowledged_;  ///< IDs of the acknowledged commits
  std::optional<MonoTime> last_time_;
  Duration longest_pause_{};
};

/// Opens the connection that will crash the primary.
Result<std::unique_ptr<Connection>> connect_to_primary(const std::vector<Address>& servers,
                                                       const std::string& primary) {
  const auto found = std::ranges::find(servers, primary, &Address::name);
  if (found == servers.end()) return fail(Code::unavailable, "there is no primary");
  Reached reached{};
  return Connection::open(*found, Connection::Use::monitor,
                          {.deadline = real_mono_now() + kCrashTimeout}, reached);
}

/// Blocks for `kDrillPause`.
void sleep_before_retry() {
  std::mutex mutex;
  std::unique_lock lock(mutex);
  std::condition_variable().wait_for(lock, kDrillPause);
}

/// Checks the role's privileges. Call before creating the table.
Result<void> check_role(Connection& primary) {
  const WaitLimit limit{.deadline = real_mono_now() + kCrashTimeout};
  GODWIT_TRY(
      const Rows allowed,
      primary.run({.sql = "select pg_has_role('pg_execute_server_program', 'usage')"}, limit));
  if (allowed.at(0, 0) == "t") return {};
  return fail(Error(Code::permission_denied, "this role may not crash the server")
                  .with_hint("log in as a superuser"));
}

/// Crashes the primary while writing, until a commit started after the crash is acknowledged.
Result<Token> write_during_crash(CommitLog& commits, Connection& primary,
                                 const DrillOptions& options) {
  std::atomic<bool> is_dead = false;
  Result<void> crashed;
  RealThread killer([&] {
    crashed = crash(primary);
    is_dead = true;
  });
  const MonoTime deadline = real_mono_now() + options.timeout;
  for (;;) {
    const bool was_dead = is_dead;
    const Result<Token> added = commits.add();
    if (was_dead) {
      killer.join();
      if (!crashed) return std::unexpected(crashed.error());
      if (added) return *added;
    }
    if (!added) sleep_before_retry();
    if (real_mono_now() < deadline) continue;
    return fail(Error(Code::unavailable,
                      fmt::format("no server has accepted a commit for {} since the crash",
                                  format_duration(options.timeout)))
                    .with_hint("see Patroni's log on each server, and godwit-pg status"));
  }
}

}  // namespace

Result<DrillReport> drill(const DrillOptions& options) {
  GODWIT_TRY(const std::vector<Address> servers, parse_servers(options.servers));
  GODWIT_TRY(const std::unique_ptr<Cluster> cluster, Cluster::open({.servers = options.servers}));
  DrillReport report{.before = cluster->health().primary};
  GODWIT_TRY(const std::unique_ptr<Connection> primary, connect_to_primary(servers, report.before));
  GODWIT_CHECK(check_role(*primary));
  // In any other schema, the schema's owner could replace the table with one that has a trigger.
  GODWIT_CHECK(cluster->write("drop schema if exists godwit_drill cascade"));
  GODWIT_CHECK(cluster->write("create schema godwit_drill create table commits (id bigint)"));

  CommitLog commits(*cluster, options.timeout);
  while (commits.count() < kCommits) GODWIT_CHECK(commits.add());
  GODWIT_TRY(const Token next, write_during_crash(commits, *primary, options));
  report.timeline = next.timeline;
  report.after = cluster->health().primary;
  // Keep writing: if the failover is not complete yet, a longer pause appears here.
  for (std::uint64_t i = 0; i < kCommits; ++i) (void)commits.add();

  report.outage = commits.longest_pause();
  report.commits = commits.count();
  GODWIT_TRY(report.lost, commits.lost());
  GODWIT_CHECK(cluster->write("drop schema godwit_drill cascade"));
  return report;
}

}  // namespace godwit::postgres
