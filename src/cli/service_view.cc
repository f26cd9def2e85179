#include "cli/service_view.h"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>

#include "base/duration.h"
#include "cli/common/json_fields.h"
#include "cli/common/layout.h"
#include "cli/output.h"

namespace godwit::cli {
namespace {

/// Maximum number of writes to list that a failover may lose. The rest are only counted.
constexpr std::size_t kMaxListedWrites = 20;

const ServiceJson& targets_of(const ServiceJson& group) { return list_of(group, "targets"); }

/// Describes the quorums of a group that has no primary.
std::string quorums_of(const ServiceJson& group) {
  const std::uint64_t write = count_of(group, "write_quorum");
  const std::uint64_t read = count_of(group, "read_quorum");
  std::string text =
      fmt::format("any of {} accepts writes", counted(targets_of(group).size(), "store"));
  if (write > 1) text += fmt::format("; {} must acknowledge a write", write);
  if (read > 1) text += fmt::format("; {} must respond to a read", read);
  return text;
}

std::string tasks_of(const ServiceJson& target) {
  return is_unknown(target, "tasks") ? "unknown" : count_text(target, "tasks");
}

/// Returns a target's state. An active target that is leaving or not in sync shows that instead.
std::string target_state_of(const ServiceJson& target) {
  std::string state = text_of(target, "state");
  const std::string standing = text_of(target, "standing");
  if (state != "active") return state;
  if (target.value("leaving", false)) return "leaving";
  return standing.empty() || standing == "in_sync" ? state : standing;
}

/// Returns the progress of a target or a new primary that is syncing, and "" for any other.
std::string sync_text_of(const ServiceJson& owner) {
  return owner.contains("sync") ? text_of(owner["sync"], "text") : "";
}

/// Describes the witness. Returns "" if the group has no witness.
std::string witness_text(const ServiceJson& group) {
  if (!group.contains("witness")) return "";
  return fmt::format("  witness: {} ({})\n", text_of(group, "witness"),
                     text_of(group, "witness_health"));
}

/// Describes the last failover. Returns "" if there has been no failover.
std::string failover_text(const ServiceJson& group) {
  const std::string when = text_of(group, "last_failover");
  return when.empty() ? "" : fmt::format("  last failover: {}\n", when);
}

/// Describes a pending automatic failback. Returns "" if there is none.
std::string failback_text(const ServiceJson& group) {
  if (!group.contains("failback")) return "";
  const std::chrono::duration<double, std::milli> wait(number_of(group["failback"], "wait_ms"));
  return fmt::format("  failback: once {} has been in sync for {}\n",
                     text_of(group, "configured_primary"),
                     format_duration(std::chrono::round<Duration>(wait)));
}

/// Lists the targets that lack acknowledged writes, which a failover would lose.
std::string failover_loss_text(const ServiceJson& group) {
  std::string text;
  for (const ServiceJson& target : targets_of(group)) {
    const std::uint64_t writes = count_of(target, "writes_at_risk");
    if (writes == 0) continue;
    text += fmt::format("  a failover to {} could lose {}\n", text_of(target, "name"),
                        counted(writes, "write"));
  }
  return text;
}

/// Lists the recovery point of each target that has one.
std::string recovery_points_text(const ServiceJson& group) {
  std::string text;
  for (const ServiceJson& target : targets_of(group)) {
    if (!target.contains("recovery_point")) continue;
    text += fmt::format("  recovery point of {}: {}\n", text_of(target, "name"),
                        text_of(target, "recovery_point"));
  }
  return text;
}

/// Describes the last scrub of each store that has had one.
std::string scrubs_text(const ServiceJson& group) {
  std::string text;
  for (const ServiceJson& scrub : list_of(group, "scrubs")) {
    const std::string finished = text_of(scrub, "finished");
    const std::string pass =
        finished.empty()
            ? "not finished yet"
            : fmt::format("read {} at {}", counted(count_of(scrub, "objects"), "object"), finished);
    text += fmt::format("  scrub of {}: {}; {} repaired, {} damaged\n", text_of(scrub, "store"),
                        pass, count_of(scrub, "repaired"), count_of(scrub, "damaged"));
  }
  return text;
}

std::string left_out_text(const ServiceJson& group) {
  const std::uint64_t count = count_of(group, "left_out");
  if (count == 0) return "";
  return fmt::format("  no copy of {}, such as symbolic links: godwit review --kind no_copy\n",
                     counted(count, "name"));
}

/// Lists the release of each node. Returns "" for a group with one node.
std::string node_versions_text(const ServiceJson& group) {
  std::vector<std::string> nodes;
  for (const ServiceJson& node : list_of(group, "nodes")) {
    nodes.push_back(fmt::format("{} {} (protocol {})", text_of(node, "store"),
                                text_of(node, "release"), count_of(node, "newest_protocol")));
  }
  return nodes.size() < 2 ? "" : fmt::format("  nodes: {}\n", fmt::join(nodes, ", "));
}

/// Lists the shards of each node in this region. Returns "" for a group without shards or standbys.
std::string owners_text(const ServiceJson& group) {
  std::map<std::string, std::vector<std::size_t>> shards;
  for (std::size_t index = 0; const ServiceJson& shard : list_of(group, "shards"))
    shards[text_of(shard, "owner")].push_back(index++);
  std::vector<std::string> owners;
  for (const auto& [node, indexes] : shards)
    owners.push_back(
        fmt::format("{} on {}", fmt::join(indexes, " "), node.empty() ? "no node" : node));
  return owners.empty() ? ""
                        : fmt::format("  shards in this region: {}\n", fmt::join(owners, ", "));
}

/// Lists each region's round trip. Returns "" for a group with one node.
std::string distances_text(const ServiceJson& group) {
  std::vector<std::string> regions;
  for (const ServiceJson& target : targets_of(group)) {
    if (!target.contains("round_trip_ms")) continue;
    regions.push_back(fmt::format("{} {:.0f} ms{}", text_of(target, "name"),
                                  number_of(target, "round_trip_ms"),
                                  target.value("reads_locally", false) ? " (reads locally)" : ""));
  }
  if (regions.empty() || list_of(group, "nodes").size() < 2) return "";
  const char* const end = text_of(group, "primary").empty() ? "this node" : "the primary";
  return fmt::format("  round trip to {}: {}\n", end, fmt::join(regions, ", "));
}

bool has_primary(const ServiceJson& group) {
  const std::string topology = text_of(group, "topology");
  return topology != "multi_primary" && topology != "leaderless";
}

/// Formats the table of targets, without the columns that would add no information.
std::string targets_table(const ServiceJson& group) {
  std::vector<std::vector<std::string>> rows = {{has_primary(group) ? "TARGET" : "STORE", "REGION",
                                                 "HEALTH", "STATE", "LAG", "QUEUE",
                                                 "LAST COMPARED"}};
  bool shows_region = false;
  // Without a primary, stores are compared only on request, so there may be no comparison to show.
  bool shows_comparison = has_primary(group);
  for (const ServiceJson& target : targets_of(group)) {
    rows.push_back({text_of(target, "name"), text_of(target, "region"), text_of(target, "health"),
                    target_state_of(target), lag_of(target), tasks_of(target),
                    text_of(target, "compared")});
    if (text_of(target, "region") != text_of(target, "name")) shows_region = true;
    if (target.contains("last_comparison")) shows_comparison = true;
  }
  for (auto& row : rows) {
    if (!shows_comparison) row.pop_back();
    if (!shows_region) row.erase(row.begin() + 1);
  }
  return fitted_table(rows, 1);
}

/// Returns true if a problem of the group describes `target`, and so gives any error of its note.
bool is_described_by_problem(const ServiceJson& group, const ServiceJson& target) {
  return std::ranges::any_of(list_of(group, "attention"), [&](const ServiceJson& problem) {
    return text_of(problem, "target") == text_of(target, "name");
  });
}

/// Summarizes each target that the list of problems does not describe.
std::string notes_text(const ServiceJson& group) {
  std::string text;
  for (const ServiceJson& target : targets_of(group)) {
    if (is_described_by_problem(group, target)) continue;
    text += fmt::format("  {}: {}\n", text_of(target, "name"), text_of(target, "note"));
  }
  return text.empty() ? "" : "\n" + text;
}

/// Counts the holes of the store that a switchover promotes. A failover reports holes as missing.
std::uint64_t kept_holes(const ServiceJson& report, const ServiceJson& group) {
  if (text_of(report, "kind") == "failover") return 0;
  for (const ServiceJson& target : targets_of(group)) {
    if (text_of(target, "name") == text_of(report, "to")) return count_of(target, "holes");
  }
  return 0;
}

/// Describes how many keys the new primary is missing, and how many of them other stores have.
std::string missing_keys_text(const ServiceJson& report, const ServiceJson& group) {
  const bool dry = report.value("dry_run", true);
  const std::uint64_t lacking = count_of(report, "lacking");
  const std::string to = "  " + text_of(report, "to");
  if (const std::uint64_t holes = kept_holes(report, group); holes > 0) {
    return fmt::format("{} has {}, whose data is read from another store; see `godwit review`.\n",
                       to, counted(holes, "hole"));
  }
  if (lacking == 0) return to + " has every write made through godwit.\n";
  if (dry && text_of(report, "kind") == "switchover") {
    return fmt::format("{} has yet to copy {} from {}.\n", to, counted(lacking, "key"),
                       text_of(report, "from"));
  }
  return fmt::format("{} {} missing {}.\n", to, dry ? "is" : "was", counted(lacking, "write"));
}

/// Describes what a failover to a store without a complete copy leaves unavailable.
std::string incomplete_copy_text(const ServiceJson& report) {
  const bool is_total_known = report["sync"].value("total_known", false);
  return fmt::format(
      "  INCOMPLETE: {} is {}.\n"
      "  At risk: {}{}. Listings, and reads of these objects, fail until they can be copied\n"
      "  from {} or another store.\n",
      text_of(report, "to"), sync_text_of(report), counted(count_of(report, "lacking"), "object"),
      is_total_known ? "" : ", and all that have not been scanned yet", text_of(report, "from"));
}

/// Describes the state on which a failover lands. Returns "" if the report names none.
std::string recovery_point_text(const ServiceJson& report) {
  if (!report.contains("recovery_point")) return "";
  return fmt::format("  Recovery point: {}.\n", text_of(report, "recovery_point"));
}

/// Announces the refusal of writes that follows a failover. Returns "" if there is none.
std::string write_pause_text(const ServiceJson& report) {
  if (!report.contains("write_pause_ms")) return "";
  const std::chrono::duration<double, std::milli> pause(number_of(report, "write_pause_ms"));
  return fmt::format(
      "  The existing buckets then refuse writes for up to {}, so that running programs notice\n"
      "  the loss. `godwit failover --resume-writes` ends that pause.\n",
      format_duration(std::chrono::round<Duration>(pause)));
}

/// Describes what a failover undoes if the writes cannot be listed.
std::string unlisted_loss_text(const ServiceJson& report) {
  std::string text;
  if (const std::uint64_t lacking = count_of(report, "lacking"); lacking > 0) {
    text = fmt::format("  At risk: {} that {} is known to lack, and possibly more.\n",
                       counted(lacking, "write"), text_of(report, "to"));
  }
  const bool has_recovery_point = report.contains("recovery_point");
  return text + fmt::format(
                    "  NOT EXACT: this node cannot determine which writes only {} has.\n"
                    "  {} disappear, even if they were acknowledged.\n",
                    text_of(report, "from"),
                    has_recovery_point ? "Writes after the recovery point" : "These writes");
}

/// Counts the objects on target `name` that differed from the primary in the last full comparison.
std::uint64_t differing_at(const ServiceJson& group, const std::string& name) {
  for (const ServiceJson& target : targets_of(group)) {
    const auto last = target.find("last_comparison");
    if (text_of(target, "name") == name && last != target.end()) return count_of(*last, "differ");
  }
  return 0;
}

/// Lists the writes that may be lost.
std::string risk_of(const ServiceJson& report, const ServiceJson& group) {
  const ServiceJson& at_risk = list_of(report, "at_risk");
  const std::string to = text_of(report, "to");
  std::string text;
  if (const std::uint64_t differ = differing_at(group, to); differ > 0) {
    text = fmt::format("  At risk: {} that differed at {} when it was last compared.\n",
                       counted(differ, "object"), to);
  }
  if (at_risk.empty()) return text.empty() ? "  At risk: nothing.\n" : text;
  text += fmt::format("  At risk: {}.\n", counted(at_risk.size(), "write"));
  for (std::size_t i = 0; i < std::min(at_risk.size(), kMaxListedWrites); ++i) {
    text += fmt::format("    {}  {}\n", text_of(at_risk[i], "key"), text_of(at_risk[i], "version"));
  }
  if (at_risk.size() <= kMaxListedWrites) return text;
  return text +
         fmt::format("    and {} more (--json lists all)\n", at_risk.size() - kMaxListedWrites);
}

}  // namespace

std::string group_view(const ServiceJson& group) {
  const std::string name = text_of(group, "name");
  if (!group.value("open", true)) return name + ": not open\n";
  std::string text = fmt::format("{}: primary {} ({}), epoch {}\n", name, text_of(group, "primary"),
                                 text_of(group, "primary_health"), count_of(group, "epoch"));
  if (!has_primary(group)) text = fmt::format("{}: {}\n", name, quorums_of(group));
  text += witness_text(group) + owners_text(group) + distances_text(group);
  text += failover_text(group) + failback_text(group) + recovery_points_text(group) +
          failover_loss_text(group) + node_versions_text(group) + scrubs_text(group) +
          left_out_text(group);
  if (const auto in_doubt = count_of(group, "in_doubt"); in_doubt > 0) {
    text += fmt::format("  rechecking the plain objects of {} after a crash or a failed request\n",
                        counted(in_doubt, "key"));
  }
  if (const auto written = count_of(group, "being_written"); written > 0) {
    text +=
        fmt::format("  external tools are writing {}; each is imported when it stops changing\n",
                    counted(written, "object"));
  }
  return text + targets_table(group) + notes_text(group);
}

StatusView status_view(const ServiceJson& groups) { return status_view(groups, group_view); }

std::string lag_view(const ServiceJson& groups) {
  std::vector<std::vector<std::string>> rows = {{"GROUP", "TARGET", "LAG", "QUEUE"}};
  std::string progress;
  for (const ServiceJson& group : groups) {
    for (const ServiceJson& target : targets_of(group)) {
      rows.push_back(
          {text_of(group, "name"), text_of(target, "name"), lag_of(target), tasks_of(target)});
      if (!target.contains("sync")) continue;
      progress += fmt::format("\n  {}: {} is {}", text_of(group, "name"), text_of(target, "name"),
                              sync_text_of(target));
    }
  }
  return fitted_table(rows, 2) + wrap_lines(progress);
}

std::string queue_view(const ServiceJson& groups) {
  std::vector<std::vector<std::string>> rows = {
      {"GROUP", "TARGET", "TASKS", "ACTIVE", "WORKERS", "IN DOUBT", "DEAD LETTERS", "DELIVERED"}};
  for (const ServiceJson& group : groups) {
    for (const ServiceJson& target : targets_of(group)) {
      rows.push_back({text_of(group, "name"), text_of(target, "name"), tasks_of(target)});
      for (const char* name : {"active", "workers", "in_doubt", "dead_letters", "replicated"}) {
        rows.back().push_back(count_text(target, name));
      }
    }
  }
  return fitted_table(rows, 2);
}

bool is_lag_within(const ServiceJson& groups, Duration limit) {
  for (const ServiceJson& group : groups) {
    if (!group.value("open", true)) return false;
    for (const ServiceJson& target : targets_of(group)) {
      const std::chrono::duration<double, std::milli> lag(number_of(target, "lag_ms"));
      if (is_unknown(target, "lag_ms") || target.contains("sync") || lag > limit) return false;
    }
  }
  return true;
}

std::string move_view(const ServiceJson& report, const ServiceJson& group) {
  const bool dry = report.value("dry_run", true);
  const bool failover = text_of(report, "kind") == "failover";
  const std::string from = text_of(report, "from");
  const std::string to = text_of(report, "to");
  if (from == to) {
    return fmt::format("{} stays the primary, without an automatic failback{}\n", to,
                       dry ? " (plan)" : ".");
  }
  std::string text = fmt::format("{}: {} -> {}{}", text_of(report, "kind"), from, to,
                                 dry ? " (plan)\n" : " done\n");
  if (dry && failover && text_of(group, "primary_health") == "healthy") {
    text += fmt::format(
        "  {} is reachable. A switchover loses nothing; a failover does not wait for writes in "
        "flight.\n",
        from);
  }
  if (failover && report.contains("sync")) return text + incomplete_copy_text(report);
  if (report.contains("sync")) {
    return text +
           fmt::format("  {} is {}. The sync must finish first.\n", to, sync_text_of(report));
  }
  text += recovery_point_text(report) + write_pause_text(report);
  const auto is_stale_successor = [&to](const ServiceJson& target) {
    return text_of(target, "name") == to && target.value("standing", "in_sync") != "in_sync";
  };
  const bool is_stale =
      failover && std::ranges::any_of(list_of(group, "targets"), is_stale_successor);
  if (is_stale) {
    text += fmt::format(
        "  {1} IS BEHIND: it may lack acknowledged writes. If {0} returns, they are set aside for "
        "review.\n",
        from, to);
  }
  if (failover && !report.value("exact", true) && list_of(report, "at_risk").empty()) {
    text += unlisted_loss_text(report);
    if (is_stale) return text;
    text += fmt::format("  If {} returns, they are set aside for review.\n", from);
    if (text_of(group, "mode") == "async" || report.contains("recovery_point")) return text;
    return text + fmt::format(
                      "  Writes acknowledged as semi_sync or sync are also on a target{}.\n",
                      group.value("may_degrade", false) ? ", unless it fell behind unnoticed" : "");
  }
  text += missing_keys_text(report, group) + risk_of(report, group);
  // The holes of another node's store are only counted, which also makes a report inexact.
  if (!report.value("exact", true) && kept_holes(report, group) == 0) {
    text += failover
                ? "  NOT EXACT: other targets may have some of these writes; there was no time "
                  "to check.\n"
                : "  A full comparison of the target is in progress and must finish first.\n";
  }
  if (!dry) return text;
  return text + (failover ? "  Writes wait until the failover completes.\n"
                          : fmt::format("  The move waits until {} has caught up; writes pause for "
                                        "the final changes.\n",
                                        to));
}

std::string history_view(const ServiceJson& incidents) {
  std::string text;
  for (const ServiceJson& each : incidents) {
    const std::string kind = text_of(each, "kind");
    const std::string store = text_of(each, "store");
    if (!each.contains("began")) continue;
    text += kind == "outage"
                ? fmt::format("{}  outage  {}\n", text_of(each, "began"), store)
                : fmt::format("{}  primary_moved  {}  {} from {}\n", text_of(each, "moved"),
                              text_of(each, "successor"), kind, store);
    text += kind == "switchover" ? labelled_lines(each, {"cause"})
                                 : labelled_lines(each, {"cause", "lost", "ended"});
  }
  return text.empty() ? "No incident has been recorded.\n" : text;
}

}  // namespace godwit::cli
