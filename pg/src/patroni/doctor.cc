#include "patroni/doctor.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/bytes.h"
#include "base/duration.h"
#include "patroni/candidates.h"
#include "patroni/drills.h"
#include "patroni/setup.h"

namespace godwit::patroni {
namespace {

using nlohmann::json;
using postgres::Finding;
using Findings = std::vector<Finding>;

/// Warn if the last drill is older than this.
constexpr auto kDrillAge = std::chrono::days(31);

/// A setting that `godwit-pg setup` recommends, and the consequence of not having it.
struct Recommendation {
  const char* path;  ///< JSON pointer into the dynamic configuration
  Severity severity;
  const char* why;
};
constexpr Recommendation kRecommendations[] = {
    {"/failsafe_mode", Severity::warning,
     "while etcd is unreachable, the leader steps down and no server accepts writes"},
    {"/primary_start_timeout", Severity::advice,
     "Patroni may spend minutes restarting a crashed leader before it fails over"},
    {"/postgresql/use_pg_rewind", Severity::warning,
     "a former leader that has diverged needs a full copy"},
    {"/postgresql/parameters/wal_retrieve_retry_interval", Severity::advice,
     "standbys try to connect to the new leader only every 5s, which delays commits"}};

/// Returns Patroni's default for a setting.
json default_of(const std::string& path) {
  if (path.ends_with("_timeout")) return 300;
  return path.ends_with("_interval") ? json("5s") : json(false);
}

/// Converts a JSON pointer to the notation of `patronictl edit-config --set`.
std::string dotted(std::string path) {
  std::ranges::replace(path, '/', '.');
  return path.substr(1);
}

void check_settings(const State& state, const json& settings, Findings& findings) {
  const nlohmann::ordered_json good = dynamic_settings({});
  for (const Recommendation& recommendation : kRecommendations) {
    const std::string path = recommendation.path;
    // Shorter timeouts cause more failovers, which lose commits if replication is asynchronous.
    if (path.ends_with("_timeout") && state.synchronous == Synchronous::off) continue;
    const json::json_pointer pointer(path);
    const json now = settings.contains(pointer) ? settings[pointer] : default_of(path);
    const json wanted = good[nlohmann::ordered_json::json_pointer(path)];
    const std::string name = dotted(path);
    const std::string value = wanted.is_string() ? wanted.get<std::string>() : wanted.dump();
    add_check(findings, now != wanted,
              {.id = "setting",
               .severity = recommendation.severity,
               .what = fmt::format("{} is {}, not {}", name, now.dump(), wanted.dump()),
               .why = recommendation.why,
               .todo = fmt::format("patronictl edit-config --set {}={}", name, value)});
  }
}

void check_leader(const State& state, Findings& findings) {
  add_check(findings, state.leader.empty(),
            {.id = "leader",
             .severity = Severity::problem,
             .what = "the cluster has no leader",
             .why = "no server accepts writes",
             .todo = "see Patroni's log on each server"});
  add_check(findings, state.is_paused,
            {.id = "pause",
             .severity = Severity::warning,
             .what = "Patroni is paused",
             .why = "if the leader fails, no standby takes over",
             .todo = "godwit-pg resume, when the work is done"});
}

void check_loss(const State& state, Findings& findings) {
  const std::string loss = possible_loss(state);
  const bool is_asynchronous = state.synchronous == Synchronous::off;
  add_check(
      findings, !loss.empty(),
      {.id = "loss",
       .severity = Severity::warning,
       .what = "a failover may lose " + loss,
       .why = is_asynchronous ? "replication is asynchronous: commits are acknowledged before a "
                                "standby has them"
                              : "there is currently no synchronous standby, so commits do not wait",
       .todo = is_asynchronous ? "patronictl edit-config --set synchronous_mode=true; with Patroni "
                                 "4: quorum"
                               : "restore the standbys: godwit-pg status"});
}

void check_restart(const State& state, Findings& findings) {
  add_check(findings, prefers_restart(state),
            {.id = "restart",
             .severity = Severity::advice,
             .what = "godwit-pg leaves a dead leader to Patroni, and runs no fence_command",
             .why = "commits are asynchronous, so an early failover could lose commits that a "
                    "restart keeps",
             .todo = "make commits synchronous, or accept the loss with primary_start_timeout: 0"});
}

void check_drill(const json& settings, WallTime now, Findings& findings) {
  const std::vector<Drill> drills = drills_of(settings);
  const bool is_old = drills.empty() || now - drills.back().when > kDrillAge;
  add_check(findings, is_old,
            {.id = "drill",
             .severity = Severity::warning,
             .what = drills.empty() ? "no failover drill has been run yet"
                                    : fmt::format("the last failover drill was {} ago",
                                                  format_duration(now - drills.back().when)),
             .why = "an untested failover may fail when it is needed",
             .todo = "godwit-pg drill, at a quiet hour"});
}

}  // namespace

std::string possible_loss(const State& state) {
  if (state.is_standby_cluster()) return "";  // none of its members acknowledges commits
  if (state.synchronous == Synchronous::off) {
    return fmt::format("up to {}, plus the writes of the last {}",
                       format_bytes(state.max_lag_on_failover), format_duration(state.loop_wait));
  }
  return state.synchronous_standbys.empty() ? "all commits since the last standby disconnected"
                                            : "";
}

Finding judge_etcd_member(const etcd::MemberMonitor::Member& member) {
  if (member.error.empty()) return {.id = "etcd_member", .about = member.endpoint};
  return {.id = "etcd_member",
          .severity = Severity::problem,
          .about = member.endpoint,
          .what = "the etcd member is failing: " + member.error,
          .why = "no standby can take over while etcd is full or has lost most of its members",
          .todo =
              "start the member; if `etcdctl alarm list` shows NOSPACE, compact and defragment "
              "etcd, then disarm the alarm"};
}

std::vector<Finding> judge(const State& state, WallTime now) {
  const json settings = settings_of(state);
  Findings findings;
  check_leader(state, findings);
  check_loss(state, findings);
  check_settings(state, settings, findings);
  if (!state.is_standby_cluster()) {
    check_restart(state, findings);
    check_drill(settings, now, findings);
  }
  std::ranges::stable_sort(findings, std::ranges::greater(), &Finding::severity);
  return findings;
}

}  // namespace godwit::patroni
