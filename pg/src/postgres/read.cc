// The read path of Cluster.
#include <fmt/format.h>

#include "postgres/cluster_impl.h"
#include "postgres/errors.h"
#include "postgres/number.h"

namespace godwit::postgres {
namespace {

/// How long a read waits for a standby to replay the caller's write before using the primary.
constexpr Duration kWaitForStandby = std::chrono::milliseconds(6);
constexpr Duration kFirstPause = std::chrono::microseconds(100);
constexpr Duration kMaxPause = std::chrono::milliseconds(50);

/// Reads a standby's replay position and timeline.
/// Must run as a separate statement before the read. A statement's snapshot is taken at its start,
/// so a position read in the same statement could be newer than the snapshot.
constexpr Statement kReplayed{.sql = R"(
select pg_catalog.pg_last_wal_replay_lsn() operator(pg_catalog.-) '0/0', received_tli
from (select 1) one left join pg_catalog.pg_stat_wal_receiver on true)"};

/// Returns true if the error is specific to one server, so the read can be retried on another.
bool is_server_specific(const Error& error) {
  switch (error.code()) {
    case Code::unavailable:
    case Code::throttled:
    case Code::corrupted: return true;
    default:
      // A standby reports a conflict with recovery as a serialization failure or a deadlock.
      return error.service_code() == "40001" || error.service_code() == "40P01";
  }
}

}  // namespace

/// The state of one `read` call as it tries different servers.
class Cluster::Reading {
 public:
  Reading(Impl& cluster, const Statement& statement, const ReadOptions& options)
      : cluster_(cluster),
        statement_(statement),
        options_(options),
        deadline_(cluster.deadline(options.timeout)),
        standby_until_(real_mono_now() + kWaitForStandby),
        has_failed_(cluster.servers.size()) {}

  Result<Rows> run() {
    for (;;) {
      GODWIT_TRY(const std::optional<Choice> choice, choose());
      if (!choice) continue;
      Result<std::optional<Rows>> result = read_from(*choice);
      if (result && *result) return **std::move(result);
      if (result) {
        pause();
        continue;
      }
      Error error = std::move(result).error().with(Outcome::not_applied);
      if (!is_server_specific(error)) return fail(std::move(error));
      has_failed_[choice->server] = true;
      last_error_ = std::move(error);
    }
  }

 private:
  struct Choice {
    std::size_t server;
    bool is_standby;
  };

  /// Picks the next server. Returns nullopt after waiting; the caller must then call again.
  Result<std::optional<Choice>> choose() {
    std::unique_lock lock(cluster_.mutex);
    const MonoTime now = real_mono_now();
    if (options_.token) GODWIT_CHECK(cluster_.view.check(*options_.token));
    const Duration left = deadline_ - now;
    if (left <= Duration::zero()) return no_server_error(cluster_.view.primary(now));
    const bool is_in_time = !options_.token || now < standby_until_;
    if (is_in_time) {
      if (const auto found = next_standby(now)) return Choice{*found, true};
    }
    const Result<std::size_t> primary = cluster_.view.primary(now);
    if (primary && may_read_primary(*primary)) return Choice{*primary, false};
    if (const auto found = next_standby(now)) return Choice{*found, true};
    if (!cluster_.view.has_seen_primary()) return no_server_error(primary);
    // No server is usable. Wait for the next poll, then retry them all.
    cluster_.changed.wait_for(lock, std::min(left, kMaxPause));
    has_failed_.assign(has_failed_.size(), false);
    return std::optional<Choice>();
  }

  std::optional<std::size_t> next_standby(MonoTime now) {
    const View& view = cluster_.view;
    for (std::size_t i = 0; i < has_failed_.size(); ++i) {
      const std::size_t server = (cluster_.turn + 1 + i) % has_failed_.size();
      if (has_failed_[server]) continue;
      if (view.is_fresh(server, options_.max_lag, now)) {
        cluster_.turn = server;
        return server;
      }
    }
    return std::nullopt;
  }

  /// Returns false for a former primary whose timeline is older than that of the caller's write.
  bool may_read_primary(std::size_t primary) const {
    const bool is_new_enough =
        !options_.token || cluster_.view.report(primary)->timeline >= options_.token->timeline;
    return !has_failed_[primary] && is_new_enough;
  }

  /// Returns the error for a read that no server can serve.
  std::unexpected<Error> no_server_error(const Result<std::size_t>& primary) {
    if (last_error_) return fail(*std::move(last_error_));
    const std::string problem =
        options_.token ? "no standby has this write yet" : "no standby is within max_lag";
    if (primary) return fail(Code::unavailable, problem + ", and the primary is unavailable");
    return fail(
        Error(Code::unavailable, fmt::format("{}, and {}", problem, primary.error().message()))
            .caused_by(primary.error()));
  }

  /// Runs the read. Returns nullopt if the standby has not replayed the caller's last write yet.
  Result<std::optional<Rows>> read_from(const Choice& choice) {
    const WaitLimit limit{.deadline = deadline_, .should_abort = [this, &choice] {
                            const std::scoped_lock lock(cluster_.mutex);
                            return cluster_.view.is_silent(choice.server, real_mono_now());
                          }};
    GODWIT_TRY(Server::Lease lease,
               cluster_.servers[choice.server]->lease(Connection::Use::read, limit));
    if (choice.is_standby && options_.token && !was_polled_past_token(choice.server, *lease)) {
      GODWIT_TRY(const Rows replayed, lease->run(kReplayed, limit));
      if (!has_replayed_token(choice.server, replayed)) return std::optional<Rows>();
    }
    GODWIT_TRY(Rows rows, lease->run(statement_, limit));
    return std::optional<Rows>(std::move(rows));
  }

  /// Returns true if the standby had replayed the caller's write in a poll made after `connection`
  /// was opened. Older polls do not count: a restart can move a standby's WAL position backwards.
  bool was_polled_past_token(std::size_t server, const Connection& connection) const {
    const std::scoped_lock lock(cluster_.mutex);
    const PollResult* report = cluster_.view.report(server);
    return report != nullptr && report->polled_at > connection.opened() &&
           cluster_.view.has(*options_.token, report->timeline, report->position);
  }

  /// Returns true if `replayed`, the standby's WAL position, is at or past the caller's last write.
  bool has_replayed_token(std::size_t server, const Rows& replayed) const {
    const std::scoped_lock lock(cluster_.mutex);
    const PollResult* report = cluster_.view.report(server);
    const std::uint32_t seen = report == nullptr ? 0 : report->timeline;
    return cluster_.view.has(*options_.token, number<std::uint32_t>(replayed, 1).value_or(seen),
                             number<std::uint64_t>(replayed, 0).value_or(0));
  }

  void pause() {
    std::unique_lock lock(cluster_.mutex);
    cluster_.changed.wait_for(lock, pause_);
    pause_ = std::min(pause_ * 2, kMaxPause);
  }

  Impl& cluster_;
  const Statement& statement_;
  const ReadOptions& options_;
  const MonoTime deadline_;
  const MonoTime standby_until_;
  std::vector<bool> has_failed_;
  std::optional<Error> last_error_;
  Duration pause_ = kFirstPause;
};

Result<Rows> Cluster::read(std::string_view sql, const Values& parameters,
                           const ReadOptions& options) {
  const Statement statement{.sql = sql, .parameters = &parameters};
  Result<Rows> rows = Reading(impl_->in_this_process(), statement, options).run();
  if (rows || rows.error().service_code() != "25006") return rows;
  return fail(std::move(rows).error().with_hint("use write() for statements that modify data"));
}

}  // namespace godwit::postgres
