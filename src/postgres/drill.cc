#include "postgres/drill.h"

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
/// Generous timeout for the crash, which closes sessions within milliseconds.
constexpr Duration kDying = std::chrono::seconds(10);

/// Delay before retrying a failed commit.
constexpr Duration kBetweenTries = std::chrono::milliseconds(10);

/// SIGQUIT causes an immediate shutdown, without flushing or waiting for clients. The command runs
/// in the data directory. `kWaitForEnd` must then fail with a broken connection.
constexpr std::string_view kCrash =
    "copy (select) to program 'kill -QUIT $(head -n 1 postmaster.pid)'";
constexpr std::string_view kWaitForEnd = "select pg_sleep(10)";

/// Crashes the primary. Fails if the server rejects the command or survives it.
Result<void> crash(Connection& primary) {
  const WaitLimit patience{.deadline = real_mono_now() + kDying};
  const std::vector<Result<Rows>> answers =
      primary.exchange({{.sql = kCrash}, {.sql = kWaitForEnd}}, patience);
  const Result<Rows>& killed = answers.front();
  if (!killed && killed.error().code() != Code::unavailable) return fail(Error(killed.error()));
  if (!answers.back()) return {};
  return fail(Code::internal, "the primary is still running after the crash command");
}

/// Writes commits sequentially and records which were acknowledged.
class Commits {
 public:
  Commits(Cluster& cluster, Duration patience) : cluster_(cluster), patience_(patience) {}

  /// Writes one commit. After an error from `Cluster::write`, the commit may or may not exist.
  Result<Token> add() {
    GODWIT_TRY(const Written written,
               cluster_.write("insert into godwit_drill values ($1)", {std::to_string(++last_id_)},
                              {.timeout = patience_}));
    const MonoTime now = real_mono_now();
    if (last_time_) longest_pause_ = std::max(longest_pause_, now - *last_time_);
    last_time_ = now;
    acknowledged_ += (count_++ == 0 ? "" : ",") + std::to_string(last_id_);
    return written.token;
  }
  /// Counts the acknowledged commits that are missing from the table.
  Result<std::uint64_t> lost() {
    GODWIT_TRY(const Written counted,
               cluster_.write("select count(*) from unnest($1::bigint[]) as one (known) "
                              "where known not in (select id from godwit_drill)",
                              {"{" + acknowledged_ + "}"}));
    return std::stoull(std::string(counted.rows.at(0, 0).value_or("0")));
  }
  [[nodiscard]] std::uint64_t count() const { return count_; }
  [[nodiscard]] Duration longest_pause() const { return longest_pause_; }

 private:
  Cluster& cluster_;
  Duration patience_;
  std::int64_t last_id_ = 0;
  std::uint64_t count_ = 0;
  std::string acknowledged_;  ///< comma-separated IDs
  std::optional<MonoTime> last_time_;
  Duration longest_pause_{};
};

/// Opens the connection that will crash the primary.
Result<std::unique_ptr<Connection>> reach_primary(const std::vector<Address>& servers,
                                                  const std::string& primary) {
  const auto found = std::ranges::find(servers, primary, &Address::name);
  if (found == servers.end()) return fail(Code::unavailable, "there is no primary");
  Reached reached{};
  return Connection::open(*found, Connection::Use::write, {.deadline = real_mono_now() + kDying},
                          reached);
}

void rest() {
  std::mutex mutex;
  std::unique_lock lock(mutex);
  std::condition_variable().wait_for(lock, kBetweenTries);
}

/// Checks the role's privileges. Call before creating the table.
Result<void> check_role(Connection& primary) {
  const WaitLimit patience{.deadline = real_mono_now() + kDying};
  GODWIT_TRY(
      const Rows allowed,
      primary.run({.sql = "select pg_has_role('pg_execute_server_program', 'usage')"}, patience));
  if (allowed.at(0, 0) == "t") return {};
  return fail(Error(Code::permission_denied, "this role may not crash the server")
                  .with_hint("log in as a superuser"));
}

/// Crashes the primary while writing, until a commit started after the crash is acknowledged.
Result<Token> write_through(Commits& commits, Connection& primary, const DrillOptions& options) {
  std::atomic<bool> is_dead = false;
  Result<void> crashed;
  RealThread killer([&] {
    crashed = crash(primary);
    is_dead = true;
  });
  const MonoTime deadline = real_mono_now() + options.patience;
  for (;;) {
    const bool was_dead = is_dead;
    const Result<Token> added = commits.add();
    if (was_dead) {
      killer.join();
      if (!crashed) return std::unexpected(crashed.error());
      if (added) return *added;
    }
    if (!added) rest();
    if (real_mono_now() < deadline) continue;
    return fail(Error(Code::unavailable, "no server has accepted a commit for " +
                                             format_duration(options.patience) + " since the crash")
                    .with_hint("see Patroni's log on each server, and godwit pg status"));
  }
}

}  // namespace

Result<DrillReport> drill(const DrillOptions& options) {
  GODWIT_TRY(const std::vector<Address> servers, parse_servers(options.servers));
  GODWIT_TRY(const std::unique_ptr<Cluster> cluster, Cluster::open({.servers = options.servers}));
  DrillReport report{.before = cluster->health().primary};
  GODWIT_TRY(const std::unique_ptr<Connection> primary, reach_primary(servers, report.before));
  GODWIT_CHECK(check_role(*primary));
  GODWIT_CHECK(cluster->write("drop table if exists godwit_drill"));
  GODWIT_CHECK(cluster->write("create table godwit_drill (id bigint)"));

  Commits commits(*cluster, options.patience);
  while (commits.count() < kCommits) GODWIT_CHECK(commits.add());
  GODWIT_TRY(const Token next, write_through(commits, *primary, options));
  report.timeline = next.timeline;
  report.after = cluster->health().primary;
  // Keep writing: if the failover is not complete yet, a longer pause appears here.
  for (std::uint64_t i = 0; i < kCommits; ++i) (void)commits.add();

  report.silence = commits.longest_pause();
  report.commits = commits.count();
  GODWIT_TRY(report.lost, commits.lost());
  GODWIT_CHECK(cluster->write("drop table godwit_drill"));
  return report;
}

}  // namespace godwit::postgres
