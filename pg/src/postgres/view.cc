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
constexpr Duration kKeepaliveRoundTrip = std::chrono::seconds(1);

std::string timeline_of(const PollResult& report) {
  return fmt::format(" (timeline {})", report.timeline);
}

/// Returns the lower of two upper bounds.
std::optional<Duration> least_of(std::optional<Duration> one, std::optional<Duration> other) {
  return one && other ? std::min(one, other) : std::max(one, other);
}

/// Returns true if the sender has not answered the standby's request for a keepalive.
bool is_overdue(const Stream& stream) {
  return stream.silence && stream.receiver_timeout > Duration::zero() &&
         *stream.silence > stream.receiver_timeout / 2 + kKeepaliveRoundTrip;
}

/// Returns the first of the view's `servers` that is a standby and streams a timeline after
/// `timeline`. Such a stream proves that a promoted server runs. A later timeline without a stream
/// may be the remnant of a stray promotion or of a restore, and proves nothing.
std::optional<std::size_t> find_later_stream(const View& view, std::size_t servers,
                                             std::uint32_t timeline, MonoTime now) {
  for (std::size_t i = 0; i < servers; ++i) {
    if (!view.is_usable(i, now)) continue;
    if (view.report(i)->stream && view.report(i)->timeline > timeline) return i;
  }
  return std::nullopt;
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
  // A restart can move a standby backwards.
  if (before && report.position < before->position) state.current_at.reset();
  const bool had_samples = !history_.is_empty();
  if (!report.is_standby) record_primary(report, before);
  // A server's first report, or the primary's first sample, changes what is known of all standbys.
  const bool concerns_all = !before || (!had_samples && !history_.is_empty());
  for (Server& each : servers_) {
    if (!each.report || !each.report->is_standby || each.report->cluster != cluster_) continue;
    if (!before) each.current_at.reset();
    if (concerns_all) each.is_lagging = false;
    if (concerns_all || &each == &state) record_standby(each, *each.report);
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
  history_.add(report.polled_at, report.position);
}

void View::record_standby(Server& server, const PollResult& report) {
  // The samples of an earlier timeline say nothing about the standby's own primary.
  const bool has_recent_sample = !history_.is_empty() && report.timeline <= timeline_ &&
                                 report.polled_at - history_.last_time() <=
                                     unreachable_after_ + kMaxQueriesPerPoll * primary_round_trip_;
  const bool is_abandoned = is_diverged(server) || is_on_abandoned_timeline(report);
  const std::optional<Duration> by_streams = lag_by_streams(server);
  server.is_caught_up =
      has_recent_sample && !is_abandoned && report.position >= history_.last_position();
  server.is_lag_estimated = false;
  if (is_abandoned) {
    server.lag.reset();
  } else if (server.is_caught_up) {
    server.lag = Duration::zero();
  } else if (!has_recent_sample) {
    server.lag = least_of(by_streams, proven_lag(report));
    server.is_lag_estimated = true;
  } else if (const auto until = history_.time_at(report.position)) {
    server.lag = std::max(report.polled_at - *until, Duration::zero());
  } else {
    server.lag = lag_by_commits(report);
    server.is_lag_estimated = true;
  }
  // A standby that is behind the oldest WAL sample lags by at least the age of that sample. Without
  // the primary, a standby of unknown lag may be arbitrarily old.
  const bool is_before_history = has_recent_sample && !is_abandoned;
  const Duration least_lag = server.lag.value_or(
      is_before_history ? report.polled_at - history_.first_time() : Duration::max());
  if (least_lag > max_lag_) {
    server.is_lagging = true;
  } else if (least_lag <= max_lag_ / 2) {
    server.is_lagging = false;
  }
}

/// Returns true if another server is on a later timeline, and the fork is unknown. The standby's
/// position and commits may then come from a former primary.
bool View::is_on_abandoned_timeline(const PollResult& report) const {
  if (ends_.contains(report.timeline)) return false;
  // Without pg_monitor, a streaming standby reports an outdated timeline for minutes. That is
  // tolerated only among standbys, where no position is compared with a primary's.
  if (report.stream && report.stream->sender.empty() && !has_seen_primary()) return false;
  return report.timeline < timeline_ || std::ranges::any_of(
                                            servers_,
                                            [&](const Server& other) {
                                              return other.report &&
                                                     other.report->cluster == cluster_ &&
                                                     other.report->timeline > report.timeline;
                                            });
}

std::vector<const View::Server*> View::upstreams_of(const Server& server) const {
  std::vector<const Server*> chain;
  const auto is_new_standby = [&](const Server& each) {
    return &each != &server && each.report && each.report->is_standby &&
           std::ranges::count(chain, &each) == 0;
  };
  const Server* last = &server;
  while (last->report->stream) {
    const std::string& sender = last->report->stream->sender;
    const auto next = std::ranges::find_if(servers_, [&](const Server& each) {
      return !sender.empty() &&
             (each.name == sender || (each.report && each.report->address == sender));
    });
    if (next != servers_.end() && is_new_standby(*next)) {
      last = chain.emplace_back(&*next);
      continue;
    }
    if (next != servers_.end()) break;
    // The sender is hidden, not listed, or listed under another name. Any standby that sends WAL
    // and has this standby's WAL may be the sender.
    for (const Server& each : servers_) {
      if (is_new_standby(each) && each.report->sends_wal &&
          each.report->position >= last->report->position) {
        chain.push_back(&each);
      }
    }
    break;
  }
  return chain;
}

std::optional<Duration> View::lag_by_streams(Server& server) const {
  const MonoTime now = server.report->polled_at;
  std::vector<const Server*> chain = upstreams_of(server);
  chain.push_back(&server);
  bool is_current = true;
  bool is_silence_known = true;
  MonoTime heard_at = now;
  for (const Server* link : chain) {
    const std::optional<Stream>& stream = link->report->stream;
    if (!stream || !stream->is_replayed || is_overdue(*stream) || !is_reachable(*link, now)) {
      is_current = false;
      break;
    }
    is_silence_known = is_silence_known && stream->silence;
    heard_at = std::min(heard_at, link->report->polled_at - stream->silence.value_or(Duration()));
  }
  // An idle link is silent between keepalives. That silence counts as lag only if a listed server
  // that may be the source of the WAL has failed.
  const bool has_source_failed = std::ranges::any_of(servers_, [&](const Server& each) {
    if (each.report) return !each.report->is_standby && !is_reachable(each, now);
    return each.error && std::ranges::any_of(chain, [&each](const Server* link) {
             return link->report->stream && link->report->stream->sender == each.name;
           });
  });
  if (is_current && (is_silence_known || !has_source_failed)) server.current_at = heard_at;
  if (is_current && !has_source_failed) return Duration::zero();
  if (!server.current_at) return std::nullopt;
  return std::max(now - *server.current_at, Duration::zero());
}

std::optional<Duration> View::proven_lag(const PollResult& report) const {
  const std::optional<MonoTime> until = history_.time_at(report.position);
  if (!until || report.timeline > timeline_) return lag_by_commits(report);
  return least_of(std::max(report.polled_at - *until, Duration::zero()), lag_by_commits(report));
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
  if (found && servers_[*found].report->timeline >= timeline_) {
    const std::optional<std::size_t> later =
        find_later_stream(*this, servers_.size(), timeline_, now);
    if (!later) return *found;
    const Server& standby = servers_[*later];
    // Writes wait, because without pg_monitor a failing attempt to stream briefly looks the same.
    return fail(
        Error(Code::unavailable, fmt::format("two servers are primary: {} and the upstream of {}{}",
                                             claims, standby.name, timeline_of(*standby.report)))
            .with_hint("writes are refused until one of the two is stopped"));
  }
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
  // Regions that were promoted independently share a timeline, and either may be the stale one.
  const auto leads = [&](const Server& each) {
    return claims_writes(each, now) && each.report->timeline == timeline_;
  };
  if (std::ranges::count_if(servers_, leads) > 1) return false;
  if (!max_lag) return !servers_[server].is_lagging;
  // A caller's limit is a guarantee. It makes no allowance for distance, and does not trust a
  // standby's own claim, because a standby notices a broken link only after `wal_receiver_timeout`.
  const Server& state = servers_[server];
  const std::optional<Duration> bound =
      state.is_lag_estimated ? proven_lag(*state.report) : aged_lag(state, now, unreachable_after_);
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
    if (state.report->last_commit) status.last_replayed_commit.emplace(*state.report->last_commit);
    status.is_streaming = is_streaming(state);
    if (status.is_streaming) status.upstream = state.report->stream->sender;
    status.is_fresh = is_fresh(server, std::nullopt, now);
    if (is_reachable(state, now)) status.slots = state.report->slots;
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
  } else {
    if (state.report->is_standby) status.why = standby_problem(state, status);
    if (status.why.empty()) status.health = Health::healthy;
  }
  return status;
}

