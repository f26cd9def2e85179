#include "daemon/monitoring/attention.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <optional>

#include "base/duration.h"
#include "coordination/incident_log.h"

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

/// Returns the end of a message that gives the target's error, or "" if there is no error.
std::string last_error_of(const TargetStatus& target) {
  return target.last_error.empty() ? "" : "; last error: " + target.last_error;
}

/// Returns the failover that has replaced `store` as the primary, until the store has rejoined.
const Incident* open_failover(const GroupStatus& status, const std::string& store) {
  const Incident* const incident = open_incident(status.incidents, store);
  return incident != nullptr && incident->kind == IncidentKind::failover ? incident : nullptr;
}

/// Returns true if `store` may have acknowledged writes that no other store has.
bool may_have_own_writes(const TargetStatus& store, const GroupStatus& status) {
  const Incident* const failover = open_failover(status, store.name);
  return status.primary.empty() || (failover != nullptr && !failover->is_lossless);
}

/// Lists the unreachable stores of other nodes whose recent writes are unknown: "nyc3, fra1".
std::string unreachable_replicas(const GroupStatus& status) {
  std::vector<std::string_view> names;
  for (const TargetStatus& target : status.targets) {
    const bool is_unreachable = target.is_remote && target.health == Health::unhealthy;
    if (is_unreachable && may_have_own_writes(target, status)) names.push_back(target.name);
  }
  return fmt::to_string(fmt::join(names, ", "));
}

/// Returns the end of a message that names the in-sync targets, if no write waits for any.
std::string later_copies(const GroupStatus& status) {
  std::vector<std::string_view> names;
  for (const TargetStatus& target : status.targets) {
    if (target.health == Health::healthy && target.standing == Standing::in_sync)
      names.push_back(target.name);
  }
  if (names.empty()) return "";
  return fmt::format("; writes reach {} only after they are acknowledged", fmt::join(names, ", "));
}

/// Returns the name of the group's coordinator, for messages.
std::string coordinator_name(const GroupConfig& config) {
  return config.coordinator.url.empty() ? "etcd" : "the witness";
}

/// Returns the command "godwit `words` --group GROUP".
std::string command_for(const GroupConfig& config, const std::string& words) {
  return fmt::format("godwit {} --group {}", words, config.name);
}

/// Returns true if the unreachable `target` may hold writes that a failover has set aside.
bool may_hold_set_aside(const TargetStatus& target, const GroupStatus& status) {
  const auto has_involved = [&name = target.name](const Incident& each) {
    return each.lost_writes > 0 && (each.store == name || each.successor == name);
  };
  return status.set_aside > 0 || may_have_own_writes(target, status) ||
         std::ranges::any_of(status.incidents, has_involved);
}

RemedyStep check_daemon_step(const std::string& owner) {
  return {fmt::format(
      "check that the daemon of {} is running and reachable, and that its store works", owner)};
}

// The problems of a target. `at` names the target and its group.

Attention primary_holes(const ProblemSubject& at, const GroupStatus& status) {
  const auto former = std::ranges::find_if(status.targets, [&status](const TargetStatus& target) {
    return target.health != Health::healthy && may_have_own_writes(target, status);
  });
  std::string text = fmt::format("the primary {} has {}", status.primary,
                                 count_of(status.primary_holes, "hole", "holes"));
  if (status.set_aside == 0 || former == status.targets.end())
    return describe(Problem::holes, at, text);
  text += fmt::format(", counting the set-aside writes whose data only {} has", former->name);
  Attention problem = describe(Problem::holes, at, text);
  problem.remedy = {{fmt::format("bring {} back, which then supplies the data", former->name)}};
  return problem;
}

Attention unhealthy_target(const ProblemSubject& at, const TargetStatus& target,
                           const GroupStatus& status) {
  const std::string cause =
      target.last_error.empty() ? "is unhealthy" : "is unhealthy: " + target.last_error;
  // The queue of a former primary also counts the changes that its return will undo.
  const bool must_rejoin = target.is_known && open_failover(status, target.name) != nullptr;
  const std::string queue =
      must_rejoin ? count_of(target.tasks, "change", "changes") + " to reconcile when it returns"
                  : pending_writes(target);
  Attention problem = describe(Problem::target_unhealthy, at, cause + "; " + queue);
  if (target.is_remote) problem.remedy = {check_daemon_step(target.name)};
  return problem;
}

