#include "daemon/monitoring/attention.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <map>
#include <optional>

#include "base/duration.h"

namespace godwit::daemon {
namespace {

/// Formats a count with its noun: "1 store", "2 stores".
std::string count_of(std::uint64_t count, const char* singular, const char* plural) {
  return fmt::format("{} {}", count, count == 1 ? singular : plural);
}

/// Formats the time from `start` to `end`, or zero if the clock went backwards.
std::string time_between(WallTime start, WallTime end) {
  return format_duration(std::max<Duration>(end - start, Duration::zero()));
}

std::string pending_writes(const TargetStatus& target) {
  if (!target.is_known) return "the number of pending writes is unknown";
  return count_of(target.tasks, "write pending", "writes pending");
}

/// Lists the unreachable stores of other nodes, whose recent writes are unknown: "nyc3, fra1".
std::string unreachable_replicas(const GroupStatus& status) {
  std::vector<std::string_view> names;
  for (const TargetStatus& target : status.targets) {
    if (target.is_remote && target.health == Health::unhealthy) names.push_back(target.name);
  }
  return fmt::to_string(fmt::join(names, ", "));
}

/// Returns a problem of `target`. An empty `todo` stands for the default remedy of `kind`.
Attention problem_at(const TargetStatus& target, const char* kind, std::string message,
                     std::string todo = {}) {
  return {kind, target.name, std::move(message), std::move(todo)};
}

/// Returns a target's worst problem that does not depend on alert thresholds.
std::optional<Attention> target_problem(const TargetStatus& target) {
  if (target.state == State::failed) {
    return problem_at(target, "failed", "failed: " + target.why_failed);
  }
  const std::string pending = "; " + pending_writes(target);
  if (target.state == State::paused) {
    return problem_at(target, "paused", "paused by an operator" + pending);
  }
  if (target.health == Health::unhealthy) {
    const std::string cause =
        target.last_error.empty() ? "is unreachable" : "fails: " + target.last_error;
    return problem_at(target, "away", cause + pending);
  }
  if (target.is_full) return problem_at(target, "full", "is out of space" + pending);
  if (target.dead_letters == 0) return std::nullopt;
  return problem_at(target, "dead_letters",
                    "has " + count_of(target.dead_letters, "dead letter", "dead letters"));
}

/// Reports a store that has no complete copy yet.
std::optional<Attention> sync_problem(const TargetStatus& target) {
  if (!target.sync) return std::nullopt;
  std::string message = "is " + to_string(*target.sync);
  if (!target.last_error.empty()) message += "; " + target.last_error;
  return problem_at(target, "syncing", std::move(message),
                    "wait for the copy to finish; until then this store cannot replace another");
}

/// Reports unrepaired differences from the last comparison.
std::optional<Attention> comparison_problem(const TargetStatus& target, const GroupStatus& status) {
  if (!target.last_comparison || target.last_comparison->found_nothing()) return std::nullopt;
  const LastComparison& last = *target.last_comparison;
  const std::string source =
      fmt::format("(found by {} {} ago)", to_string(last.by), time_between(last.when, status.at));
  if (last.differ > 0) {
    const char* differs = status.primary.empty() ? "differs" : "differs from the primary";
    const std::string objects = count_of(last.differ, "object", "objects");
    Attention problem =
        problem_at(target, "differs", fmt::format("{} in {} {}", differs, objects, source));
    problem.todo = fmt::format("godwit jobs repair {} --group {}{}", target.name, status.name,
                               last.level == VerifyLevel::content ? " --level content" : "");
    return problem;
  }
  return problem_at(target, "extra",
                    fmt::format("has {} that others put there and that are unknown to the group {}",
                                count_of(last.extra, "object", "objects"), source));
}

/// Reports a lag or a queue length above its alert threshold.
std::optional<Attention> threshold_problem(const TargetStatus& target, const GroupConfig& config) {
  if (!target.is_known) return std::nullopt;
  const Duration max_lag = config.alerts.lag.value_or(config.max_replication_lag);
  if (target.lag > max_lag) {
    Attention problem = problem_at(target, "lag",
                                   fmt::format("lags {}, more than {}", format_duration(target.lag),
                                               format_duration(max_lag)));
    if (!target.last_error.empty()) {
      problem.message += ": " + target.last_error;
      problem.todo = "fix this error; replication then resumes automatically";
    }
    // A faster link (the default advice) cannot speed up a comparison or an unconfirmed write.
    if (target.state == State::syncing || target.in_doubt > 0) {
      problem.todo = "wait a minute or two for a running comparison or for late writes; ";
      problem.todo += "then run: godwit status --queue " + config.name;
    }
    return problem;
  }
  if (target.tasks <= config.alerts.queue) return std::nullopt;
  return problem_at(target, "queue",
                    fmt::format("{}, more than {}", pending_writes(target), config.alerts.queue));
}

/// Reports a recent error on a target that still works.
std::optional<Attention> recent_error(const TargetStatus& target) {
  if (target.health == Health::degraded) {
    return problem_at(target, "warning", "failed its last health check: " + target.last_error,
                      "no action yet: the health check is repeated within seconds");
  }
  if (target.health != Health::healthy || target.last_error.empty()) return std::nullopt;
  return problem_at(target, "warning", target.last_error);
}

/// Reports a target that is leaving or is outside the in-sync set.
std::optional<Attention> standing_problem(const TargetStatus& target) {
  if (target.is_leaving) {
    return problem_at(target, "leaving", "is leaving, but the group still needs this store",
                      "keep the store running until the remaining targets are in sync");
  }
  if (target.standing == Standing::in_sync) return std::nullopt;
  const char* const standing = target.standing == Standing::joining ? "joining" : "behind";
  std::string message = fmt::format("is {}, and cannot take over automatically", standing);
  if (!target.last_error.empty()) message += "; " + target.last_error;
  return problem_at(
      target, standing, std::move(message),
      "the store catches up while the primary works; a forced failover to it can lose writes");
}

/// Returns the name of the group's coordinator, for messages.
std::string coordinator_name(const GroupConfig& config) {
  return config.coordinator.url.empty() ? "etcd" : "the witness";
}

/// Reports that too few stores are available for the write or read quorum.
std::optional<Attention> quorum_problem(const GroupStatus& status) {
  const auto available = std::ranges::count_if(status.targets, [](const TargetStatus& store) {
    return store.state != State::paused && store.health != Health::unhealthy;
  });
  if (std::cmp_greater_equal(available, std::max(status.write_quorum, status.read_quorum))) {
    return std::nullopt;
  }
  return Attention{
      .kind = "no_quorum",
      .message = fmt::format("{} of {} available: a write needs {}, a read {}", available,
                             count_of(status.targets.size(), "store", "stores"),
                             status.write_quorum, status.read_quorum)};
}

/// Returns the problems that concern the group or its primary.
std::vector<Attention> group_problems(const GroupStatus& status, const GroupConfig& config,
                                      const std::string& last_scan_error) {
  std::vector<Attention> problems;
  const auto add = [&problems](const char* kind, std::string message) {
    problems.push_back({.kind = kind, .message = std::move(message)});
  };
  if (status.primary_health == Health::unhealthy) {
    const std::string cause =
        status.primary_error.empty() ? "is unreachable" : "fails: " + status.primary_error;
    add("primary_away", fmt::format("primary {} {}", status.primary, cause));
  } else if (const auto& refusal = status.refusal) {
    const std::string subject =
        refusal->store.empty() ? "the primary's catalog" : "primary " + status.primary;
    add("writes_refused", fmt::format("{} has refused writes for {}: {}", subject,
                                      time_between(refusal->since, status.at), refusal->why));
  }
  if (status.primary_sync) {
    add("syncing",
        fmt::format("primary {} is {}", status.primary, to_string(*status.primary_sync)));
  }
  if (status.failover_is_paused) {
    add("failover_paused", "failovers are paused: no store takes over if the primary is lost");
  }
  if (!status.coordinator_error.empty()) {
    add("coordinator", fmt::format("automatic failover is unavailable because {} fails: {}",
                                   coordinator_name(config), status.coordinator_error));
  }
  if (auto problem = quorum_problem(status)) problems.push_back(*std::move(problem));
  if (status.targets.empty()) {
    add("one_copy", status.primary + " has the only copy");
  } else if (status.copies_written == 1U && status.primary_health != Health::unhealthy) {
    add("one_copy_written", "only one copy is being written, at " + status.primary);
  }
  if (!last_scan_error.empty()) {
    add("scan", "some external changes may be undetected: " + last_scan_error);
  }
  return problems;
}

/// Reports a primary other than the configured one. Failback is never automatic.
std::optional<Attention> moved_primary(const GroupStatus& status, const GroupConfig& config) {
  const std::string& configured = config.configured_primary;
  const bool is_known = !status.primary.empty() && !configured.empty();
  if (!is_known || status.primary == configured) return std::nullopt;
  return Attention{
      .kind = "primary_moved",
      .message = fmt::format("the primary is {}, but the configured primary is {}", status.primary,
                             configured),
      .todo = fmt::format("when {} has caught up: godwit switchover --back --group {}; or change "
                          "`primary` in the config, and reload",
                          configured, config.name)};
}

/// Reports conflicts and withheld deletions that an operator must resolve, but not failed copies.
std::vector<Attention> review_problems(const GroupStatus& status, const GroupConfig& config) {
  std::vector<Attention> problems;
  if (status.conflicts > 0) {
    const char* const consequence =
        config.conflict_resolution == ConflictPolicy::manual
            ? " manual review; until then reads return the newer version"
            : " review; the losing versions are archived";
    problems.push_back(
        {.kind = "conflicts",
         .message = count_of(status.conflicts, "conflict needs", "conflicts need") + consequence,
         .todo = "godwit review --kind conflict --group " + config.name});
  }
  if (status.removals_held > 0) {
    problems.push_back(
        {.kind = "removals_held",
         .message =
             fmt::format("{} on hold: external clients removed more than {} in an hour, "
                         "or a store may have been emptied or restored",
                         count_of(status.removals_held, "removal is", "removals are"),
                         count_of(config.detection.max_deletes_per_hour, "object", "objects")),
         .todo = fmt::format("godwit review --kind removal --group {}; then `review drop` if the "
                             "removals were intended, otherwise `review restore`",
                             config.name)});
  }
  return problems;
}

/// Reports etcd members that fail while etcd as a whole works, and damaged objects.
std::vector<Attention> latent_problems(const GroupStatus& status) {
  std::vector<Attention> problems;
  for (const EtcdMember& member : status.etcd_members) {
    if (member.error.empty() || !status.coordinator_error.empty()) continue;
    problems.push_back(
        {.kind = "etcd_member",
         .message = fmt::format("etcd member {} fails: {}", member.endpoint, member.error),
         .todo = "restart or replace the member (see the runbook); failover needs a majority of "
                 "the members"});
  }
  for (const ScrubStatus& scrub : status.scrubs) {
    if (scrub.damaged == 0) continue;
    problems.push_back(
        {.kind = "damaged",
         .message = fmt::format("{} damaged at {}, and not repaired yet",
                                count_of(scrub.damaged, "object is", "objects are"), scrub.store),
         .todo = "check the store's disks, and who else writes to it; if no repair succeeds, write "
                 "the objects again (the log names them)"});
  }
  return problems;
}

/// Reports failing background work, as one problem per error. Omits an error that a problem in
/// `reported` already gives as the cause of an outage.
std::vector<Attention> background_problems(const GroupStatus& status,
                                           const std::vector<Attention>& reported) {
  std::map<std::string, std::vector<BackgroundFailure>> by_error;
  for (const BackgroundFailure& failure : status.background_failures) {
    const auto has_same_cause = [&failure](const Attention& problem) {
      const bool is_outage =
          problem.kind == "primary_away" || problem.kind == "away" || problem.kind == "coordinator";
      return is_outage && problem.message.contains(failure.error);
    };
    if (std::ranges::none_of(reported, has_same_cause)) by_error[failure.error].push_back(failure);
  }
  std::vector<Attention> problems;
  for (const auto& [error, failures] : by_error) {
    std::string message;
    WallTime since = status.at;
    for (const BackgroundFailure& failure : failures) {
      const std::string place = failure.store.empty() ? "" : " at " + failure.store;
      message += fmt::format("cannot {}{}, ", failure.work, place);
      since = std::min(since, failure.since);
    }
    message += fmt::format("for {} now: {}", time_between(since, status.at), error);
    problems.push_back({.kind = "background",
                        .message = std::move(message),
                        .todo = "fix this error; godwit keeps retrying"});
  }
  return problems;
}

/// Explains why automatic failover is on hold, and for how long.
std::string describe_failover_hold(const FailoverHold& hold, WallTime now) {
  const std::string remaining =
      hold.until ? fmt::format(" for {} more", time_between(now, *hold.until)) : "";
  return fmt::format("automatic failover is blocked{}: {}", remaining, hold.why);
}

/// `group` is the option that names the group in a command.
std::string remedy_for_refusal(const GroupStatus& status, const GroupConfig& config,
                               const std::string& group) {
  const std::string& store = status.refusal->store;
  if (!store.empty() && store != status.primary) {
    if (config.mode != Mode::sync) return "make the targets listed below available again";
    return fmt::format("make {0} available again, or write without it: godwit targets pause {0}{1}",
                       store, group);
  }
  std::string remedy = fmt::format(
      "free disk space or grant godwit write access; to test the fix: godwit doctor --drill {}",
      config.name);
  if (status.refusal->store.empty()) return remedy;
  return remedy + "; until then another store can take the writes: godwit switchover" + group;
}

/// Returns true if the primary refuses writes because its catalog in PostgreSQL fails.
bool has_failed_database(const GroupStatus& status, const GroupConfig& config) {
  const auto is_remote = [&](const auto& store) {
    return store.name == status.primary && !store.catalog.empty();
  };
  return status.refusal && status.refusal->store.empty() &&
         std::ranges::any_of(config.stores, is_remote);
}

/// Returns the remedy for a problem that `group_problems` reported.
std::string group_remedy(const std::string& kind, const GroupStatus& status,
                         const GroupConfig& config) {
  const std::string group = " --group " + config.name;
  const std::string coordinator = coordinator_name(config);
  const bool has_not_started = status.epoch == 0 && !status.coordinator_error.empty();
  if (has_not_started && (kind == "primary_away" || kind == "coordinator")) {
    return fmt::format(
        "make {} reachable, and check that no earlier group has left its state there; this node "
        "accepts no requests until then",
        coordinator);
  }
  if ((kind == "primary_away" || kind == "writes_refused") && has_failed_database(status, config)) {
    return config.remote_stores().empty()
               ? "make the catalog's database available; a single daemon cannot fail over without "
                 "it"
               : "make the catalog's database available, or run: godwit failover" + group;
  }
  if (kind == "primary_away") {
    std::string failover = "godwit failover" + group;
    if (!config.failover.automatic) return failover;
    const auto& hold = status.failover_hold;
    if (std::ranges::all_of(status.targets, [](const auto& each) { return bool(each.sync); })) {
      return fmt::format("{}; make {} reachable again, or see what a failover would lack: {}",
                         hold ? describe_failover_hold(*hold, status.at) : "no target is complete",
                         status.primary, failover);
    }
    const auto is_stale = [](const auto& each) { return each.standing != Standing::in_sync; };
    if (std::ranges::all_of(status.targets, is_stale)) {
      return fmt::format(
          "bring {} back, because no target is in sync; a failover would hide acknowledged writes: "
          "{}",
          status.primary, failover);
    }
    if (hold) {
      return fmt::format("{}; to fail over now: {} --yes", describe_failover_hold(*hold, status.at),
                         failover);
    }
    if (!status.coordinator_error.empty()) {
      return fmt::format("make the primary or {} reachable again", coordinator);
    }
    return "automatic failover should follow within seconds; otherwise run: " + failover;
  }
  if (kind == "writes_refused") return remedy_for_refusal(status, config, group);
  if (kind == "syncing") {
    return "keep the other stores reachable, because they hold any missing objects; a brief sync "
           "is normal after a mirror tool has deleted .godwit/";
  }
  if (kind == "failover_paused") return "godwit failover --resume" + group;
  if (kind == "coordinator") {
    return fmt::format(
        "restore access to {}; until then writes continue while all daemons are reachable",
        coordinator);
  }
  if (kind == "one_copy_written") {
    return "bring a target in sync; until then no store can take over automatically";
  }
  if (kind == "no_quorum") return "make the stores listed below available again";
  if (kind == "one_copy") return "godwit targets add STORE" + group;
  return "restore the daemon's read access to that location; the warning may last until a scan";
}

/// Returns the default remedy for a target's problem.
std::string target_remedy(const Attention& attention, const std::string& group) {
  const std::string& kind = attention.kind;
  const std::string arguments = fmt::format(" {} --group {}", attention.target, group);
  if (kind == "dead_letters") return "godwit review --kind dead_letter --store" + arguments;

  if (kind == "extra") {
    return fmt::format(
        "to keep these objects, write them through godwit; to move them to the "
        "conflict archive: godwit jobs repair{} --delete",
        arguments);
  }
  if (kind == "paused") return "godwit targets resume" + arguments;
  if (kind == "warning")
    return "wait for the comparison or initial sync to finish; otherwise fix the reported error";
  if (kind == "full") {
    return "free space on the store, or delete objects; with keep_versions, also run: godwit prune "
           "versions";
  }
  if (kind == "failed") {
    return "fix the reported error, or replace the store: godwit targets replace" + arguments;
  }
  if (kind == "lag" || kind == "queue") {
    return fmt::format(
        "godwit status --queue {}; use a faster store or link, or lift a `workers` limit", group);
  }
  return "check that the store is running and reachable and that its URL is correct; see the log";
}

}  // namespace

std::vector<Attention> attention_of(const GroupStatus& status, const GroupConfig& config,
                                    const std::string& last_scan_error) {
  std::vector<Attention> problems = group_problems(status, config, last_scan_error);
  for (Attention& problem : problems) problem.todo = group_remedy(problem.kind, status, config);
  std::ranges::move(review_problems(status, config), std::back_inserter(problems));
  for (const TargetStatus& target : status.targets) {
    auto found = target_problem(target);
    if (!found) found = sync_problem(target);
    if (!found) found = comparison_problem(target, status);
    if (!found) found = threshold_problem(target, config);
    if (!found) found = standing_problem(target);
    if (!found) found = recent_error(target);
    if (!found) continue;
    if (found->todo.empty()) found->todo = target_remedy(*found, config.name);
    if (target.is_remote && found->kind == "away") {
      found->todo = fmt::format(
          "check that the daemon of {} is running and reachable, and that its store works",
          target.name);
    }
    if (found->kind == "away" && !status.primary.empty()) {
      found->todo += fmt::format("; if the store is lost: godwit targets replace {} --group {}",
                                 target.name, config.name);
    }
    problems.push_back(*std::move(found));
  }
  std::ranges::move(latent_problems(status), std::back_inserter(problems));
  std::ranges::move(background_problems(status, problems), std::back_inserter(problems));
  if (auto problem = moved_primary(status, config)) problems.push_back(*std::move(problem));
  return problems;
}

std::string_view readiness_of(const GroupStatus& status, const GroupConfig& config) {
  const auto works = [](Health health) {
    return health == Health::healthy || health == Health::degraded;
  };
  const bool has_store = std::ranges::any_of(status.targets, [&](const TargetStatus& store) {
    return !store.is_remote && works(store.health);
  });
  if (status.primary.empty()) {
    if (!has_store) return "no_store";
    const auto available = std::ranges::count_if(status.targets, works, &TargetStatus::health);
    return std::cmp_less(available, status.read_quorum) ? "no_quorum" : "open";
  }
  // With a daemon per region, even a read from the local store needs the primary's node.
  const bool is_single_daemon = config.nodes.listen.empty();
  const bool is_starting = is_single_daemon && status.primary_health == Health::unknown;
  if (works(status.primary_health) || is_starting) return "open";
  if (!has_store) return "no_store";
  const bool reads_targets = is_single_daemon && config.read_preference != ReadPreference::primary;
  return reads_targets ? "open" : "no_primary";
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

std::string summary_of(const TargetStatus& target, const GroupStatus& status) {
  if (const auto problem = target_problem(target)) return problem->message;
  if (target.sync) return to_string(*target.sync);
  if (const auto problem = standing_problem(target)) return problem->message;
  if (target.caught_up) {
    const std::string unreachable = unreachable_replicas(status);
    if (unreachable.empty()) return "has every write made through godwit";
    return fmt::format("has every known write; later writes to {} are unknown", unreachable);
  }
  if (target.state == State::syncing) return "comparison in progress";
  if (!target.last_error.empty()) return "catching up; last error: " + target.last_error;
  const bool lacks_primary = status.primary_health == Health::unhealthy && target.tasks == 0;
  return lacks_primary ? "waiting for a primary" : "catching up";
}

std::string comparison_of(const TargetStatus& target, WallTime now) {
  if (!target.last_comparison) return target.is_known ? "never" : "unknown";
  const LastComparison& last = *target.last_comparison;
  std::string text = time_between(last.when, now) + " ago";
  if (!last.prefix.empty()) text += " below " + last.prefix;
  if (last.found_nothing()) return text + ": no problems";
  if (last.extra == 0) return fmt::format("{}: {} differ", text, last.differ);
  if (last.differ == 0) return fmt::format("{}: {} extra", text, last.extra);
  return fmt::format("{}: {} differ, {} extra", text, last.differ, last.extra);
}

}  // namespace godwit::daemon
