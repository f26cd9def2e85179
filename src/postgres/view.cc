#include "postgres/view.h"

#include <algorithm>
#include <utility>

#include "base/duration.h"

namespace godwit::postgres {
namespace {

constexpr Duration kMinUnreachableTime = std::chrono::milliseconds(500);
constexpr int kMaxMissedPolls = 5;

std::string timeline_of(const PollResult& sight) {
  return " (timeline " + std::to_string(sight.timeline) + ")";
}

}  // namespace

View::View(std::vector<std::string> names, Duration max_lag, Duration check_interval)
    : max_lag_(max_lag), silence_(std::max(kMinUnreachableTime, kMaxMissedPolls * check_interval)) {
  for (std::string& name : names) servers_.push_back({.name = std::move(name)});
}

void View::asked(std::size_t server, MonoTime now) {
  Server& asked = servers_[server];
  if (!asked.asked) asked.asked = now;
}

void View::answered(std::size_t server, const PollResult& sight) {
  Server& one = servers_[server];
  one.asked.reset();
  one.error.reset();
  const std::optional<PollResult> before = std::exchange(one.sight, sight);
  if (cluster_ == 0) cluster_ = sight.cluster;
  if (sight.cluster != cluster_) return;
  if (sight.is_standby) {
    take_standby(one, sight);
  } else {
    take_primary(sight, before);
  }
}

void View::failed(std::size_t server, const Error& why, Reached reached) {
  Server& one = servers_[server];
  one.asked.reset();
  one.error = why;
  one.reached = reached;
}

void View::learn_ends(const std::map<std::uint32_t, std::uint64_t>& ends) {
  for (const auto& [timeline, end] : ends) ends_[timeline] = end;
}

void View::take_primary(const PollResult& sight, const std::optional<PollResult>& before) {
  if (sight.timeline < timeline_) return;  // ignore a former primary
  if (sight.timeline > timeline_) {
    const bool followed_the_last = before && before->is_standby && before->timeline == timeline_;
    if (sight.promoted_at && followed_the_last) ends_.emplace(timeline_, *sight.promoted_at);
    const auto end = ends_.find(timeline_);
    history_.cut(end == ends_.end() ? 0 : end->second);
    timeline_ = sight.timeline;
  }
  clock_offset_ = sight.clock - sight.asked.time_since_epoch();
  history_.add(sight.asked, sight.position);
}

void View::take_standby(Server& server, const PollResult& sight) {
  server.has_all = !history_.is_empty() && sight.position >= history_.last_position();
  server.is_guessed = false;
  if (is_diverged(server)) {
    server.lag.reset();
  } else if (server.has_all) {
    server.lag = Duration::zero();
  } else if (const auto until = history_.time_at(sight.position)) {
    server.lag = std::max(sight.asked - *until, Duration::zero());
  } else {
    server.lag = lag_by_commits(sight);
    server.is_guessed = true;
  }
  // If the lag is unknown, the standby is behind our first sample, whose age is a lower bound.
  const bool is_before_history = server.is_guessed && !history_.is_empty();
  const Duration least_lag = server.lag.value_or(
      is_before_history ? sight.asked - history_.first_time() : Duration::zero());
  if (least_lag > max_lag_) {
    server.is_behind = true;
  } else if (least_lag <= max_lag_ / 2) {
    server.is_behind = false;
  }
}

/// Returns an upper bound on the lag: the age of the last replayed commit.
std::optional<Duration> View::lag_by_commits(const PollResult& sight) const {
  if (!sight.last_commit) return std::nullopt;
  const Duration now =
      clock_offset_ ? sight.asked.time_since_epoch() + *clock_offset_ : sight.clock;
  return std::max(now - *sight.last_commit, Duration::zero());
}

bool View::is_silent(std::size_t server, MonoTime now) const {
  const Server& one = servers_[server];
  return one.asked && now - *one.asked > silence_;
}

bool View::is_heard(const Server& server, MonoTime now) const {
  const bool is_silent = server.asked && now - *server.asked > silence_;
  return server.sight && !server.error && !is_silent && server.sight->cluster == cluster_;
}

bool View::claims_writes(const Server& server, MonoTime now) const {
  return is_heard(server, now) && !server.sight->is_standby;
}

/// Returns true if the server continued an old timeline past the point where the cluster forked.
bool View::is_diverged(const Server& server) const {
  const auto end = ends_.find(server.sight->timeline);
  return server.sight->timeline < timeline_ && end != ends_.end() &&
         server.sight->position > end->second;
}

Result<std::size_t> View::primary(MonoTime now) const {
  std::optional<std::size_t> found;
  std::string all;
  std::string claims;
  for (std::size_t i = 0; i < servers_.size(); ++i) {
    const Server& server = servers_[i];
    all += (all.empty() ? "" : ", ") + describe(server, now);
    if (!claims_writes(server, now)) continue;
    claims += (claims.empty() ? "" : " and ") + server.name + timeline_of(*server.sight);
    // Probably one server under two names. A cloned machine looks the same, so refuse writes.
    if (found && server.sight->started &&
        server.sight->started == servers_[*found].sight->started) {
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
  if (found && servers_[*found].sight->timeline >= timeline_) return *found;
  return fail(Code::unavailable, "there is no primary: " + all);
}

bool View::is_usable(std::size_t server, MonoTime now) const {
  const Server& one = servers_[server];
  return is_heard(one, now) && one.sight->is_standby && !is_diverged(one);
}

bool View::is_fresh(std::size_t server, std::optional<Duration> max_lag, MonoTime now) const {
  if (!is_usable(server, now)) return false;
  if (!max_lag) return !servers_[server].is_behind;
  const std::optional<Duration> known = lag(server, now);
  return known && *known <= *max_lag;
}

std::optional<Duration> View::lag(std::size_t server, MonoTime now) const {
  const Server& one = servers_[server];
  if (!one.sight || !one.sight->is_standby || !one.lag) return std::nullopt;
  MonoTime as_of = one.sight->asked;
  if (one.has_all) as_of = std::min(as_of, history_.last_time());
  const Duration age = now - as_of;
  return age > silence_ ? *one.lag + age : *one.lag;
}

Result<void> View::check(const Token& token) const {
  if (cluster_ != 0 && token.cluster != cluster_) {
    return fail(Code::invalid_argument, "the token belongs to cluster " +
                                            std::to_string(token.cluster) +
                                            ", but this is cluster " + std::to_string(cluster_));
  }
  if (token.timeline >= timeline_) return {};
  const auto end = ends_.find(token.timeline);
  const std::string from = "timeline " + std::to_string(token.timeline);
  if (end == ends_.end()) {
    return fail(Error(Code::precondition_failed,
                      "cannot determine whether this write survived the failover from " + from)
                    .with_hint("read without the token to check"));
  }
  if (token.position <= end->second) return {};
  // The write may still have survived: a token can be later than its commit.
  return fail(Error(Code::precondition_failed,
                    "lost: the failover from " + from +
                        " resumed before this token, so the write may have been rolled back")
                  .with_hint("read without the token, and repeat the write if it is missing"));
}

bool View::has(const Token& token, std::uint32_t timeline, std::uint64_t position) const {
  if (position < token.position || timeline < token.timeline) return false;
  if (timeline == token.timeline) return true;
  const auto end = ends_.find(token.timeline);
  return end != ends_.end() && token.position <= end->second;
}

const PollResult* View::sight(std::size_t server) const {
  return servers_[server].sight ? &*servers_[server].sight : nullptr;
}

bool View::are_all_known() const {
  return std::ranges::all_of(servers_, [](const Server& each) { return each.sight || each.error; });
}

bool View::is_settled() const {
  return std::ranges::all_of(
      servers_, [](const Server& each) { return each.error || (each.sight && !each.is_guessed); });
}

Result<void> View::check_one_cluster() const {
  const Server* first = nullptr;
  for (const Server& server : servers_) {
    if (!server.sight) continue;
    if (first == nullptr) first = &server;
    if (server.sight->cluster == first->sight->cluster) continue;
    return fail(Code::invalid_argument, "the servers belong to different clusters: " + first->name +
                                            " of " + std::to_string(first->sight->cluster) + ", " +
                                            server.name + " of " +
                                            std::to_string(server.sight->cluster));
  }
  return {};
}

std::string View::describe(const Server& server, MonoTime now) const {
  if (server.error) return server.name + ": " + server.error->message();
  if (!is_heard(server, now)) return server.name + " is unreachable";
  if (server.sight->is_standby) return server.name + " is a standby";
  return server.name + " is a former primary" + timeline_of(*server.sight);
}

ServerStatus View::status_of(std::size_t server, MonoTime now) const {
  const Server& one = servers_[server];
  ServerStatus status{.name = one.name};
  if (one.sight) {
    status.role = one.sight->is_standby ? ServerRole::standby : ServerRole::primary;
    status.timeline = one.sight->timeline;
    status.position = one.sight->position;
    status.lag = lag(server, now);
  }
  const bool is_comparable = status.role == ServerRole::standby && !history_.is_empty() &&
                             one.sight->cluster == cluster_ && !is_diverged(one);
  if (is_comparable) status.lag_bytes = missing(status.position);
  status.health = Health::degraded;
  if (one.error) {
    status.why = one.error->message();
    if (one.reached == Reached::nobody) status.health = Health::unhealthy;
  } else if (is_silent(server, now)) {
    status.why = "no response for " + format_duration(now - *one.asked);
    status.health = Health::unhealthy;
  } else if (!one.sight) {
    status.health = Health::unknown;
  } else if (one.sight->cluster != cluster_) {
    status.why = "belongs to another cluster, " + std::to_string(one.sight->cluster);
  } else if (is_diverged(one) || (!one.sight->is_standby && one.sight->timeline < timeline_)) {
    status.why = "diverged on timeline " + std::to_string(one.sight->timeline) +
                 ", which the cluster has left: run pg_rewind or take a new base backup";
  } else if (one.sight->is_standby && one.is_behind) {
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
  status.timeline = primary.sight->timeline;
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
    const bool is_apart =
        server.sight && !server.error && (server.sight->cluster != cluster_ || is_diverged(server));
    if (is_apart) status.alarms.push_back(server.name + ": " + status.servers.back().why);
    if (!claims_writes(server, now)) continue;
    for (const Follower& each : server.sight->followers) {
      status.servers.push_back(status_of(each, server));
    }
  }
  return status;
}

}  // namespace godwit::postgres