/// Reports a target that does not receive all writes.
std::optional<Attention> delivery_problem(const ProblemSubject& at, const TargetStatus& target,
                                          const GroupStatus& status) {
  if (target.state == State::failed)
    return describe(Problem::failed, at, "failed: " + target.why_failed);
  if (target.state == State::paused)
    return describe(Problem::paused, at, "paused by an operator; " + pending_writes(target));
  if (target.health == Health::unhealthy) return unhealthy_target(at, target, status);
  if (target.is_full)
    return describe(Problem::full, at, "is out of space; " + pending_writes(target));
  if (target.dead_letters == 0) return std::nullopt;
  std::string message = "has " + count_of(target.dead_letters, "dead letter", "dead letters");
  if (target.holes > 0)
    message += fmt::format(
        ", of which {} one copy less",
        count_of(target.holes, "is a hole: its object has", "are holes: their objects have"));
  return describe(Problem::dead_letters, at, std::move(message));
}

/// Reports a store that has no complete copy yet.
std::optional<Attention> sync_problem(const ProblemSubject& at, const TargetStatus& target) {
  if (!target.sync) return std::nullopt;
  std::string message = "is " + to_string(*target.sync);
  if (!target.last_error.empty()) message += "; " + target.last_error;
  return describe(Problem::syncing, at, std::move(message));
}

/// Reports unrepaired differences from the last comparison.
std::optional<Attention> comparison_problem(const ProblemSubject& at, const TargetStatus& target,
                                            const GroupStatus& status) {
  if (!target.last_comparison || target.last_comparison->found_nothing()) return std::nullopt;
  const LastComparison& last = *target.last_comparison;
  const std::string source =
      fmt::format("(found by {} {} ago)", to_string(last.by), time_between(last.when, status.at));
  if (last.differ > 0) {
    const char* differs = status.primary.empty() ? "differs" : "differs from the primary";
    const std::string objects = count_of(last.differ, "object", "objects");
    Attention problem =
        describe(Problem::differs, at, fmt::format("{} in {} {}", differs, objects, source));
    if (last.level == VerifyLevel::content) problem.remedy.front().command += " --level content";
    return problem;
  }
  return describe(Problem::extra, at,
                  fmt::format("has {} that others put there and that are unknown to the group {}",
                              count_of(last.extra, "object", "objects"), source));
}

/// Reports a lag or a queue length above its alert threshold.
std::optional<Attention> threshold_problem(const ProblemSubject& at, const TargetStatus& target,
                                           const GroupConfig& config) {
  if (!target.is_known) return std::nullopt;
  const Duration max_lag = config.alerts.lag.value_or(config.max_replication_lag);
  if (target.lag > max_lag) {
    Attention problem = describe(Problem::lag, at,
                                 fmt::format("lags {}, more than {}", format_duration(target.lag),
                                             format_duration(max_lag)));
    if (!target.last_error.empty()) {
      problem.message += ": " + target.last_error;
      problem.remedy = {{"fix this error; replication then resumes automatically"}};
    }
    // A faster link (the default advice) cannot speed up a comparison or an unconfirmed write.
    if (target.state == State::syncing || target.in_doubt > 0) {
      problem.remedy = {{"wait a minute or two for a running comparison or for late writes"},
                        {"then run", "godwit status --queue " + config.name}};
    }
    return problem;
  }
  if (target.tasks <= config.alerts.queue) return std::nullopt;
  return describe(Problem::queue, at,
                  fmt::format("{}, more than {}{}", pending_writes(target), config.alerts.queue,
                              last_error_of(target)));
}

/// Reports a target that is leaving or is outside the in-sync set.
std::optional<Attention> standing_problem(const ProblemSubject& at, const TargetStatus& target) {
  if (target.is_leaving)
    return describe(Problem::leaving, at, "is leaving, but the group still needs this store");
  if (target.standing == Standing::in_sync) return std::nullopt;
  const Problem kind = target.standing == Standing::joining ? Problem::joining : Problem::behind;
  std::string message = fmt::format("is {}, and cannot take over automatically", enum_name(kind));
  if (!target.last_error.empty()) message += "; " + target.last_error;
  return describe(kind, at, std::move(message));
}

