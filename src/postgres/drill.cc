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

/// That are made before the crash, and again after it.
constexpr std::uint64_t kCommits = 100;
/// A crashed server ends its sessions within milliseconds.
constexpr Duration kDying = std::chrono::seconds(10);

/// Between two tries of a commit that fails at once.
constexpr Duration kBetweenTries = std::chrono::milliseconds(10);

/// SIGQUIT is an immediate shutdown: nothing is flushed, nobody is waited for. The command runs in
/// the data directory. Then the session must break.
constexpr std::string_view kCrash =
    "copy (select) to program 'kill -QUIT $(head -n 1 postmaster.pid)'";
constexpr std::string_view kWaitForEnd = "select pg_sleep(10)";

/// Failure: what PostgreSQL says in place of dying.
Result<void> crash(Connection& primary) {
  const Patience patience{.deadline = real_mono_now() + kDying};
  const std::vector<Result<Rows>> answers =
      primary.exchange({{.sql = kCrash}, {.sql = kWaitForEnd}}, patience);
  const Result<Rows>& killed = answers.front();
  if (!killed && killed.error().code() != Code::unavailable) return fail(Error(killed.error()));
  if (!answers.back()) return {};
  return fail(Code::internal, "the primary was told to end, and goes on");
}

/// Writes one commit after the other, and knows which were acknowledged.
class Commits {
 public:
  Commits(Cluster& cluster, Duration patience) : cluster_(cluster), patience_(patience) {}

  /// Failure: as `Cluster::write`; then nobody knows whether the commit is there.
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
  /// How many of the acknowledged ones are not there.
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
  std::string acknowledged_;  ///< as PostgreSQL reads an array
  std::optional<MonoTime> last_time_;
  Duration longest_pause_{};
};

/// A session with the primary of `cluster`, to crash it by.
Result<std::unique_ptr<Connection>> reach_primary(const std::vector<Address>& servers,
                                                  const std::string& primary) {
  const auto found = std::ranges::find(servers, primary, &Address::name);
  if (found == servers.end()) return fail(Code::unavailable, "nobody is primary");
  Reached reached{};
  return Connection::open(*found, Connection::Use::write, {.deadline = real_mono_now() + kDying},
                          reached);
}

void rest() {
  std::mutex mutex;
  std::unique_lock lock(mutex);
  std::condition_variable().wait_for(lock, kBetweenTries);
}

/// Better now than when there is a table already.
Result<void> check_role(Connection& primary) {
  const Patience patience{.deadline = real_mono_now() + kDying};
  GODWIT_TRY(
      const Rows allowed,
      primary.run({.sql = "select pg_has_role('pg_execute_server_program', 'usage')"}, patience));
  if (allowed.at(0, 0) == "t") return {};
  return fail(Error(Code::permission_denied, "this role may not crash the server")
                  .with_hint("log in as a superuser"));
}

/// Writes on until a commit was begun after the crash, and acknowledged.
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
    return fail(Error(Code::unavailable, "nobody has taken a commit for " +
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
  // A failover that is not over yet would show here: as a longer pause.
  for (std::uint64_t i = 0; i < kCommits; ++i) (void)commits.add();

  report.silence = commits.longest_pause();
  report.commits = commits.count();
  GODWIT_TRY(report.lost, commits.lost());
  GODWIT_CHECK(cluster->write("drop table godwit_drill"));
  return report;
}

}  // namespace godwit::postgres
