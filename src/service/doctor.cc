#include "service/doctor.h"

#include <algorithm>
#include <map>
#include <utility>

#include "base/bytes.h"
#include "base/duration.h"
#include "patroni/doctor.h"
#include "service/shapes.h"

namespace godwit::service {
namespace {

constexpr std::size_t kCopies = 3;
constexpr Duration kDrillAge = std::chrono::hours(24 * 31);
constexpr Duration kComparisonAge = kDrillAge;
/// Clock offset that causes a warning. An offset above `max_clock_drift` is a problem.
constexpr Duration kDrift = std::chrono::seconds(5);
constexpr Duration kScraped = std::chrono::minutes(10);
constexpr Bytes kLeastSpace = Bytes{512} * kMiB;

/// Collects the results for one group, one cluster or the daemon.
class Sheet {
 public:
  Sheet(std::vector<Checked>& all, std::string group) : all_(all), group_(std::move(group)) {}

  void well(const char* id, std::string what, const std::string& about = {}) {
    all_.push_back({.id = id, .group = group_, .about = about, .what = std::move(what)});
  }
  void wrong(Checked checked) {
    checked.group = group_;
    all_.push_back(std::move(checked));
  }
  [[nodiscard]] const std::string& group() const { return group_; }

 private:
  std::vector<Checked>& all_;
  std::string group_;
};

std::string percent(Bytes part, Bytes whole) {
  return std::to_string(whole == 0 ? 0 : part * 100 / whole) + " %";
}

void check_tokens(const NodeFacts& node, Sheet& sheet) {
  if (node.has_tokens) return sheet.well("tokens", "the API asks for a token");
  sheet.wrong(
      {.id = "tokens",
       .severity = Severity::advice,
       .what = "the API asks for no token",
       .why = "every user of this machine can read and remove objects, and move the primary",
       .todo = "set api.read_token_file and api.operate_token_file"});
}

void check_tls(const NodeFacts& node, Sheet& sheet) {
  if (node.has_tls) return sheet.well("tls", "the API speaks https");
  if (!node.reachable) return sheet.well("tls", "the API can be reached from this machine alone");
  sheet.wrong({.id = "tls",
               .severity = Severity::warning,
               .what = "the API can be reached by others, over plain http",
               .why = "who listens on the way has the token, and all that is put and read",
               .todo = "set api.certificate_file, or listen on 127.0.0.1 behind a proxy"});
}

void check_disk(const NodeFacts& node, Sheet& sheet) {
  if (!node.space) {
    sheet.wrong({.id = "disk",
                 .severity = Severity::advice,
                 .what = "nobody knows how much room the data directory has",
                 .why = "the catalogs need room, or no write is taken",
                 .todo = "look with df"});
    return;
  }
  const auto [free, total] = *node.space;
  const std::string what =
      format_bytes(free) + " free for the catalogs (" + percent(free, total) + ")";
  const bool full = free < kLeastSpace || free < total / 20;
  if (!full && free >= total / 20 * 3) return sheet.well("disk", what);
  sheet.wrong({.id = "disk",
               .severity = full ? Severity::problem : Severity::warning,
               .what = what,
               .why = "when the disk is full no write is taken any more",
               .todo = "make room where node.data_dir is, or give it a disk of its own"});
}

void check_watched(const NodeFacts& node, Sheet& sheet) {
  const Duration unwatched = std::min(node.up, node.since_scrape.value_or(node.up));
  if (unwatched < kScraped) return sheet.well("alerts", "somebody asks for /metrics");
  sheet.wrong({.id = "alerts",
               .severity = Severity::advice,
               .what = "nobody has asked for /metrics for " + format_duration(unwatched),
               .why = "a lag or a failover at night is seen by nobody",
               .todo = "let Prometheus scrape it, with the alerts of packaging/prometheus"});
}

/// Without a primary, all stores accept writes and are listed in `targets`.
bool has_primary(const GroupFacts& group) {
  return group.status.topology == Topology::primary_replica;
}

void check_copies(const GroupFacts& group, Sheet& sheet) {
  const std::size_t copies = group.status.targets.size() + (has_primary(group) ? 1 : 0);
  const std::string what = std::to_string(copies) + (copies == 1 ? " copy" : " copies");
  if (copies >= kCopies) return sheet.well("copies", what);
  sheet.wrong({.id = "copies",
               .severity = Severity::warning,
               .what = what + " of each object, fewer than " + std::to_string(kCopies),
               .why = "while one store is away, the other is the only one",
               .todo = "add a target in another region"});
}

void check_regions(const GroupFacts& group, Sheet& sheet) {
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
    sheet.wrong({.id = "regions",
                 .severity = Severity::warning,
                 .what = all + " are in one region, " + region,
                 .why = "what takes the region away takes all of them",
                 .todo = "move one to another region, or correct its `region` in the config"});
  }
  if (apart) sheet.well("regions", "every store is in a region of its own");
}

void check_drill(const NodeFacts& node, const GroupFacts& group, Sheet& sheet) {
  Checked found{.id = "drill",
                .severity = Severity::warning,
                .why = "a copy that was never read back is a hope",
                .todo = "godwit drill " + sheet.group()};
  if (group.last_drill.is_null()) {
    found.what = "no drill was ever made";
    return sheet.wrong(std::move(found));
  }
  const WallTime at(std::chrono::milliseconds(group.last_drill.value("at_ms", std::int64_t{0})));
  const Duration age = std::max<Duration>(node.now - at, Duration::zero());
  const std::string result = group.last_drill.value("result", "");
  found.what = "the last drill, " + format_duration(age) + " ago, ";
  if (result == "failed") {
    found.what += "has failed";
    found.severity = Severity::problem;
  } else if (result != "proven") {
    found.what += "could not try every store";
  } else if (age > kDrillAge) {
    found.what += "was too long ago";
  } else {
    return sheet.well("drill", found.what + "has proven every store");
  }
  sheet.wrong(std::move(found));
}

void check_failover(const GroupFacts& group, Sheet& sheet) {
  Checked found{.id = "failover",
                .why = "when the primary is lost no write is taken until somebody wakes up"};
  const auto can_lead = [](const ReplicaTarget& target) { return !target.is_read_replica; };
  if (!group.config.failover.automatic) {
    found.severity = Severity::advice;
    found.what = "automatic failover is off";
    found.todo = "enable_failover = true, unless you want to decide each time";
  } else if (!group.config.remote_stores().empty() && group.config.etcd.endpoints.empty()) {
    found.severity = Severity::advice;
    found.what = "without etcd no failover happens by itself";
    found.todo = "etcd = [\"http://HOST:2379\"] on all nodes";
  } else if (std::ranges::none_of(group.config.targets, can_lead)) {
    found.severity = Severity::warning;
    found.what = "no target may become primary: all are read replicas";
    found.todo = "take is_read_replica from one of them";
  } else {
    return sheet.well("failover", "another store becomes primary by itself");
  }
  sheet.wrong(std::move(found));
}

void check_home(const GroupFacts& group, Sheet& sheet) {
  const std::string& home = group.config.primary.name;
  if (group.status.primary == home) return sheet.well("home", "the primary is " + home);
  sheet.wrong({.id = "home",
               .severity = Severity::advice,
               .what = "the primary is " + group.status.primary + ", the config says " + home,
               .why = "writers may be far from it",
               .todo = "godwit failback --group " + sheet.group() + ", when " + home + " is well"});
}

Severity severity_of(const std::string& kind) {
  const bool waits = kind == "paused" || kind == "lag" || kind == "queue" || kind == "conflicts" ||
                     kind == "extra" || kind == "removals_held";
  return waits ? Severity::warning : Severity::problem;
}

const char* why_it_matters(const std::string& kind) {
  if (kind == "writes_refused")
    return "nothing new is taken, and no other store takes over by itself";
  if (kind == "conflicts") return "the version that is read may not be the one that should stay";
  if (kind == "removals_held") return "one store lacks objects that the others still keep";
  if (kind == "extra") return "they are not read, and no other store has them";
  return "until it is mended there is a copy less than you count on";
}

/// Reports the same problems as `godwit status`.
void check_attention(const GroupFacts& group, Sheet& sheet) {
  const auto all = attention_of(group.status, group.config, group.scan_trouble);
  if (all.empty()) sheet.well("attention", "nothing of it needs attention");
  for (const Attention& each : all) {
    sheet.wrong({.id = each.kind,
                 .severity = severity_of(each.kind),
                 .about = each.target,
                 .what = each.message,
                 .why = why_it_matters(each.kind),
                 .todo = each.todo});
  }
}

void check_access(const StoreProbe& probe, Sheet& sheet) {
  if (!probe.asked) return;
  if (!probe.error) {
    return sheet.well("access", "can be written, read and removed from", probe.store);
  }
  std::string todo = "is it up, and can this machine reach it?";
  if (probe.error->code() == Code::no_space) todo = "make room there";
  if (probe.error->code() == Code::permission_denied) {
    todo =
        "of a bucket check the keys and the policy; of a directory its owner, and whether its disk "
        "is mounted read-only";
  }
  sheet.wrong({.id = "access",
               .severity = Severity::problem,
               .about = probe.store,
               .what = probe.error->to_string(),
               .why = "godwit must be able to write, read, list and remove at every store",
               .todo = std::move(todo)});
}

void check_clock(const GroupFacts& group, const StoreProbe& probe, Sheet& sheet) {
  if (!probe.clock_offset) return;
  const Duration offset = *probe.clock_offset;
  const Duration size = offset < Duration::zero() ? -offset : offset;
  if (size <= kDrift) return sheet.well("clock", "its clock is as ours", probe.store);
  const bool ahead = offset > Duration::zero();
  sheet.wrong(
      {.id = "clock",
       .severity = size > group.config.max_clock_drift ? Severity::problem : Severity::warning,
       .about = probe.store,
       .what =
           "its clock is " + format_duration(size) + (ahead ? " ahead of" : " behind") + " ours",
       .why = "of what others write there, the wrong one of two may count as newer",
       .todo = "let NTP keep the clocks, here and there"});
}

/// Only a comparison finds writes that bypassed godwit and objects that a store has lost.
void check_comparison(const NodeFacts& node, const GroupFacts& group, Sheet& sheet) {
  bool recent = true;
  for (const TargetStatus& target : group.status.targets) {
    const auto& last = target.last_comparison;
    // A remote target is compared by its own daemon.
    if (target.is_remote) continue;
    if (last && node.now - last->when <= kComparisonAge) continue;
    recent = false;
    sheet.wrong({.id = "comparison",
                 .severity = Severity::advice,
                 .about = target.name,
                 .what = "last compared with the primary: " + comparison_of(target, node.now),
                 .why = "what went past godwit, or was lost by a store, is found by that alone",
                 .todo = "godwit jobs verify " + target.name + " --group " + sheet.group()});
  }
  if (recent) sheet.well("comparison", "every target was compared with the primary this month");
}

void check_detection(const GroupFacts& group, Sheet& sheet) {
  if (group.detects) return sheet.well("detection", "what others write to the primary is found");
  sheet.wrong({.id = "detection",
               .severity = Severity::advice,
               .what = "what others write to the primary is not looked for",
               .why = "only what is written through godwit is replicated",
               .todo = "detect_changes = \"webhook, scan\", if others write there"});
}

/// Checks whether acknowledged writes survive the loss of the primary.
void check_promises(const GroupFacts& group, Sheet& sheet) {
  if (group.config.mode != Mode::async) {
    return sheet.well("promises", "an acknowledged write survives the loss of the primary");
  }
  sheet.wrong({.id = "promises",
               .severity = Severity::advice,
               .what = "the last writes are at the primary alone for a moment (mode async)",
               .why = "if it is lost for good just then, they are lost",
               .todo = "mode = \"semi_sync\" for what is critical"});
}

void check_versions(const GroupFacts& group, Sheet& sheet) {
  const Duration kept = group.config.keep_versions;
  if (kept > Duration::zero()) {
    return sheet.well("versions",
                      "what is overwritten or removed is kept for " + format_duration(kept));
  }
  sheet.wrong(
      {.id = "versions",
       .severity = Severity::advice,
       .what = "older versions are not kept",
       .why = "what somebody overwrites or removes by mistake is gone from every store at once",
       .todo = "keep_versions = \"30d\"; then godwit restore brings it back"});
}

void check_in_doubt(const GroupFacts& group, Sheet& sheet) {
  if (group.status.in_doubt == 0)
    return sheet.well("in_doubt", "the outcome of every write is known");
  sheet.wrong(
      {.id = "in_doubt",
       .severity = Severity::warning,
       .what = std::to_string(group.status.in_doubt) + " writes of which the answer was lost",
       .why = "they are settled when the store answers; until then their keys wait",
       .todo = "see whether it does: godwit status " + sheet.group()});
}

void check_group(const NodeFacts& node, const GroupFacts& group, std::vector<Checked>& all) {
  Sheet sheet(all, group.config.name);
  if (!group.open) {
    sheet.wrong({.id = "open",
                 .severity = Severity::problem,
                 .what = "it is not open yet",
                 .why = "nothing is taken or replicated before",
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

void check_cluster(const NodeFacts& node, const ClusterFacts& cluster, std::vector<Checked>& all) {
  if (!cluster.state) {
    return Sheet(all, cluster.name)
        .wrong({.id = "patroni",
                .severity = Severity::problem,
                .what = cluster.trouble,
                .why = "a leader that dies is replaced at Patroni's own pace",
                .todo = "see whether its etcd answers: godwit pg status " + cluster.name});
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

std::vector<Checked> examine(const Facts& facts) {
  std::vector<Checked> all;
  for (const GroupFacts& group : facts.groups) check_group(facts.node, group, all);
  for (const ClusterFacts& cluster : facts.clusters) check_cluster(facts.node, cluster, all);
  Sheet sheet(all, "");
  check_disk(facts.node, sheet);
  check_tokens(facts.node, sheet);
  check_tls(facts.node, sheet);
  check_watched(facts.node, sheet);
  std::ranges::stable_sort(all, std::greater(), &Checked::severity);
  return all;
}

Shape shape_of(const Checked& check) {
  return {"Check",
          {{"id", check.id, "stays as it is"},
           {"severity", {to_string(check.severity), "ok|advice|warning|problem"}},
           {"group", if_any(check.group)},
           {"about", if_any(check.about), "a store"},
           {"what", check.what},
           {"why", if_any(check.why)},
           {"todo", if_any(check.todo)}}};
}

Json shape(const std::vector<Checked>& checks) {
  const Severity worst = checks.empty() ? Severity::ok : checks.front().severity;
  return {{"severity", to_string(worst)}, {"checks", JsonValue(checks).json}};
}

}  // namespace godwit::service
