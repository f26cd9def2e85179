#include "postgres/view.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/duration.h"

namespace godwit::postgres {
namespace {

constexpr Duration kMinUnreachableTime = std::chrono::milliseconds(500);
constexpr int kMaxMissedPolls = 5;
constexpr int kMaxQueriesPerPoll = 4;

std::string timeline_of(const PollResult& report) {
  return fmt::format(" (timeline {})", report.timeline);
}

}  // namespace

View::View(std::vector<std::string> names, Duration max_lag, Duration check_interval)
    : max_lag_(max_lag),
      unreachable_after_(std::max(kMinUnreachableTime, kMaxMissedPolls * check_interval)) {
  for (std::string& name : names) servers_.push_back({.name = std::move(name)});
}

void View::on_poll_started(std::size_t server, MonoTime now) {
  if (!servers_[server].pending_since) servers_[server].pending_since = now;
}

void View::on_poll_succeeded(std::size_t server, const PollResult& report) {
  Server& state = servers_[server];
  state.pending_since.reset();
  state.error.reset();
  const std::optional<PollResult> before = std::exchange(state.report, report);
  if (cluster_ == 0) cluster_ = report.cluster;
  if (report.cluster != cluster_) return;
  if (report.is_standby) {
    record_standby(state, report);
  } else {
    record_primary(report, before);
  }
}

void View::on_poll_failed(std::size_t server, const Error& error, Reached reached) {
  Server& state = servers_[server];
  state.pending_since.reset();
  state.error = error;
  state.reached = reached;
}

void View::record_timeline_ends(const std::map<std::uint32_t, std::uint64_t>& ends) {
  for (const auto& [timeline, end] : ends) ends_[timeline] = end;
}

void View::record_primary(const PollResult& report, const std::optional<PollResult>& before) {
  if (report.timeline < timeline_) return;  // ignore a former primary
  if (report.timeline > timeline_) {
    const bool followed_the_last = before && before->is_standby && before->timeline == timeline_;
    if (report.promoted_at && followed_the_last) ends_.emplace(timeline_, *report.promoted_at);
    const auto end = ends_.find(timeline_);
    history_.cut(end == ends_.end() ? 0 : end->second);
    timeline_ = report.timeline;
  }
  clock_offset_ = report.clock - report.polled_at.time_since_epoch();
  primary_round_trip_ = report.round_trip;
  const bool is_first_sample = history_.is_empty();
  history_.add(report.polled_at, report.position);
  if (!is_first_sample) return;
  // Measure the standbys that responded before the primary.
  for (Server& server : servers_) {
    const bool is_standby = server.report && server.report->is_standby;
    if (is_standby && server.report->cluster == cluster_) record_standby(server, *server.report);
  }
}

void View::record_standby(Server& server, const PollResult& report) {
  server.is_caught_up = !history_.is_empty() && report.position >= history_.last_position();
  server.is_lag_estimated = false;
  if (is_diverged(server)) {
    server.lag.reset();
  } else if (server.is_caught_up) {
    server.lag = Duration::zero();
  } else if (!has_seen_primary() && report.has_replayed_stream) {
    server.lag = Duration::zero();
    server.is_lag_estimated = true;
  } else if (const auto until = history_.time_at(report.position)) {
    server.lag = std::max(report.polled_at - *until, Duration::zero());
  } else {
    server.lag = lag_by_commits(report);
    server.is_lag_estimated = true;
  }
  // A standby that is behind the oldest WAL sample lags by at least the age of that sample.
  const bool is_before_history = server.is_lag_estimated && !history_.is_empty();
  const Duration least_lag = server.lag.value_or(
      is_before_history ? report.polled_at - history_.first_time() : Duration::zero());
  if (least_lag > max_lag_) {
    server.is_lagging = true;
  } else if (least_lag <= max_lag_ / 2) {
    server.is_lagging = false;
  }
}

/// Returns an upper bound on the lag: the age of the last replayed commit.
std::optional<Duration> View::lag_by_commits(const PollResult& report) const {
  if (!report.last_commit) return std::nullopt;
  const Duration now =
      clock_offset_ ? report.polled_at.time_since_epoch() + *clock_offset_ : report.clock;
  return std::max(now - *report.last_commit, Duration::zero());
}

Duration View::max_poll_age(const Server& server) const {
  return unreachable_after_ + kMaxQueriesPerPoll * server.report->round_trip;
}

bool View::is_silent(const Server& server, MonoTime now) const {
  return server.report && server.pending_since &&
         now - *server.pending_since > max_poll_age(server);
}

bool View::is_silent(std::size_t server, MonoTime now) const {
  return is_silent(servers_[server], now);
}

bool View::is_reachable(const Server& server, MonoTime now) const {
  return server.report && !server.error && !is_silent(server, now) &&
         server.report->cluster == cluster_;
}

bool View::claims_writes(const Server& server, MonoTime now) const {
  return is_reachable(server, now) && !server.report->is_standby;
}

/// Returns true if the server continued an old timeline past the point where the cluster forked.
bool View::is_diverged(const Server& server) const {
  const auto end = ends_.find(server.report->timeline);
  return server.report->timeline < timeline_ && end != ends_.end() &&
         server.report->position > end->second;
}

Result<std::size_t> View::primary(MonoTime now) const {
  std::optional<std::size_t> found;
  std::string claims;
  for (std::size_t i = 0; i < servers_.size(); ++i) {
    const Server& server = servers_[i];
    if (!claims_writes(server, now)) continue;
    claims += (claims.empty() ? "" : " and ") + server.name + timeline_of(*server.report);
    // Equal start times mean one primary listed twice, or a cloned machine. Refuse all writes.
    if (found && server.report->started &&
        server.report->started == servers_[*found].report->started) {
      return fail(
          Error(Code::precondition_failed, "the primary seems to be listed twice: " + claims)
              .with_hint("list each server once"));
    }
    if (found) {
      return fail(Error(Code::precondition_failed, "two servers are primary: " + claims)
                      .with_hint("writes are refused until one of the two is stopped"));
    }
    found = i;
  }
  if (found && servers_[*found].report->timeline >= timeline_) return *found;
  std::vector<std::string> states;
  for (const Server& server : servers_) states.push_back(describe(server, now));
  return fail(Code::unavailable, fmt::format("there is no primary: {}", fmt::join(states, ", ")));
}

bool View::is_usable(std::size_t server, MonoTime now) const {
  const Server& state = servers_[server];
  return is_reachable(state, now) && state.report->is_standby && !is_diverged(state);
}

bool View::is_fresh(std::size_t server, std::optional<Duration> max_lag, MonoTime now) const {
  if (!is_usable(server, now)) return false;
  if (!max_lag) return !servers_[server].is_lagging;
  // A caller's limit is a guarantee. It makes no allowance for distance, and does not trust a
  // standby's own claim, because a standby notices a broken link only after `wal_receiver_timeout`.
  const Server& state = servers_[server];
  const std::optional<Duration> bound =
      has_seen_primary() ? aged_lag(state, now, unreachable_after_) : lag_by_commits(*state.report);
  return bound && *bound <= *max_lag;
}

std::optional<Duration> View::lag(std::size_t server, MonoTime now) const {
  const Server& state = servers_[server];
  if (!state.report) return std::nullopt;
  return aged_lag(state, now, max_poll_age(state) + kMaxQueriesPerPoll * primary_round_trip_);
}

std::optional<Duration> View::aged_lag(const Server& server, MonoTime now,
                                       Duration tolerance) const {
  if (!server.report->is_standby || !server.lag) return std::nullopt;
  MonoTime as_of = server.report->polled_at;
  if (server.is_caught_up) as_of = std::min(as_of, history_.last_time());
  const Duration age = now - as_of;
  return age > tolerance ? *server.lag + age : *server.lag;
}

Result<void> View::check(const Token& token) const {
  if (cluster_ != 0 && token.cluster != cluster_) {
    return fail(Code::invalid_argument,
                fmt::format("the token belongs to cluster {}, but this is cluster {}",
                            token.cluster, cluster_));
  }
  if (token.timeline >= timeline_) return {};
  const auto end = ends_.find(token.timeline);
  const std::string from = fmt::format("timeline {}", token.timeline);
  if (end == ends_.end()) {
    return fail(Error(Code::precondition_failed,
                      "cannot determine whether this write survived the failover from " + from)
                    .with_hint("read without the token to check"));
  }
  if (token.position <= end->second) return {};
  // The write may have survived anyway: the token's WAL position can be later than the commit.
  return fail(
      Error(Code::precondition_failed, fmt::format("lost: the failover from {} resumed before this "
                                                   "token, so the write may have been rolled back",
                                                   from))
          .with_hint("read without the token, and repeat the write if it is missing"));
}

bool View::has(const Token& token, std::uint32_t timeline, std::uint64_t position) const {
  if (position < token.position || timeline < token.timeline) return false;
  if (timeline == token.timeline) return true;
  const auto end = ends_.find(token.timeline);
  return end != ends_.end() && token.position <= end->second;
}

const PollResult* View::report(std::size_t server) const {
  return servers_[server].report ? &*servers_[server].report : nullptr;
}

bool View::are_all_polled() const {
  return std::ranges::all_of(servers_,
                             [](const Server& each) { return each.report || each.error; });
}

bool View::is_settled() const {
  return std::ranges::all_of(servers_, [](const Server& each) {
    return each.error || (each.report && !each.is_lag_estimated);
  });
}

Result<void> View::check_one_cluster() const {
  const Server* first = nullptr;
  for (const Server& server : servers_) {
    if (!server.report) continue;
    if (first == nullptr) first = &server;
    if (server.report->cluster == first->report->cluster) continue;
    return fail(
        Code::invalid_argument,
        fmt::format("the servers belong to different clusters: {} of {}, {} of {}", first->name,
                    first->report->cluster, server.name, server.report->cluster));
  }
  return {};
}

std::string View::describe(const Server& server, MonoTime now) const {
  if (server.error) return fmt::format("{}: {}", server.name, server.error->message());
  if (!is_reachable(server, now)) return server.name + " is unreachable";
  if (server.report->is_standby) return server.name + " is a standby";
  return fmt::format("{} is a former primary{}", server.name, timeline_of(*server.report));
}

ServerStatus View::status_of(std::size_t server, MonoTime now) const {
  const Server& state = servers_[server];
  ServerStatus status{.name = state.name};
  if (state.report) {
    status.role = state.report->is_standby ? ServerRole::standby : ServerRole::primary;
    status.cluster = state.report->cluster;
    status.timeline = state.report->timeline;
    status.position = state.report->position;
    status.lag = lag(server, now);
    status.has_local_commits = state.report->has_local_commits;
  }
  const bool is_comparable = status.role == ServerRole::standby && !history_.is_empty() &&
                             state.report->cluster == cluster_ && !is_diverged(state);
  if (is_comparable) status.lag_bytes = missing(status.position);
  status.health = Health::degraded;
  if (state.error) {
    status.why = state.error->message();
    if (state.reached == Reached::nobody) status.health = Health::unhealthy;
  } else if (is_silent(server, now)) {
    status.why = "no response for " + format_duration(now - *state.pending_since);
    status.health = Health::unhealthy;
  } else if (!state.report) {
    status.health = Health::unknown;
  } else if (state.report->cluster != cluster_) {
    status.why = fmt::format("belongs to another cluster, {}", state.report->cluster);
  } else if (is_diverged(state) ||
             (!state.report->is_standby && state.report->timeline < timeline_)) {
    status.why = fmt::format(
        "diverged on timeline {}, which the cluster has left: run pg_rewind or take a new base "
        "backup",
        state.report->timeline);
  } else if (state.report->is_standby && state.is_lagging) {
    status.why = "lags more than " + format_duration(max_lag_);
  } else if (!status.lag && status.lag_bytes.value_or(0) > 0) {
    status.why = "lagging, and has replayed no commit since startup";
  } else {
    status.health = Health::healthy;
  }
  return status;
}

Bytes View::missing(std::uint64_t position) const {
  const std::uint64_t last = history_.last_position();
  return last - std::min(last, position);
}

ServerStatus View::status_of(const Follower& follower, const Server& primary) const {
  ServerStatus status{.name = follower.name, .role = ServerRole::standby};
  status.health = follower.is_streaming ? Health::healthy : Health::unhealthy;
  if (!follower.is_streaming) status.why = "not streaming from " + primary.name;
  status.cluster = primary.report->cluster;
  status.timeline = primary.report->timeline;
  if (!follower.position) return status;
  status.position = *follower.position;
  status.lag_bytes = missing(*follower.position);
  if (const auto until = history_.time_at(*follower.position)) {
    status.lag = std::max(history_.last_time() - *until, Duration::zero());
  }
  return status;
}

ClusterStatus View::status(MonoTime now) const {
  ClusterStatus status{.cluster = cluster_};
  const Result<std::size_t> writer = primary(now);
  if (writer) status.primary = servers_[*writer].name;
  if (!writer && writer.error().code() == Code::precondition_failed) {
    status.alarms.push_back(writer.error().message());
  }
  for (std::size_t i = 0; i < servers_.size(); ++i) {
    status.servers.push_back(status_of(i, now));
    const Server& server = servers_[i];
    const bool has_left_cluster = server.report && !server.error &&
                                  (server.report->cluster != cluster_ || is_diverged(server));
    if (has_left_cluster)
      status.alarms.push_back(fmt::format("{}: {}", server.name, status.servers.back().why));
    if (!claims_writes(server, now)) continue;
    for (const Follower& each : server.report->followers) {
      status.servers.push_back(status_of(each, server));
    }
  }
  return status;
}

}  // namespace godwit::postgres
