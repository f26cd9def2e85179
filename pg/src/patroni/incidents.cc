#include "patroni/incidents.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <ranges>

#include "base/bytes.h"
#include "base/duration.h"
#include "base/timestamp.h"
#include "patroni/doctor.h"
#include "patroni/drills.h"

namespace godwit::patroni {
namespace {

constexpr Duration kRecentIncident = std::chrono::days(1);
constexpr std::string_view kTimeFormat = "%Y-%m-%d %H:%M:%SZ";
constexpr std::string_view kRegionsGuide = "the guide 'PostgreSQL in two regions'";

/// Writes the texts of one record.
class IncidentWriter {
 public:
  IncidentWriter(const JournalEntry& entry, const State& state, const std::vector<Drill>& drills,
                 const std::string& cluster)
      : entry_(entry),
        state_(state),
        cluster_(cluster),
        from_(entry.from.empty() ? "the former primary" : entry.from),
        to_(entry.to.empty() ? "another member" : entry.to) {
    const auto drill = std::ranges::find(drills, entry.timeline, &Drill::timeline);
    if (entry.timeline != 0 && drill != drills.end()) drill_ = *drill;
  }

  Incident write(WallTime now) const {
    const bool is_open = entry_.ending == Ending::open;
    return {.id = entry_.id,
            .kind = entry_.kind,
            .state = is_open ? IncidentState::open : IncidentState::closed,
            .began = entry_.began,
            .ended = entry_.ended,
            .summary = summary(),
            .when = when(now),
            .cause = cause(),
            .recovery_point = entry_.recovery_point,
            .lost = lost(),
            .is_lossless = is_lossless(),
            .risk = is_open ? present_risk() : risk_after_end(),
            .next_step = is_open ? next_step() : step_after_end(),
            .missing = is_open ? entry_.missing : std::vector<ServerAddress>()};
  }

 private:
  std::string summary() const {
    switch (entry_.kind) {
      case IncidentKind::outage: return fmt::format("the cluster lost its primary, {}", from_);
      case IncidentKind::failover:
      case IncidentKind::switchover:
        return entry_.from.empty() ? fmt::format("the primary moved to {}", to_)
                                   : fmt::format("the primary moved from {} to {}", from_, to_);
      case IncidentKind::restart: return fmt::format("the primary, {}, was interrupted", from_);
      case IncidentKind::standby_lost: return fmt::format("the cluster lost the standby {}", from_);
      case IncidentKind::upstream_lost: return "the stream from the other region stopped";
      case IncidentKind::promotion:
        return fmt::format("the standby cluster was promoted, with {} as its primary", to_);
      case IncidentKind::demotion: return "the cluster became a standby cluster";
    }
    return "";
  }

  std::string when(WallTime now) const {
    const auto since_start = [this](WallTime end) {
      return format_duration(std::max(std::chrono::ceil<std::chrono::seconds>(end - entry_.began),
                                      std::chrono::seconds(1)));
    };
    const bool has_lasted = entry_.ended > entry_.began;
    return fmt::format("{}, {} ago{}", format_time(kTimeFormat, entry_.began), since_start(now),
                       has_lasted ? "; over after " + since_start(*entry_.ended) : "");
  }

  std::string failure() const {
    switch (entry_.cause) {
      case Cause::unobserved:
        return "Unknown, because no godwit-pg daemon was watching. Patroni's log has the cause.";
      case Cause::lease_ended:
        return fmt::format("The etcd lease of {} ended: its machine, Patroni or network failed.",
                           from_);
      case Cause::stopped:
        return fmt::format("PostgreSQL stopped on {}, while Patroni kept running.", from_);
      case Cause::proven_dead:
        return fmt::format("PostgreSQL died on {}, and godwit-pg revoked its etcd lease.", from_);
    }
    return "";
  }

  std::string cause() const {
    if (drill_) {
      return fmt::format("A drill crashed PostgreSQL on {}. Commits resumed after {}.", from_,
                         format_duration(drill_->outage));
    }
    if (!entry_.recovery_target.empty()) {
      return fmt::format("A restore stopped at its target: {}.", entry_.recovery_target);
    }
    switch (entry_.kind) {
      case IncidentKind::switchover: return "An operator requested a switchover.";
      case IncidentKind::upstream_lost:
        return "The other region is down or unreachable, or refuses replication.";
      case IncidentKind::promotion: return "An operator removed Patroni's setting standby_cluster.";
      case IncidentKind::demotion: return "An operator added Patroni's setting standby_cluster.";
      default:
        return failure() +
               (entry_.request == Request::none ? "" : " An operator requested a failover.");
    }
  }

  bool is_lossless() const {
    if (drill_ && drill_->lost > 0) return false;
    return entry_.proof != Proof::none || entry_.kind == IncidentKind::standby_lost ||
           entry_.kind == IncidentKind::upstream_lost;
  }

  std::string recovery_point() const {
    const std::string position =
        fmt::format("WAL position {:X}/{:X}", entry_.fork >> 32, entry_.fork & 0xFFFFFFFF);
    if (!entry_.recovery_point) return "the recovery point, " + position;
    return fmt::format("the recovery point {} ({})",
                       format_time(kTimeFormat, *entry_.recovery_point), position);
  }