/// Reports a recent error on a target that still works.
std::optional<Attention> recent_error(const ProblemSubject& at, const TargetStatus& target) {
  if (target.health == Health::degraded) {
    Attention problem =
        describe(Problem::warning, at, "failed its last health check: " + target.last_error);
    problem.remedy = {{"no action yet: the health check is repeated within seconds"}};
    return problem;
  }
  if (target.health != Health::healthy || target.last_error.empty()) return std::nullopt;
  return describe(Problem::warning, at, target.last_error);
}

/// Returns the problems of a target, except those that usually follow from another one. They
/// include the error that `summary_of` gives, because `godwit status` then omits the summary.
std::vector<Attention> target_problems(const TargetStatus& target, const GroupStatus& status,
                                       const GroupConfig& config) {
  const ProblemSubject at{config.name, target.name};
  auto found = delivery_problem(at, target, status);
  if (found && found->is(Problem::target_unhealthy) && !status.primary.empty()) {
    found->remedy.push_back(
        {may_hold_set_aside(target, status)
             ? "if the store is lost, give up the set-aside writes that it alone may hold"
             : "if the store is lost",
         command_for(config, "targets replace " + target.name)});
  }
  if (!found) found = sync_problem(at, target);
  if (found) return {*std::move(found)};

  // Differences last until an operator repairs them, and must not hide a later delay.
  std::vector<Attention> problems;
  if (auto differences = comparison_problem(at, target, status))
    problems.push_back(*std::move(differences));
  found = threshold_problem(at, target, config);
  if (!found) found = standing_problem(at, target);
  if (!found && !problems.empty() && !target.caught_up)
    problems.back().message += last_error_of(target);
  if (!found && problems.empty()) found = recent_error(at, target);
  if (found) problems.push_back(*std::move(found));
  return problems;
}

// The remedies that depend on the cause of an outage. Each function returns nullopt if its cause
// does not apply.

/// Explains why automatic failover is on hold, and for how long.
std::string describe_failover_hold(const FailoverHold& hold, WallTime now) {
  const std::string remaining =
      hold.until ? fmt::format(" for {} more", time_between(now, *hold.until)) : "";
  return fmt::format("automatic failover is blocked{}: {}", remaining, hold.why);
}

/// Returns true if the primary refuses writes because its catalog in PostgreSQL fails.
bool has_failed_database(const GroupStatus& status, const GroupConfig& config) {
  const auto is_remote = [&](const auto& store) {
    return store.name == status.primary && !store.catalog.empty();
  };
  const bool has_failed = (status.refusal && status.refusal->store.empty()) ||
                          status.primary_error.contains("the catalog's database");
  return has_failed && std::ranges::any_of(config.stores, is_remote);
}

std::optional<Remedy> remedy_for_database(const GroupStatus& status, const GroupConfig& config) {
  if (!has_failed_database(status, config)) return std::nullopt;
  const std::string& url = config.find_store(status.primary)->catalog;
  const auto shares_database = [&](const auto& store) {
    return store.name != status.primary && store.catalog == url;
  };
  if (config.remote_stores().empty() && std::ranges::any_of(config.stores, shares_database)) {
    return Remedy{{"make the catalog's database available; a target needs it too"}};
  }
  return Remedy{{"make the catalog's database available, or run", command_for(config, "failover")}};
}

std::optional<Remedy> remedy_for_first_start(const GroupStatus& status, const GroupConfig& config) {
  if (!config.stores.empty() && !status.primary.empty() &&
      config.find_store(status.primary) == nullptr) {
    return Remedy{
        {fmt::format("add the store {} to the config, or check {}: make sure that no "
                     "earlier group has left its state there",
                     status.primary, coordinator_name(config))}};
  }
  if (status.epoch > 0 || status.coordinator_error.empty()) return std::nullopt;
  return Remedy{{fmt::format(
      "make {} reachable, and check that no earlier group has left its state there; this node "
      "accepts no requests until then",
      coordinator_name(config))}};
}

