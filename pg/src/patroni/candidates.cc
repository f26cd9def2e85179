#include "patroni/candidates.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/bytes.h"
#include "base/suggest.h"
#include "patroni/json.h"

namespace godwit::patroni {
namespace {

/// Timeout per member. A healthy member responds immediately.
constexpr Duration kResponseTimeout = std::chrono::seconds(2);

/// Returns the WAL position written by a leader or received by a standby.
std::optional<std::uint64_t> position_of(const MemberReport& report) {
  const auto wal = report.body.find("xlog");
  if (wal == report.body.end() || !wal->is_object()) return std::nullopt;
  const std::int64_t position =
      std::max(number_of(*wal, "location"), number_of(*wal, "received_location"));
  if (position <= 0) return std::nullopt;
  return static_cast<std::uint64_t>(position);
}

/// Returns the member's PostgreSQL timeline, or 0. The WAL position alone can mislead: a former
/// leader briefly reports a position on its old timeline before it is rewound.
std::int64_t timeline_of(const MemberReport& report) { return number_of(report.body, "timeline"); }

/// Returns why the cluster's settings exclude a standby from promotion, or "" if they do not.
std::string exclusion_of(const State& state, const Member& standby) {
  if (!standby.may_lead) return "has the tag nofailover";
  const bool is_excluded = state.synchronous != Synchronous::off &&
                           std::ranges::count(state.synchronous_standbys, standby.name) == 0;
  return is_excluded ? "not a synchronous standby" : "";
}

/// Returns why a standby may not be promoted, or "" if it may.
std::string obstacle_of(const State& state, const Member& standby, const Candidate& candidate,
                        const MemberReport& report) {
  if (report.state != "running" && report.state != "streaming") {
    return "PostgreSQL is " + report.state;
  }
  if (!candidate.lag) return "not streaming from the leader yet";
  if (std::string exclusion = exclusion_of(state, standby); !exclusion.empty()) return exclusion;
  return *candidate.lag > state.max_lag_on_failover ? "lag exceeds maximum_lag_on_failover" : "";
}

std::string describe_lags(const std::vector<Candidate>& candidates) {
  if (candidates.empty()) return "there is no standby";
  std::vector<std::string> lags;
  for (const Candidate& standby : candidates) {
    lags.push_back(fmt::format("{} lags by {}", standby.name,
                               standby.lag ? format_bytes(*standby.lag) : "an unknown amount"));
    if (!standby.obstacle.empty()) lags.back() += ": " + standby.obstacle;
  }
  return fmt::format("{}", fmt::join(lags, "; "));
}

}  // namespace

bool prefers_restart(const State& state) {
  const bool is_asynchronous = state.synchronous == Synchronous::off || state.is_commit_local;
  return is_asynchronous && state.primary_start_timeout != Duration::zero();
}

std::string why_no_early_failover(const State& state) {
  if (state.is_paused) return "Patroni is paused";
  if (prefers_restart(state)) {
    return "commits are asynchronous, and primary_start_timeout lets Patroni restart the leader";
  }
  const bool has_successor = std::ranges::any_of(state.members, [&](const Member& member) {
    return member.name != state.leader && exclusion_of(state, member).empty();
  });
  return has_successor ? "" : "Patroni may promote none of the standbys";
}

std::vector<Candidate> candidates_of(const State& state, const Reports& reports) {
  const auto leader = reports.find(state.leader);
  const auto written = leader == reports.end() ? std::nullopt : position_of(leader->second);
  std::vector<Candidate> candidates;
  for (const Member& member : state.members) {
    if (member.name == state.leader) continue;
    Candidate candidate{.name = member.name, .obstacle = "Patroni is unreachable"};
    const auto report = reports.find(member.name);
    if (report != reports.end()) {
      const auto received = position_of(report->second);
      const bool follows =
          leader != reports.end() && timeline_of(leader->second) == timeline_of(report->second);
      // The standby was queried later than the leader and may seem ahead, so clamp the lag at 0.
      if (written && received && follows) {
        candidate.lag = *written - std::min(*written, *received);
      }
      candidate.obstacle = obstacle_of(state, member, candidate, report->second);
    }
    candidates.push_back(std::move(candidate));
  }
  return candidates;
}

Task<std::vector<Candidate>> query_candidates(const Context& context, const MemberApi& api,
                                              const State& state) {
  std::vector<Member> members = state.members;
  std::ranges::partition(members,
                         [&](const Member& member) { return member.name == state.leader; });
  Reports reports;
  for (const Member& member : members) {
    const Context brief = context.with_timeout(kResponseTimeout);
    const Result<MemberReport> report = co_await api.fetch_report(brief, member);
    if (report) reports.emplace(member.name, *report);
  }
  co_return candidates_of(state, reports);
}

Result<void> check_candidates(const State& state, const std::vector<Candidate>& candidates,
                              const std::string& to) {
  if (state.leader.empty()) return fail(Code::precondition_failed, "the cluster has no leader");
  if (state.is_paused) {
    return fail(Error(Code::precondition_failed, "Patroni is paused: no standby would take over")
                    .with_hint("godwit-pg resume"));
  }
  if (!to.empty() && to == state.leader) {
    return fail(Code::precondition_failed, fmt::format("'{}' is already the leader", to));
  }
  if (!to.empty() && std::ranges::find(candidates, to, &Candidate::name) == candidates.end()) {
    std::vector<std::string> names;
    for (const Candidate& standby : candidates) names.push_back(standby.name);
    return fail(Error(Code::not_found, fmt::format("the cluster has no member '{}'", to))
                    .with_hint(suggest(to, names)));
  }
  const bool is_possible = std::ranges::any_of(candidates, [&](const Candidate& standby) {
    return standby.obstacle.empty() && (to.empty() || to == standby.name);
  });
  if (is_possible) return {};
  return fail(
      Error(Code::precondition_failed,
            fmt::format("{} take over from {}: {}",
                        to.empty() ? "no standby could" : fmt::format("'{}' could not", to),
                        state.leader, describe_lags(candidates)))
          .with_hint("Patroni needs about ten seconds after a start or a failover: try again"));
}

Task<void> check_election(const Context& context, etcd::Client& etcd) {
  auto lease = co_await etcd.grant(context, std::chrono::seconds(1));
  if (lease) co_return Result<void>();
  co_return fail(std::move(lease).error().with_context(
      "no standby can take over, because etcd grants no lease"));
}

}  // namespace godwit::patroni