bool View::is_streaming(const Server& server) const {
  const std::optional<Stream>& stream = server.report->stream;
  return stream && !(server.is_lagging && is_overdue(*stream));
}

std::string View::standby_problem(const Server& server, const ServerStatus& status) const {
  const std::optional<Stream>& stream = server.report->stream;
  if (!stream) return "not streaming: the standby's log shows why it cannot connect";
  if (!is_streaming(server)) {
    return fmt::format("not streaming: {} is silent; check that server and the network",
                       stream->sender);
  }
  if (!server.is_lagging) {
    const bool is_behind = !status.lag && status.lag_bytes.value_or(0) > 0;
    return is_behind ? "lagging, and has replayed no commit since startup" : "";
  }
  if (is_on_abandoned_timeline(*server.report)) {
    return fmt::format("follows timeline {}, which the cluster has left{}", server.report->timeline,
                       stream->sender.empty() ? ", or the role needs pg_monitor to see more" : "");
  }
  for (const Server* upstream : upstreams_of(server)) {
    if (!is_streaming(*upstream)) {
      return fmt::format("lags, because its upstream {} is not streaming", upstream->name);
    }
  }
  return status.lag ? "lags more than " + format_duration(max_lag_) : "lags by an unknown time";
}

Bytes View::missing(std::uint64_t position) const {
  const std::uint64_t last = history_.last_position();
  return last - std::min(last, position);
}

ServerStatus View::status_of(const Follower& follower, const Server& primary) const {
  ServerStatus status{.name = follower.name, .role = ServerRole::standby};
  status.health = follower.is_streaming ? Health::healthy : Health::unhealthy;
  if (!follower.is_streaming) status.why = "not streaming from " + primary.name;
  status.is_streaming = follower.is_streaming;
  if (follower.is_streaming) status.upstream = primary.name;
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
  const bool is_claimed =
      std::ranges::any_of(servers_, [&](const Server& each) { return claims_writes(each, now); });
  const bool is_superseded =
      is_claimed && find_later_stream(*this, servers_.size(), timeline_, now);
  if (!writer && (is_superseded || writer.error().code() == Code::precondition_failed)) {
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