std::optional<Remedy> remedy_for_pending_failover(const GroupStatus& status,
                                                  const GroupConfig& config) {
  if (!config.failover.automatic) return std::nullopt;
  const std::string failover = command_for(config, "failover");
  const auto& hold = status.failover_hold;
  if (std::ranges::all_of(status.targets, [](const auto& each) { return bool(each.sync); })) {
    return Remedy{
        {hold ? describe_failover_hold(*hold, status.at) : "no target is complete"},
        {fmt::format("make {} reachable again, or see what a failover would lack", status.primary),
         failover}};
  }
  const auto is_stale = [](const auto& each) { return each.standing != Standing::in_sync; };
  if (std::ranges::all_of(status.targets, is_stale)) {
    return Remedy{{fmt::format("bring {} back, because no target is in sync", status.primary)},
                  {"a failover would lose acknowledged writes", failover}};
  }
  if (hold) {
    return Remedy{{describe_failover_hold(*hold, status.at)},
                  {"to fail over now", failover + " --yes"}};
  }
  if (!status.coordinator_error.empty())
    return Remedy{
        {fmt::format("make the primary or {} reachable again", coordinator_name(config))}};
  return Remedy{{"automatic failover should follow within seconds; otherwise run", failover}};
}

// The problems of a group.

Attention unhealthy_primary(const GroupStatus& status, const GroupConfig& config) {
  const std::string cause =
      status.primary_error.empty() ? "is unhealthy" : "is unhealthy: " + status.primary_error;
  Attention problem = describe(Problem::primary_unhealthy, {config.name},
                               fmt::format("primary {} {}", status.primary, cause));
  auto remedy = remedy_for_first_start(status, config);
  if (!remedy) remedy = remedy_for_database(status, config);
  if (!remedy) remedy = remedy_for_pending_failover(status, config);
  if (remedy) problem.remedy = *std::move(remedy);
  return problem;
}

Attention refused_writes(const Refusal& refusal, const GroupStatus& status,
                         const GroupConfig& config) {
  const std::string& store = refusal.store;
  const std::string subject = store.empty() ? "the primary's catalog" : "primary " + status.primary;
  Attention problem = describe(Problem::writes_refused, {config.name},
                               fmt::format("{} has refused writes for {}: {}", subject,
                                           time_between(refusal.since, status.at), refusal.why));
  if (refusal.awaits_failover) {
    problem.remedy = {{"make the stores available again, or continue without their writes",
                       command_for(config, "failover")}};
  } else if (store.empty()) {
    problem.remedy = remedy_for_database(status, config).value_or(problem.remedy);
  } else if (store == status.primary) {
    problem.remedy.push_back(
        {"until then another store can take the writes", command_for(config, "switchover")});
  } else if (config.mode == Mode::sync) {
    problem.remedy = {{fmt::format("make {} available again, or write without it", store),
                       command_for(config, "targets pause " + store)}};
  } else {
    problem.remedy = {{"make the targets listed below available again"}};
  }
  return problem;
}

Attention incomplete_primary(const SyncProgress& sync, const GroupStatus& status,
                             const GroupConfig& config) {
  Attention problem = describe(Problem::syncing, {config.name},
                               fmt::format("primary {} is {}", status.primary, to_string(sync)));
  problem.remedy = {{"keep the other stores reachable, because they hold any missing objects"},
                    {"a brief sync is normal after a mirror tool has deleted .godwit/"}};
  return problem;
}

Attention failing_coordinator(const GroupStatus& status, const GroupConfig& config) {
  const std::string name = coordinator_name(config);
  Attention problem =
      describe(Problem::coordinator, {.group = config.name, .resource = name},
               fmt::format("automatic failover is unavailable because {} is unhealthy: {}", name,
                           status.coordinator_error));
  problem.remedy = remedy_for_first_start(status, config).value_or(problem.remedy);
  return problem;
}

