#include "daemon/monitoring/doctor.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <utility>

#include "base/bytes.h"
#include "base/duration.h"
#include "base/public_enums.h"
#include "node/reports/json_shapes.h"

namespace godwit::daemon {
namespace {

constexpr std::size_t kMinCopies = 3;
constexpr Duration kMaxDrillAge = std::chrono::hours(24 * 31);
constexpr Duration kMaxComparisonAge = kMaxDrillAge;
/// Clock offset that causes a warning. An offset above `max_clock_drift` is a problem.
constexpr Duration kClockOffsetWarning = std::chrono::seconds(5);
constexpr Bytes kMinFreeSpace = Bytes{512} * kMiB;

/// Returns true if the group as a whole has a problem of `kind`.
bool has_problem(const GroupFacts& group, Problem kind) {
  return std::ranges::any_of(group.problems, [kind](const Attention& problem) {
    return problem.is(kind) && problem.subject.target.empty();
  });
}

/// Warns of little space in `data_dir` before that becomes a problem.
void check_disk(const Facts& facts, CheckList& checks) {
  const auto is_low = [](const GroupFacts& group) {
    return has_problem(group, Problem::low_space);
  };
  if (std::ranges::any_of(facts.groups, is_low)) return;
  const NodeFacts& node = facts.node;
  if (!node.space) {
    checks.flag({.id = "disk",
                 .severity = Severity::advice,
                 .what = "the free space of the data directory is unknown",
                 .why = "writes fail if the catalogs run out of space",
                 .todo = "check the free space with df"});
    return;
  }
  const Bytes free = node.space->free;
  const Bytes total = node.space->total;
  const std::string what = fmt::format("{} free for the catalogs ({} %)", format_bytes(free),
                                       total == 0 ? 0 : free * 100 / total);
  if (free >= kMinFreeSpace && free >= total / 20 * 3) return checks.pass("disk", what);
  checks.flag({.id = "disk",
               .severity = Severity::warning,
               .what = what,
               .why = "writes fail when the disk is full",
               .todo = "free space on the disk of node.data_dir, or use a dedicated disk"});
}

/// Returns false if all stores accept writes. `GroupStatus::targets` then lists every store.
bool has_primary(const GroupFacts& group) {
  return group.status.topology == Topology::primary_replica;
}

void check_copies(const GroupFacts& group, CheckList& checks) {
  if (has_problem(group, Problem::one_copy)) return;
  const std::size_t copies = group.status.targets.size() + (has_primary(group) ? 1 : 0);
  const std::string what = fmt::format("{} {}", copies, copies == 1 ? "copy" : "copies");
  // A witness shows that the operator has chosen two sites.
  if (copies >= kMinCopies || !group.config.coordinator.url.empty())
    return checks.pass("copies", what);
  checks.flag({.id = "copies",
               .severity = Severity::warning,
               .what = fmt::format("{} of each object, fewer than {}", what, kMinCopies),
               .why = "while one store is unreachable, there is no redundancy",
               .todo = "add a target in another region"});
}

void check_regions(const GroupFacts& group, CheckList& checks) {
  std::map<std::string, std::vector<std::string>> stores;
  if (has_primary(group)) {
    stores[group.status.primary_region].push_back(group.status.primary);
  }
  for (const TargetStatus& target : group.status.targets) {
    stores[target.region].push_back(target.name);
  }
  bool all_distinct = true;
  for (const auto& [region, names] : stores) {
    if (names.size() < 2 || region.empty()) continue;
    all_distinct = false;
    checks.flag({.id = "regions",
                 .severity = Severity::warning,
                 .what = fmt::format("{} are in one region, {}", fmt::join(names, ", "), region),
                 .why = "an outage of that region affects all of these stores",
                 .todo = "move a store to another region, or correct its `region` in the config"});
  }
  if (all_distinct) checks.pass("regions", "every store is in a different region");
}

void check_drill(const NodeFacts& node, const GroupFacts& group, CheckList& checks) {
  CheckResult check{.id = "drill",
                    .severity = Severity::warning,
                    .why = "only a drill proves that the copies can be read back",
                    .todo = "godwit doctor --drill " + checks.group()};
  if (group.last_drill.is_null()) {
    check.what = "no drill has been run on this node";
    return checks.flag(std::move(check));
  }
  const WallTime at(std::chrono::milliseconds(group.last_drill.value("at_ms", std::int64_t{0})));
  const Duration age = std::max<Duration>(node.now - at, Duration::zero());
  const std::string result = group.last_drill.value("result", "");
  check.what = fmt::format("the last drill, {} ago, ", format_duration(age));
  if (result == "failed") {
    check.what += "has failed";
    check.severity = Severity::problem;
  } else if (result != "proven") {
    check.what += "could not test every store";
  } else if (age > kMaxDrillAge) {
    check.what += "was too long ago";
  } else {
    return checks.pass("drill", check.what + "verified every store");
  }
  checks.flag(std::move(check));
}

void check_failover(const GroupFacts& group, CheckList& checks) {
  CheckResult check{.id = "failover",
                    .why = "if the primary is lost, writes fail until an operator intervenes"};
  if (!group.config.failover.automatic) {
    check.severity = Severity::advice;
    check.what = "automatic failover is off";
    check.todo = "set enable_failover = true, unless you prefer manual failover";
  } else if (!group.config.remote_stores().empty() && group.config.etcd.endpoints.empty() &&
             group.config.coordinator.url.empty()) {
    check.severity = Severity::advice;
    check.what = "automatic failover requires a witness or etcd";
    check.todo =
        "set coordinator = \"s3://BUCKET\" on all nodes, with a bucket at another location";
  } else if (std::ranges::count(group.config.stores, false, &StoreConfig::is_read_replica) < 2) {
    check.severity = Severity::warning;
    check.what = "no target may become primary: all are read replicas";
    check.todo = "remove is_read_replica from at least one target";
  } else if (has_problem(group, Problem::failover_paused) ||
             has_problem(group, Problem::coordinator)) {
    return;
  } else {
    return checks.pass("failover", "the config permits automatic failover");
  }
  checks.flag(std::move(check));
}

void check_access(const StoreProbe& probe, CheckList& checks) {
  if (!probe.asked) return;
  if (!probe.error) {
    return checks.pass("access", "write, read and remove succeeded", probe.store);
  }
  std::string todo = "check that the store is running and reachable from this machine";
  if (probe.error->code() == Code::no_space) todo = "free space on the store";
  if (probe.error->code() == Code::permission_denied) {
    todo =
        "for a bucket, check the keys and the policy; for a directory, check the owner and whether "
        "the disk is mounted read-only";
  }
  checks.flag({.id = "access",
               .severity = Severity::problem,
               .about = probe.store,
               .what = probe.error->to_string(),
               .why = "godwit must be able to write, read, list and remove at every store",
               .todo = std::move(todo)});
}

void check_witness(const Result<void>& probed, CheckList& checks) {
  if (probed)
    return checks.pass("witness", "the witness is readable, and enforces conditional writes");
  checks.flag(
      {.id = "witness",
       .severity = Severity::problem,
       .what = "the witness is unhealthy: " + probed.error().to_string(),
       .why = "without the witness, writes stop when any daemon is lost",
       .todo = "check that the bucket exists, and that this node may get and put its objects"});
}

void check_clock(const GroupFacts& group, const StoreProbe& probe, CheckList& checks) {
  if (!probe.clock_offset) return;
  const Duration offset = *probe.clock_offset;
  const Duration magnitude = std::chrono::abs(offset);
  if (magnitude <= kClockOffsetWarning)
    return checks.pass("clock", "the store's clock matches the local clock", probe.store);
  const char* direction = offset > Duration::zero() ? "ahead of" : "behind";
  checks.flag(
      {.id = "clock",
       .severity = magnitude > group.config.max_clock_drift ? Severity::problem : Severity::warning,
       .about = probe.store,
       .what = fmt::format("the store's clock is {} {} the local clock", format_duration(magnitude),
                           direction),
       .why = "the older of two external writes may be treated as the newer",
       .todo = "synchronize both clocks with NTP"});
}

/// Checks that every local target was recently compared with the primary.
void check_comparison(const NodeFacts& node, const GroupFacts& group, CheckList& checks) {
  bool all_recent = true;
  for (const TargetStatus& target : group.status.targets) {
    const auto& last = target.last_comparison;
    // Skip a target that another node serves: that node's daemon runs and checks the comparison.
    if (target.is_remote) continue;
    if (last && node.now - last->when <= kMaxComparisonAge) continue;
    all_recent = false;
    checks.flag(
        {.id = "comparison",
         .severity = Severity::advice,
         .about = target.name,
         .what = "last compared with the primary: " + comparison_of(target, node.now),
         .why = "only a comparison finds objects that bypassed godwit or that a store lost",
         .todo = fmt::format("godwit jobs verify {} --group {}", target.name, checks.group())});
  }
  if (all_recent)
    checks.pass("comparison", "every target was compared with the primary this month");
}

void check_detection(const GroupFacts& group, CheckList& checks) {
  if (group.detects)
    return checks.pass("detection", "external changes to the primary are detected");
  checks.flag(
      {.id = "detection",
       .severity = Severity::advice,
       .what = "external changes to the primary are not detected",
       .why = "only writes made through godwit are replicated",
       .todo = "set detect_changes = \"webhook, scan\" if other tools write to the primary"});
}

/// Checks whether acknowledged writes survive the loss of the primary.
void check_durability(const GroupFacts& group, CheckList& checks) {
  if (group.config.mode != Mode::async) {
    return checks.pass("promises", "an acknowledged write survives the loss of the primary");
  }
  checks.flag({.id = "promises",
               .severity = Severity::advice,
               .what = "recent writes exist only on the primary for a short time (mode async)",
               .why = "a failover can lose these writes, and damage backups that depend on them",
               .todo = "set mode = \"semi_sync\" for critical data"});
}

void check_versions(const GroupFacts& group, CheckList& checks) {
  const Duration retention = group.config.keep_versions;
  if (retention > Duration::zero()) {
    return checks.pass(
        "versions", "overwritten and removed versions are kept for " + format_duration(retention));
  }
  checks.flag(
      {.id = "versions",
       .severity = Severity::advice,
       .what = "older versions are kept only in buckets with S3 versioning",
       .why =
           "an accidental overwrite or removal is replicated to every store and cannot be undone",
       .todo = "set keep_versions = \"30d\"; godwit restore can then undo mistakes"});
}

void check_in_doubt(const GroupFacts& group, CheckList& checks) {
  if (group.status.in_doubt == 0)
    return checks.pass("in_doubt", "the outcome of every write is known");
  checks.flag(
      {.id = "in_doubt",
       .severity = Severity::warning,
       .what = fmt::format("{} keys are in doubt, after a crash or a request without a response",
                           group.status.in_doubt),
       .why = "the store may still apply them",
       .todo = "check that the store is reachable: godwit status " + checks.group()});
}

void check_group(const NodeFacts& node, const GroupFacts& group,
                 std::vector<CheckResult>& results) {
  CheckList checks(results, group.config.name);
  for (const Attention& problem : group.problems) checks.flag(check_of(problem));
  if (!group.open) return;
  check_copies(group, checks);
  check_regions(group, checks);
  check_drill(node, group, checks);
  if (has_primary(group)) {
    check_failover(group, checks);
    check_detection(group, checks);
    check_comparison(node, group, checks);
    check_durability(group, checks);
  }
  check_versions(group, checks);
  check_in_doubt(group, checks);
  if (group.witness) check_witness(*group.witness, checks);
  for (const StoreProbe& probe : group.probes) {
    check_access(probe, checks);
    check_clock(group, probe, checks);
  }
}

}  // namespace

std::vector<CheckResult> examine(const Facts& facts) {
  std::vector<CheckResult> results = facts.exposure;
  for (const GroupFacts& group : facts.groups) check_group(facts.node, group, results);
  CheckList checks(results, "");
  check_disk(facts, checks);
  check_api(facts.node, checks);
  std::ranges::stable_sort(results, std::greater(), &CheckResult::severity);
  return results;
}

}  // namespace godwit::daemon
