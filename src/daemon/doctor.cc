#include "daemon/doctor.h"

#include <algorithm>
#include <map>
#include <utility>

#include "base/bytes.h"
#include "base/duration.h"
#include "daemon/shapes.h"
#include "patroni/doctor.h"

namespace godwit::daemon {
namespace {

constexpr std::size_t kCopies = 3;
constexpr Duration kDrillAge = std::chrono::hours(24 * 31);
constexpr Duration kComparisonAge = kDrillAge;
/// Clock offset that causes a warning. An offset above `max_clock_drift` is a problem.
constexpr Duration kDrift = std::chrono::seconds(5);
constexpr Duration kScraped = std::chrono::minutes(10);
constexpr Bytes kMinFreeSpace = Bytes{512} * kMiB;

/// Collects the results for one group, one cluster or the daemon.
class CheckList {
 public:
  CheckList(std::vector<CheckResult>& all, std::string group)
      : all_(all), group_(std::move(group)) {}

  void pass(const char* id, std::string what, const std::string& about = {}) {
    all_.push_back({.id = id, .group = group_, .about = about, .what = std::move(what)});
  }
  void flag(CheckResult checked) {
    checked.group = group_;
    all_.push_back(std::move(checked));
  }
  [[nodiscard]] const std::string& group() const { return group_; }