/// Reports that too few stores are available for the write or read quorum.
std::optional<Attention> quorum_problem(const GroupStatus& status, const GroupConfig& config) {
  const auto available = std::ranges::count_if(status.targets, [](const TargetStatus& store) {
    return store.state != State::paused && store.health != Health::unhealthy;
  });
  if (std::cmp_greater_equal(available, std::max(status.write_quorum, status.read_quorum))) {
    return std::nullopt;
  }
  return describe(Problem::no_quorum, {config.name},
                  fmt::format("{} of {} available: a write needs {}, a read {}", available,
                              count_of(status.targets.size(), "store", "stores"),
                              status.write_quorum, status.read_quorum));
}

/// Returns the problems that concern the group or its primary.
std::vector<Attention> group_problems(const GroupStatus& status, const GroupConfig& config,
                                      const std::string& last_scan_error) {
  std::vector<Attention> problems;
  const auto add = [&](Problem kind, std::string message) {
    problems.push_back(describe(kind, {config.name}, std::move(message)));
  };
  if (status.primary_health == Health::unhealthy) {
    problems.push_back(unhealthy_primary(status, config));
  } else if (status.refusal) {
    problems.push_back(refused_writes(*status.refusal, status, config));
  }
  if (status.writes_paused_until) {
    add(Problem::writes_paused,
        "a failover may have lost recent writes, so the existing buckets refuse writes for " +
            time_between(status.at, *status.writes_paused_until) + " more");
  }
  if (status.primary_sync)
    problems.push_back(incomplete_primary(*status.primary_sync, status, config));
  if (status.failover_is_paused) {
    add(Problem::failover_paused,
        "failovers are paused: no store takes over if the primary is lost");
  }
  if (!status.coordinator_error.empty()) problems.push_back(failing_coordinator(status, config));
  if (auto problem = quorum_problem(status, config)) problems.push_back(*std::move(problem));
  if (status.targets.empty()) {
    add(Problem::one_copy, status.primary + " has the only copy");
  } else if (status.copies_written == 1U && status.primary_health != Health::unhealthy) {
    add(Problem::one_copy_written,
        "only one copy is being written, at " + status.primary + later_copies(status));
  }
  if (!last_scan_error.empty()) {
    add(Problem::scan, "some external changes may be undetected: " + last_scan_error);
  }
  return problems;
}

/// Reports a primary other than the configured one, unless an automatic failback is on schedule.
std::optional<Attention> moved_primary(const GroupStatus& status, const GroupConfig& config) {
  const std::string& configured = config.configured_primary;
  const bool is_known = !status.primary.empty() && !configured.empty();
  if (!is_known || status.primary == configured) return std::nullopt;
  const auto& failback = status.failback;
  if (failback && failback->obstacle.empty() && !status.failover_is_paused) return std::nullopt;
  Attention problem =
      describe(Problem::primary_moved, {.group = config.name, .resource = configured},
               fmt::format("the primary is {}, but the configured primary is {}", status.primary,
                           configured));
  const auto home = std::ranges::find(status.targets, configured, &TargetStatus::name);
  if (home == status.targets.end() || home->is_leaving) {
    problem.message += ", which was removed";
    problem.remedy = {
        {fmt::format("set `primary` to {} in the config, and reload", status.primary)}};
  } else if (failback) {
    problem.message += status.failover_is_paused
                           ? "; the failback is paused"
                           : "; the failback is delayed: " + failback->obstacle;
  }
  return problem;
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
        describe(Problem::conflicts, {config.name},
                 count_of(status.conflicts, "conflict needs", "conflicts need") + consequence));
  }
  if (status.set_aside > 0) {
    problems.push_back(
        describe(Problem::set_aside, {config.name},
                 "a failover has set aside " + count_of(status.set_aside, "write", "writes")));
  }
  if (status.primary_holes > 0) problems.push_back(primary_holes({config.name}, status));
  if (status.unreadable > 0) {
    problems.push_back(describe(
        Problem::unreadable, {config.name},
        count_of(status.unreadable, "folder or file", "folders or files") + " cannot be read"));
  }
  if (status.removals_held > 0) {
    problems.push_back(describe(
        Problem::removals_held, {config.name},
        fmt::format("{} on hold: external clients removed more than {} in an hour, "
                    "or a store may have been emptied or restored",
                    count_of(status.removals_held, "removal is", "removals are"),
                    count_of(config.detection.max_deletes_per_hour, "object", "objects"))));
  }
  return problems;
}