  std::string lost() const {
    if (drill_ && drill_->lost > 0) {
      return fmt::format("At least {} of the drill's commits, after {}.", drill_->lost,
                         recovery_point());
    }
    switch (entry_.proof) {
      case Proof::synchronous:
        return fmt::format("Nothing. {} was a synchronous standby with every acknowledged commit.",
                           to_);
      case Proof::switchover:
        return fmt::format("Nothing. {} shut down cleanly, and {} received its WAL.", from_, to_);
      case Proof::same_server:
        return fmt::format("Nothing that had reached the disk. {} resumed from its own WAL.", to_);
      case Proof::none: break;
    }
    if (is_lossless()) return "Nothing. The primary did not change.";
    if (entry_.kind == IncidentKind::outage) return "Unknown until a member takes over.";
    if (entry_.kind == IncidentKind::demotion) {
      return "Up to all commits after the other region's recovery point. That region has the "
             "record.";
    }
    if (entry_.timeline == 0) return "Unknown. No godwit-pg daemon saw how the primary resumed.";
    if (entry_.last_position > entry_.fork) {
      return fmt::format("At least {} of WAL that {} wrote after {}.",
                         format_bytes(entry_.last_position - entry_.fork), from_, recovery_point());
    }
    return fmt::format("Up to all commits that {} acknowledged after {}. The amount is unknown.",
                       from_, recovery_point());
  }

  std::string missing_names() const {
    return fmt::to_string(
        fmt::join(entry_.missing | std::views::transform(&ServerAddress::name), " and "));
  }

  std::string present_risk() const {
    switch (entry_.kind) {
      case IncidentKind::outage: return "Writes fail until a member takes over.";
      case IncidentKind::upstream_lost:
        return "This region's data grows stale, and a promotion loses all newer commits.";
      case IncidentKind::promotion:
        return "If the other region's primary runs, both regions accept writes and diverge.";
      case IncidentKind::demotion: return "This region has no current copy until it streams.";
      default: break;
    }
    const auto copies = std::ranges::count_if(state_.members, [this](const Member& member) {
      return std::ranges::count(entry_.missing, member.name, &ServerAddress::name) == 0;
    });
    if (copies <= 1) return fmt::format("Without {}, no standby can take over.", missing_names());
    const std::string loss = possible_loss(state_);
    return fmt::format("Without {}, {} copies remain.{}", missing_names(), copies,
                       loss.empty() ? "" : fmt::format(" A failover may lose {}.", loss));
  }

  std::string next_step() const {
    const std::string close = fmt::format("`godwit-pg close-incident {}`", cluster_);
    switch (entry_.kind) {
      case IncidentKind::outage:
        return "Wait 30 seconds. Then `patronictl list` and Patroni's log show why no standby is "
               "promoted.";
      case IncidentKind::upstream_lost:
        return fmt::format("Restore the other region or the link, or promote this region: see {}.",
                           kRegionsGuide);
      case IncidentKind::promotion:
        return fmt::format("Make the other region a standby cluster (see {}), then run {}.",
                           kRegionsGuide, close);
      case IncidentKind::demotion:
        return "Wait until every member streams. Patroni's log shows the progress of pg_rewind.";
      default: break;
    }
    const bool may_hold_commits =
        !is_lossless() && std::ranges::count(entry_.missing, from_, &ServerAddress::name) > 0;
    const std::string rescue = fmt::format(
        "To rescue lost commits, copy the data directory of {} before Patroni rewinds it. ", from_);
    return fmt::format("{}Start Patroni on {} unless it runs. For a member that is gone, run {}.",
                       may_hold_commits ? rescue : "", missing_names(), close);
  }

  std::string risk_after_end() const {
    switch (entry_.ending) {
      case Ending::superseded: return fmt::format("See incident {}.", entry_.id + 1);
      case Ending::by_operator: return "Accepted by an operator, who closed the incident.";
      default: return "None remains from this incident.";
    }
  }

  std::string step_after_end() const {
    return is_lossless() ? ""
                         : "Check your applications for lost commits, and repeat those commits.";
  }

  const JournalEntry& entry_;
  const State& state_;
  const std::string& cluster_;
  const std::string from_;
  const std::string to_;
  std::optional<Drill> drill_;
};

}  // namespace

std::vector<Incident> incidents_of(const Journal& journal, const State& state,
                                   const std::string& cluster, WallTime now) {
  const std::vector<Drill> drills = drills_of(settings_of(state));
  std::vector<Incident> incidents;
  for (const JournalEntry& entry : journal.entries) {
    incidents.push_back(IncidentWriter(entry, state, drills, cluster).write(now));
  }
  for (Incident& each : std::views::reverse(incidents)) {
    if (!each.ended) continue;
    if (now - *each.ended > kRecentIncident) break;
    if (&each == &incidents.back() || !each.is_lossless) each.state = IncidentState::recent;
    if (!each.is_lossless) break;
  }
  return incidents;
}

}  // namespace godwit::patroni