 private:
  std::vector<CheckResult>& all_;
  std::string group_;
};

std::string percent(Bytes part, Bytes whole) {
  return std::to_string(whole == 0 ? 0 : part * 100 / whole) + " %";
}

void check_tokens(const NodeFacts& node, CheckList& sheet) {
  if (node.has_tokens) return sheet.pass("tokens", "the API requires a token");
  sheet.flag({.id = "tokens",
              .severity = Severity::advice,
              .what = "the API requires no token",
              .why = "every user of this machine can read and remove objects, and move the primary",
              .todo = "set api.read_token_file and api.operate_token_file"});
}

void check_tls(const NodeFacts& node, CheckList& sheet) {
  if (node.has_tls) return sheet.pass("tls", "the API uses https");
  if (!node.reachable) return sheet.pass("tls", "the API is reachable only from this machine");
  sheet.flag({.id = "tls",
              .severity = Severity::warning,
              .what = "the API is reachable from other hosts over plain http",
              .why = "an eavesdropper can read the token and all transferred objects",
              .todo = "set api.certificate_file, or listen on 127.0.0.1 behind a proxy"});
}

void check_disk(const NodeFacts& node, CheckList& sheet) {
  if (!node.space) {
    sheet.flag({.id = "disk",
                .severity = Severity::advice,
                .what = "the free space of the data directory is unknown",
                .why = "writes fail if the catalogs run out of space",
                .todo = "check the free space with df"});
    return;
  }
  const auto [free, total] = *node.space;
  const std::string what =
      format_bytes(free) + " free for the catalogs (" + percent(free, total) + ")";
  const bool full = free < kMinFreeSpace || free < total / 20;
  if (!full && free >= total / 20 * 3) return sheet.pass("disk", what);
  sheet.flag({.id = "disk",
              .severity = full ? Severity::problem : Severity::warning,
              .what = what,
              .why = "writes fail when the disk is full",
              .todo = "free space on the disk of node.data_dir, or use a dedicated disk"});
}

void check_watched(const NodeFacts& node, CheckList& sheet) {
  const Duration unwatched = std::min(node.up, node.since_scrape.value_or(node.up));
  if (unwatched < kScraped) return sheet.pass("alerts", "/metrics is being scraped");
  sheet.flag(
      {.id = "alerts",
       .severity = Severity::advice,
       .what = "/metrics has not been scraped for " + format_duration(unwatched),
       .why = "lag and failovers go unnoticed without monitoring",
       .todo = "scrape /metrics with Prometheus and load the alerts in packaging/prometheus"});
}

/// Without a primary, all stores accept writes and are listed in `targets`.
bool has_primary(const GroupFacts& group) {
  return group.status.topology == Topology::primary_replica;
}

void check_copies(const GroupFacts& group, CheckList& sheet) {
  const std::size_t copies = group.status.targets.size() + (has_primary(group) ? 1 : 0);
  const std::string what = std::to_string(copies) + (copies == 1 ? " copy" : " copies");
  if (copies >= kCopies) return sheet.pass("copies", what);
  sheet.flag({.id = "copies",
              .severity = Severity::warning,
              .what = what + " of each object, fewer than " + std::to_string(kCopies),
              .why = "while one store is unreachable, there is no redundancy",
              .todo = "add a target in another region"});
}

void check_regions(const GroupFacts& group, CheckList& sheet) {
  std::map<std::string, std::vector<std::string>> stores;
  if (has_primary(group)) {
    stores[group.status.primary_region].push_back(group.status.primary);
  }
  for (const TargetStatus& target : group.status.targets) {
    stores[target.region].push_back(target.name);
  }
  bool apart = true;
  for (const auto& [region, names] : stores) {
    if (names.size() < 2 || region.empty()) continue;
    apart = false;
    std::string all;
    for (const std::string& name : names) all += (all.empty() ? "" : ", ") + name;
    sheet.flag({.id = "regions",
                .severity = Severity::warning,
                .what = all + " are in one region, " + region,
                .why = "an outage of that region affects all of these stores",
                .todo = "move a store to another region, or correct its `region` in the config"});
  }
  if (apart) sheet.pass("regions", "every store is in a different region");
}

void check_drill(const NodeFacts& node, const GroupFacts& group, CheckList& sheet) {
  CheckResult found{.id = "drill",
                    .severity = Severity::warning,
                    .why = "only a drill proves that the copies can be read back",
                    .todo = "godwit drill " + sheet.group()};
  if (group.last_drill.is_null()) {
    found.what = "no drill has been run";
    return sheet.flag(std::move(found));
  }
  const WallTime at(std::chrono::milliseconds(group.last_drill.value("at_ms", std::int64_t{0})));
  const Duration age = std::max<Duration>(node.now - at, Duration::zero());
  const std::string result = group.last_drill.value("result", "");
  found.what = "the last drill, " + format_duration(age) + " ago, ";
  if (result == "failed") {
    found.what += "has failed";
    found.severity = Severity::problem;
  } else if (result != "proven") {
    found.what += "could not test every store";
  } else if (age > kDrillAge) {
    found.what += "was too long ago";
  } else {
    return sheet.pass("drill", found.what + "verified every store");
  }
  sheet.flag(std::move(found));
}

void check_failover(const GroupFacts& group, CheckList& sheet) {
  CheckResult found{.id = "failover",
                    .why = "if the primary is lost, writes fail until an operator intervenes"};
  const auto can_lead = [](const ReplicaTarget& target) { return !target.is_read_replica; };
  if (!group.config.failover.automatic) {
    found.severity = Severity::advice;
    found.what = "automatic failover is off";
    found.todo = "set enable_failover = true, unless you prefer manual failover";
  } else if (!group.config.remote_stores().empty() && group.config.etcd.endpoints.empty()) {
    found.severity = Severity::advice;
    found.what = "automatic failover requires etcd";
    found.todo = "etcd = [\"http://HOST:2379\"] on all nodes";
  } else if (std::ranges::none_of(group.config.targets, can_lead)) {
    found.severity = Severity::warning;
    found.what = "no target may become primary: all are read replicas";
    found.todo = "remove is_read_replica from at least one target";
  } else {
    return sheet.pass("failover", "automatic failover is on");
  }
  sheet.flag(std::move(found));
}

void check_home(const GroupFacts& group, CheckList& sheet) {
  const std::string& home = group.config.primary.name;
  if (group.status.primary == home) return sheet.pass("home", "the primary is " + home);
  sheet.flag(
      {.id = "home",
       .severity = Severity::advice,
       .what = "the primary is " + group.status.primary + ", but the configured primary is " + home,
       .why = "writers may be far from the current primary",
       .todo = "godwit failback --group " + sheet.group() + ", when " + home + " is healthy"});
}

Severity severity_of(const std::string& kind) {
  const bool waits = kind == "paused" || kind == "lag" || kind == "queue" || kind == "conflicts" ||
                     kind == "extra" || kind == "removals_held";
  return waits ? Severity::warning : Severity::problem;
}

const char* why_it_matters(const std::string& kind) {
  if (kind == "writes_refused") return "new writes fail, and no automatic failover follows";
  if (kind == "conflicts") return "reads may return the wrong version of a conflict";
  if (kind == "removals_held")
    return "one store is missing objects that the other stores still hold";
  if (kind == "extra") return "extra objects are not served and not replicated";
  return "redundancy is reduced until the problem is fixed";
}

/// Reports the same problems as `godwit status`.
void check_attention(const GroupFacts& group, CheckList& sheet) {
  const auto all = attention_of(group.status, group.config, group.last_scan_error);
  if (all.empty()) sheet.pass("attention", "nothing in the group needs attention");
  for (const Attention& each : all) {
    sheet.flag({.id = each.kind,
                .severity = severity_of(each.kind),
                .about = each.target,
                .what = each.message,
                .why = why_it_matters(each.kind),
                .todo = each.todo});
  }
}

void check_access(const StoreProbe& probe, CheckList& sheet) {
  if (!probe.asked) return;
  if (!probe.error) {
    return sheet.pass("access", "write, read and remove succeeded", probe.store);
  }
  std::string todo = "check that the store is running and reachable from this machine";
  if (probe.error->code() == Code::no_space) todo = "free space on the store";
  if (probe.error->code() == Code::permission_denied) {
    todo =
        "for a bucket, check the keys and the policy; for a directory, check the owner and whether "
        "the disk is mounted read-only";
  }
  sheet.flag({.id = "access",
              .severity = Severity::problem,
              .about = probe.store,
              .what = probe.error->to_string(),
              .why = "godwit must be able to write, read, list and remove at every store",
              .todo = std::move(todo)});
}

void check_clock(const GroupFacts& group, const StoreProbe& probe, CheckList& sheet) {
  if (!probe.clock_offset) return;
  const Duration offset = *probe.clock_offset;
  const Duration size = offset < Duration::zero() ? -offset : offset;
  if (size <= kDrift)
    return sheet.pass("clock", "the store's clock matches the local clock", probe.store);
  const bool ahead = offset > Duration::zero();
  sheet.flag(
      {.id = "clock",
       .severity = size > group.config.max_clock_drift ? Severity::problem : Severity::warning,
       .about = probe.store,
       .what = "the store's clock is " + format_duration(size) + (ahead ? " ahead of" : " behind") +
               " the local clock",
       .why = "the older of two external writes may be treated as the newer",
       .todo = "synchronize both clocks with NTP"});
}

/// Only a comparison finds writes that bypassed godwit and objects that a store has lost.
void check_comparison(const NodeFacts& node, const GroupFacts& group, CheckList& sheet) {
  bool recent = true;
  for (const TargetStatus& target : group.status.targets) {
    const auto& last = target.last_comparison;
    // A remote target is compared by its own daemon.
    if (target.is_remote) continue;
    if (last && node.now - last->when <= kComparisonAge) continue;
    recent = false;
    sheet.flag({.id = "comparison",
                .severity = Severity::advice,
                .about = target.name,
                .what = "last compared with the primary: " + comparison_of(target, node.now),
                .why = "only a comparison finds objects that bypassed godwit or that a store lost",
                .todo = "godwit jobs verify " + target.name + " --group " + sheet.group()});
  }
  if (recent) sheet.pass("comparison", "every target was compared with the primary this month");
}

void check_detection(const GroupFacts& group, CheckList& sheet) {
  if (group.detects) return sheet.pass("detection", "external changes to the primary are detected");
  sheet.flag(
      {.id = "detection",
       .severity = Severity::advice,
       .what = "external changes to the primary are not detected",
       .why = "only writes made through godwit are replicated",
       .todo = "set detect_changes = \"webhook, scan\" if other tools write to the primary"});
}

/// Checks whether acknowledged writes survive the loss of the primary.
void check_promises(const GroupFacts& group, CheckList& sheet) {
  if (group.config.mode != Mode::async) {
    return sheet.pass("promises", "an acknowledged write survives the loss of the primary");
  }
  sheet.flag({.id = "promises",
              .severity = Severity::advice,
              .what = "recent writes exist only on the primary for a short time (mode async)",
              .why = "these writes are lost if the primary fails permanently",
              .todo = "set mode = \"semi_sync\" for critical data"});
}

void check_versions(const GroupFacts& group, CheckList& sheet) {
  const Duration kept = group.config.keep_versions;
  if (kept > Duration::zero()) {
    return sheet.pass("versions",
                      "overwritten and removed versions are kept for " + format_duration(kept));
  }
  sheet.flag(
      {.id = "versions",
       .severity = Severity::advice,
       .what = "older versions are not kept",
       .why =
           "an accidental overwrite or removal is replicated to every store and cannot be undone",
       .todo = "set keep_versions = \"30d\"; godwit restore can then undo mistakes"});
}

void check_in_doubt(const GroupFacts& group, CheckList& sheet) {
  if (group.status.in_doubt == 0)
    return sheet.pass("in_doubt", "the outcome of every write is known");
  sheet.flag({.id = "in_doubt",
              .severity = Severity::warning,
              .what = std::to_string(group.status.in_doubt) +
                      " writes are in doubt (no response from the store)",
              .why = "their keys are blocked until the store responds",
              .todo = "check that the store is reachable: godwit status " + sheet.group()});
}

void check_group(const NodeFacts& node, const GroupFacts& group, std::vector<CheckResult>& all) {
  CheckList sheet(all, group.config.name);
  if (!group.open) {
    sheet.flag({.id = "open",
                .severity = Severity::problem,
                .what = "the group is not open yet",
                .why = "writes and replication start only when the group is open",
                .todo = "wait, or see the log"});
    return;
  }
  check_attention(group, sheet);
  check_copies(group, sheet);
  check_regions(group, sheet);
  check_drill(node, group, sheet);
  if (has_primary(group)) {
    check_failover(group, sheet);
    check_home(group, sheet);
    check_detection(group, sheet);
    check_comparison(node, group, sheet);
    check_promises(group, sheet);
  }
  check_versions(group, sheet);
  check_in_doubt(group, sheet);
  for (const StoreProbe& probe : group.probes) {
    check_access(probe, sheet);
    check_clock(group, probe, sheet);
  }
}

void check_cluster(const NodeFacts& node, const ClusterFacts& cluster,
                   std::vector<CheckResult>& all) {
  if (!cluster.state) {
    return CheckList(all, cluster.name)
        .flag({.id = "patroni",
               .severity = Severity::problem,
               .what = cluster.trouble,
               .why = "failover of a dead leader depends on Patroni's own timeouts",
               .todo =
                   "check that the cluster's etcd is reachable: godwit pg status " + cluster.name});
  }
  for (postgres::Finding& each : patroni::judge(*cluster.state, node.now)) {
    all.push_back({.id = std::move(each.id),
                   .severity = each.severity,
                   .group = cluster.name,
                   .about = std::move(each.about),
                   .what = std::move(each.what),
                   .why = std::move(each.why),
                   .todo = std::move(each.todo)});
  }
}

}  // namespace

std::vector<CheckResult> examine(const Facts& facts) {
  std::vector<CheckResult> all;
  for (const GroupFacts& group : facts.groups) check_group(facts.node, group, all);
  for (const ClusterFacts& cluster : facts.clusters) check_cluster(facts.node, cluster, all);
  CheckList sheet(all, "");
  check_disk(facts.node, sheet);
  check_tokens(facts.node, sheet);
  check_tls(facts.node, sheet);
  check_watched(facts.node, sheet);
  std::ranges::stable_sort(all, std::greater(), &CheckResult::severity);
  return all;
}

Shape shape_of(const CheckResult& check) {
  return {"Check",
          {{"id", check.id, "stable identifier of the check"},
           {"severity", {to_string(check.severity), "ok|advice|warning|problem"}},
           {"group", if_any(check.group)},
           {"about", if_any(check.about), "the store concerned"},
           {"what", check.what},
           {"why", if_any(check.why)},
           {"todo", if_any(check.todo)}}};
}

Json shape(const std::vector<CheckResult>& checks) {
  const Severity worst = checks.empty() ? Severity::ok : checks.front().severity;
  return {{"severity", to_string(worst)}, {"checks", JsonValue(checks).json}};
}

}  // namespace godwit::daemon
