#include "daemon/attention.h"

#include <algorithm>
#include <iterator>
#include <optional>

#include "base/duration.h"

namespace godwit::daemon {
namespace {

std::string counted(std::uint64_t count, const char* one, const char* many) {
  return std::to_string(count) + " " + (count == 1 ? one : many);
}

std::string waiting(const TargetStatus& target) {
  if (!target.is_known) return "the number of pending writes is unknown";
  return counted(target.tasks, "write pending", "writes pending");
}

/// Lists the unreachable stores of other nodes, whose recent writes are unknown: "nyc3, fra1".
std::string unreachable_replicas(const GroupStatus& status) {
  std::string names;
  for (const TargetStatus& each : status.targets) {
    const bool is_silent = each.is_remote && each.health == Health::unhealthy;
    if (is_silent) names += (names.empty() ? "" : ", ") + each.name;
  }
  return names;
}

/// Returns a target's worst problem that does not depend on alert thresholds.
std::optional<Attention> target_problem(const TargetStatus& target) {
  const auto found = [&target](const char* kind, std::string message) {
    return Attention{.kind = kind, .target = target.name, .message = std::move(message)};
  };
  if (target.state == State::failed) return found("failed", "failed: " + target.why_failed);
  if (target.state == State::paused) {
    return found("paused", "paused by an operator; " + waiting(target));
  }
  if (target.health == Health::unhealthy) {
    const std::string what =
        target.last_error.empty() ? "is unreachable" : "fails: " + target.last_error;
    return found("away", what + "; " + waiting(target));
  }
  if (target.is_full) return found("full", "is out of space; " + waiting(target));
  if (target.dead_letters > 0) {
    return found("dead_letters",
                 "has " + counted(target.dead_letters, "dead letter", "dead letters"));
  }
  return std::nullopt;
}

std::string age_of(const LastComparison& comparison, WallTime now) {
  return format_duration(std::max<Duration>(now - comparison.when, Duration::zero())) + " ago";
}

/// Reports unrepaired differences from the last comparison.
std::optional<Attention> difference_of(const TargetStatus& target, const GroupStatus& status) {
  if (!target.last_comparison || target.last_comparison->found_nothing()) return std::nullopt;
  const LastComparison& last = *target.last_comparison;
  const std::string found =
      " (found by " + std::string(to_string(last.by)) + " " + age_of(last, status.at) + ")";
  if (last.differ > 0) {
    return Attention{
        .kind = "differs",
        .target = target.name,
        .message =
            std::string(status.primary.empty() ? "differs in " : "differs from the primary in ") +
            counted(last.differ, "object", "objects") + found};
  }
  return Attention{.kind = "extra",
                   .target = target.name,
                   .message = "has " + counted(last.extra, "object", "objects") +
                              " that others put there and that are unknown to the group" + found};
}

std::optional<Attention> alert_of(const TargetStatus& target, const ReplicationConfig& config) {
  const Duration most = config.alerts.lag.value_or(config.max_replication_lag);
  if (!target.is_known) return std::nullopt;
  if (target.lag > most) {
    Attention lags{
        .kind = "lag",
        .target = target.name,
        .message = "lags " + format_duration(target.lag) + ", more than " + format_duration(most)};
    if (!target.last_error.empty()) {
      lags.message += ": " + target.last_error;
      lags.todo = "fix this error; replication then resumes automatically";
    }
    // More workers would not help. See `ReplicationConfig::late_write_window`.
    if (target.state == State::syncing || target.in_doubt > 0) {
      lags.todo =
          "wait a minute or two for a running comparison or for late writes; then run godwit "
          "queue " +
          config.name;
    }
    return lags;
  }
  if (target.tasks > config.alerts.queue) {
    return Attention{
        .kind = "queue",
        .target = target.name,
        .message = waiting(target) + ", more than " + std::to_string(config.alerts.queue)};
  }
  return std::nullopt;
}

/// Reports a recent error on a target that still works.
std::optional<Attention> warning_of(const TargetStatus& target) {
  if (target.health == Health::degraded) {
    return Attention{.kind = "warning",
                     .target = target.name,
                     .message = "failed its last health check: " + target.last_error,
                     .todo = "no action yet: the health check is repeated within seconds"};
  }
  if (target.health != Health::healthy || target.last_error.empty()) return std::nullopt;
  return Attention{.kind = "warning", .target = target.name, .message = target.last_error};
}

/// Reports that too few stores are available for the write or read quorum.
std::optional<Attention> quorum_of(const GroupStatus& status) {
  const auto is_there = [](const TargetStatus& store) {
    return store.state != State::paused && store.health != Health::unhealthy;
  };
  const auto there = static_cast<std::size_t>(std::ranges::count_if(status.targets, is_there));
  if (there >= std::max(status.write_quorum, status.read_quorum)) return std::nullopt;
  return Attention{.kind = "no_quorum",
                   .message = std::to_string(there) + " of " +
                              counted(status.targets.size(), "store", "stores") +
                              " available: a write needs " + std::to_string(status.write_quorum) +
                              ", a read " + std::to_string(status.read_quorum)};
}

/// Returns the problems that concern the group or its primary.
std::vector<Attention> group_problems(const GroupStatus& status,
                                      const std::string& last_scan_error) {
  std::vector<Attention> all;
  if (status.primary_health == Health::unhealthy) {
    const std::string why =
        status.primary_error.empty() ? " is unreachable" : " fails: " + status.primary_error;
    all.push_back({.kind = "primary_away", .message = "primary " + status.primary + why});
  } else if (status.refusal) {
    const Refusal& refusal = *status.refusal;
    const Duration age = std::max<Duration>(status.at - refusal.since, Duration::zero());
    const std::string who =
        refusal.store.empty() ? "the daemon's data_dir" : "primary " + refusal.store;
    all.push_back(
        {.kind = "writes_refused",
         .message = who + " has refused writes for " + format_duration(age) + ": " + refusal.why});
  }
  if (status.failover_is_paused) {
    all.push_back({.kind = "failover_paused",
                   .message = "failovers are paused: no store takes over if the primary is lost"});
  }
  if (!status.etcd_error.empty()) {
    all.push_back(
        {.kind = "etcd",
         .message = "automatic failover is unavailable because etcd fails: " + status.etcd_error});
  }
  if (auto missed = quorum_of(status)) all.push_back(*std::move(missed));
  if (status.targets.empty()) {
    all.push_back({.kind = "one_copy", .message = status.primary + " has the only copy"});
  }
  if (!last_scan_error.empty()) {
    all.push_back(
        {.kind = "scan", .message = "some external changes may be undetected: " + last_scan_error});
  }
  return all;
}

/// Reports pending conflicts and held deletions. Dead letters are reported per target.
std::vector<Attention> review_of(const GroupStatus& status, const ReplicationConfig& config) {
  std::vector<Attention> all;
  const std::string group = " --group " + config.name;
  if (status.conflicts > 0) {
    all.push_back({.kind = "conflicts",
                   .message = counted(status.conflicts, "conflict needs", "conflicts need") +
                              " manual review; until then reads return the newer version",
                   .todo = "godwit review --kind conflict" + group});
  }
  if (status.removals_held > 0) {
    all.push_back({.kind = "removals_held",
                   .message = counted(status.removals_held, "removal is", "removals are") +
                              " on hold: external clients removed more than " +
                              counted(config.detection.most_removals, "object", "objects") +
                              " in an hour",
                   .todo = "godwit review --kind removal" + group +
                           "; then `review drop` if the removals were intended, otherwise "
                           "`review restore`"});
  }
  return all;
}

/// Explains why automatic failover is on hold, and for how long.
std::string describe_failover_hold(const FailoverHold& hold, WallTime now) {
  std::string text = "automatic failover is blocked";
  if (hold.until)
    text += " for " + format_duration(std::max<Duration>(*hold.until - now, {})) + " more";
  return text + ": " + hold.why + "; to fail over now: ";
}

std::string todo_of_group(const std::string& kind, const GroupStatus& status,
                          const ReplicationConfig& config) {
  const std::string group = " --group " + config.name;
  const bool has_not_begun = status.epoch == 0 && !status.etcd_error.empty();
  if (has_not_begun && (kind == "primary_away" || kind == "etcd")) {
    return "start etcd: a new group accepts no requests until etcd responds";
  }
  if (kind == "primary_away") {
    std::string failover = "godwit failover" + group;
    if (!config.failover.automatic) return failover;
    if (status.failover_hold)
      return describe_failover_hold(*status.failover_hold, status.at) + failover;
    if (!status.etcd_error.empty()) return "make the primary or etcd reachable again";
    return "automatic failover should follow within seconds; otherwise run: " + failover;
  }
  if (kind == "writes_refused") {
    std::string remedy = "free disk space or grant godwit write access; godwit drill " +
                         config.name + " tests the fix";
    if (status.refusal->store.empty()) return remedy;
    return remedy + "; until then another store can take the writes: godwit switchover" + group;
  }
  if (kind == "failover_paused") return "godwit failover --resume" + group;
  if (kind == "etcd")
    return "restore access to etcd; until then writes continue while all daemons are reachable";
  if (kind == "no_quorum") return "make the stores listed below available again";
  if (kind == "one_copy") return "godwit targets add STORE" + group;
  return "give the daemon read access to the location in the message";
}

/// Returns the default remedy for a target's problem.
std::string todo_of(const Attention& attention, const std::string& group) {
  const std::string& kind = attention.kind;
  const std::string where = " " + attention.target + " --group " + group;
  if (kind == "dead_letters") return "godwit review --kind dead_letter --store" + where;
  if (kind == "differs") return "godwit jobs repair" + where;
  if (kind == "extra") {
    return "to keep these objects, write them through godwit; to move them to the conflict "
           "archive: "
           "godwit jobs repair" +
           where + " --delete";
  }
  if (kind == "paused") return "godwit targets resume" + where;
  if (kind == "warning")
    return "wait for the comparison or initial sync to finish; otherwise fix the reported error";
  if (kind == "full") return "free space on the store; removals are still replicated";
  if (kind == "failed") {
    return "fix the reported error, or replace the store: godwit targets remove" + where +
           " --yes, then godwit targets add" + where;
  }
  if (kind == "lag" || kind == "queue") {
    return "godwit queue " + group + "; raise `workers`, or use a nearer or faster store";
  }
  return "check that the store is running and reachable and that its URL is correct; see the log";
}

/// Returns the remedy for a target that another daemon serves.
std::string todo_elsewhere(const Attention& attention) {
  if (attention.kind == "away") {
    return "check that the daemon of " + attention.target +
           " is running and reachable; see its log";
  }
  return "on the daemon of " + attention.target + ": " + attention.todo;
}

}  // namespace

std::vector<Attention> attention_of(const GroupStatus& status, const ReplicationConfig& config,
                                    const std::string& last_scan_error) {
  std::vector<Attention> all = group_problems(status, last_scan_error);
  for (Attention& each : all) each.todo = todo_of_group(each.kind, status, config);
  std::ranges::move(review_of(status, config), std::back_inserter(all));
  for (const TargetStatus& target : status.targets) {
    auto found = target_problem(target);
    if (!found) found = difference_of(target, status);
    if (!found) found = alert_of(target, config);
    if (!found) found = warning_of(target);
    if (!found) continue;
    if (found->todo.empty()) found->todo = todo_of(*found, config.name);
    if (target.is_remote) found->todo = todo_elsewhere(*found);
    all.push_back(*std::move(found));
  }
  return all;
}

bool has_store(const GroupStatus& status) {
  const bool has_primary = !status.primary.empty() && status.primary_health != Health::unhealthy;
  return has_primary || std::ranges::any_of(status.targets, [](const TargetStatus& each) {
           return !each.is_remote &&
                  (each.health == Health::healthy || each.health == Health::degraded);
         });
}

std::string role_of(const GroupStatus& status, const std::string& store) {
  if (store.empty()) return "";
  if (store == status.primary) {
    return status.primary_health == Health::unhealthy ? "away" : "primary";
  }
  const auto found = std::ranges::find(status.targets, store, &TargetStatus::name);
  if (found == status.targets.end()) return "";
  if (!status.primary.empty()) return "target";
  return found->health == Health::unhealthy ? "away" : "primary";
}

std::string note_of(const TargetStatus& target, const GroupStatus& status) {
  const auto trouble = target_problem(target);
  if (trouble) return trouble->message;
  if (target.caught_up) {
    const std::string silent = unreachable_replicas(status);
    if (silent.empty()) return "has every write made through godwit";
    return "has every known write; later writes to " + silent + " are unknown";
  }
  if (target.state == State::syncing) return "comparison in progress";
  if (!target.last_error.empty()) return "catching up; last error: " + target.last_error;
  const bool is_alone = status.primary_health == Health::unhealthy && target.tasks == 0;
  return is_alone ? "waiting for a primary" : "catching up";
}

std::string comparison_of(const TargetStatus& target, WallTime now) {
  if (!target.last_comparison) return target.is_remote ? "see its daemon" : "never";
  const LastComparison& last = *target.last_comparison;
  std::string text = age_of(last, now);
  if (!last.prefix.empty()) text += " below " + last.prefix;
  if (last.found_nothing()) return text + ": all the same";
  text += ":";
  if (last.differ > 0) text += " " + std::to_string(last.differ) + " differ";
  if (last.differ > 0 && last.extra > 0) text += ",";
  if (last.extra > 0) text += " " + std::to_string(last.extra) + " extra";
  return text;
}

}  // namespace godwit::daemon