/// Reports etcd members that fail while etcd as a whole works, damaged objects, and failing
/// background work.
std::vector<Attention> latent_problems(const GroupStatus& status, const GroupConfig& config) {
  std::vector<Attention> problems;
  const auto add = [&](Problem kind, const std::string& resource, std::string message) {
    problems.push_back(
        describe(kind, {.group = config.name, .resource = resource}, std::move(message)));
  };
  for (const EtcdMember& member : status.etcd_members) {
    if (member.error.empty() || !status.coordinator_error.empty()) continue;
    add(Problem::etcd_member, member.endpoint,
        fmt::format("etcd member {} is unhealthy: {}", member.endpoint, member.error));
  }
  for (const ScrubStatus& scrub : status.scrubs) {
    if (scrub.damaged == 0) continue;
    add(Problem::damaged, scrub.store,
        fmt::format("{} damaged at {}, and not repaired yet",
                    count_of(scrub.damaged, "object is", "objects are"), scrub.store));
  }
  // An outage of the group explains the failures of its work. The status likewise omits the work on
  // a store that is not healthy.
  const bool has_outage =
      status.primary_health == Health::unhealthy || quorum_problem(status, config);
  for (const auto& [store, work, since, error] : status.background_failures) {
    if (store.empty() && has_outage) continue;
    add(Problem::background, store,
        fmt::format("cannot {}{}, for {} now: {}", work, store.empty() ? "" : " at " + store,
                    time_between(since, status.at), error));
  }
  return problems;
}

}  // namespace

std::vector<Attention> attention_of(const GroupStatus& status, const GroupConfig& config,
                                    const std::string& last_scan_error) {
  std::vector<Attention> problems = group_problems(status, config, last_scan_error);
  std::ranges::move(review_problems(status, config), std::back_inserter(problems));
  for (const TargetStatus& target : status.targets) {
    std::ranges::move(target_problems(target, status, config), std::back_inserter(problems));
  }
  std::ranges::move(latent_problems(status, config), std::back_inserter(problems));
  if (auto problem = moved_primary(status, config)) problems.push_back(*std::move(problem));
  return problems;
}

void name_nodes_in(std::vector<Attention>& problems, const GroupConfig& config,
                   const std::map<std::string, std::string>& settings) {
  for (Attention& problem : problems) {
    const StoreConfig* const store = config.find_store(problem.subject.target);
    if (!problem.is(Problem::target_unhealthy) || store == nullptr || store->node.empty()) continue;
    const auto node = settings.find(fmt::format("stores.{}.node", store->name));
    if (node != settings.end() && !problem.remedy.empty())
      problem.remedy.front() = check_daemon_step("node " + node->second);
  }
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
  if (works(status.primary_health)) return "open";
  // With a daemon per region, even a read from the local store needs the primary's node.
  if (config.nodes.listen.empty()) {
    if (has_store && config.read_preference != ReadPreference::primary) return "open";
    if (status.primary_health == Health::unknown) return "starting";
  }
  return has_store ? "no_primary" : "no_store";
}

std::string role_of(const GroupStatus& status, const std::string& store) {
  if (store.empty()) return "";
  if (store == status.primary) {
    return status.primary_health == Health::unhealthy ? "unhealthy" : "primary";
  }
  const auto found = std::ranges::find(status.targets, store, &TargetStatus::name);
  if (found == status.targets.end()) return "";
  if (!status.primary.empty()) return "target";
  return found->health == Health::unhealthy ? "unhealthy" : "primary";
}

std::string summary_of(const TargetStatus& target, const GroupStatus& status) {
  const ProblemSubject at{status.name, target.name};
  if (const auto problem = delivery_problem(at, target, status)) return problem->message;
  if (target.sync) return to_string(*target.sync);
  if (const auto problem = standing_problem(at, target)) return problem->message;
  if (target.caught_up) {
    const std::string unreachable = unreachable_replicas(status);
    if (unreachable.empty()) return "has every write made through godwit";
    return fmt::format("has every known write; later writes to {} are unknown", unreachable);
  }
  if (target.state == State::syncing) return "comparison in progress";
  if (!target.last_error.empty()) return "catching up" + last_error_of(target);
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
