#include "daemon/monitoring/metrics_text.h"

#include <fmt/format.h>

#include "base/public_enums.h"
#include "daemon/common/metrics_writer.h"

namespace godwit::daemon {
namespace {

using GroupMetric = Metric<GroupMetricsInput>;
using TargetMetric = Metric<TargetStatus>;

/// The groups and their targets.
struct Subjects {
  explicit Subjects(const std::vector<GroupMetricsInput>& inputs) {
    for (const GroupMetricsInput& group : inputs) {
      const std::string group_label = label("group", group.status.name);
      groups.emplace_back(group_label, &group);
      for (const TargetStatus& target : group.status.targets) {
        targets.emplace_back(fmt::format("{},{},{}", group_label, label("target", target.name),
                                         label("region", target.region)),
                             &target);
        if (!target.is_remote) local_targets.push_back(targets.back());
      }
    }
  }

  /// Returns the targets that export `metric`. Only a target's own node exports its counters, so
  /// that a sum over all nodes counts each write once.
  [[nodiscard]] const Labeled<TargetStatus>& targets_for(const TargetMetric& metric) const {
    return metric.kind == Kind::counter ? local_targets : targets;
  }

  Labeled<GroupMetricsInput> groups;
  Labeled<TargetStatus> targets;
  Labeled<TargetStatus> local_targets;  ///< the targets that this node serves
};

const std::vector<GroupMetric>& group_metrics() {
  using G = const GroupMetricsInput&;
  static const std::vector<GroupMetric> metrics = {
      {"godwit_writes_total", Kind::counter, "Writes accepted by the primary.",
       [](G g) { return double(g.metrics.writes_to_primary); }},
      {"godwit_writes_degraded_total", Kind::counter,
       "Writes acknowledged although too few targets held them.",
       [](G g) { return double(g.metrics.writes_degraded); }},
      {"godwit_conflicts_detected_total", Kind::counter, "Conflicts detected.",
       [](G g) { return double(g.metrics.conflicts_detected); }},
      {"godwit_conflicts_resolved_total", Kind::counter,
       "Conflicts resolved by the policy or by an operator.",
       [](G g) { return double(g.metrics.conflicts_resolved); }},
      {"godwit_failovers_total", Kind::counter, "Unplanned changes of the primary.",
       [](G g) { return double(g.metrics.failovers); }},
      {"godwit_hedged_reads_total", Kind::counter,
       "Reads also sent to a second store because the first was slow.",
       [](G g) { return double(g.metrics.hedged_reads); }},
      {"godwit_moving_seconds_total", Kind::counter,
       "Time during which at least one transfer to a target was in flight.",
       [](G g) { return seconds(g.metrics.moving_time); }},
      {"godwit_conflicts", Kind::gauge, "Archived versions that lost a conflict and await review.",
       [](G g) { return double(g.status.conflicts); }},
      {"godwit_set_aside_writes", Kind::gauge,
       "Writes that a failover has voided and that await review.",
       [](G g) { return double(g.status.set_aside); }},
      {"godwit_removals_held", Kind::gauge,
       "External removals above max_deletes_per_hour that await review.",
       [](G g) { return double(g.status.removals_held); }},
      {"godwit_in_doubt_writes", Kind::gauge,
       "Keys that a write whose response was lost can still change.",
       [](G g) { return double(g.status.in_doubt); }},
      {"godwit_external_writes_under_way", Kind::gauge,
       "Objects being written externally to the primary and not yet imported.",
       [](G g) { return double(g.status.being_written); }},
      {"godwit_background_errors_total", Kind::counter,
       "Failures of background work, such as scans and expiry; the log shows the causes.",
       [](G g) { return double(g.status.background_errors); }},
      {"godwit_damaged_objects", Kind::gauge,
       "Objects that contradict their checksums and have not been repaired.",
       [](G g) {
         double damaged = 0;
         for (const ScrubStatus& scrub : g.status.scrubs) damaged += double(scrub.damaged);
         return damaged;
       }},
      {"godwit_copies_written", Kind::gauge,
       "Stores that hold a new write when it is acknowledged; absent if async or without a "
       "primary.",
       [](G g) { return g.status.copies_written ? double(*g.status.copies_written) : kUnknown; }},
      {"godwit_epoch", Kind::gauge, "Increases by one with each change of the primary.",
       [](G g) { return double(g.status.epoch); }},
      {"godwit_events_dropped_total", Kind::counter,
       "Events dropped because handlers were too slow.",
       [](G g) { return double(g.status.events_dropped); }}};
  return metrics;
}

const std::vector<TargetMetric>& target_metrics() {
  using T = const TargetStatus&;
  static const std::vector<TargetMetric> metrics = {
      {"godwit_lag_seconds", Kind::gauge,
       "Age of the oldest acknowledged write missing from the target; 0 if none, absent if "
       "unknown.",
       [](T t) { return t.is_known ? seconds(t.lag) : kUnknown; }},
      {"godwit_last_cut_timestamp_seconds", Kind::gauge,
       "Unix time of the newest change in the target's last complete cut; absent without a cut.",
       [](T t) { return t.last_cut ? seconds(t.last_cut->time_since_epoch()) : kUnknown; }},
      {"godwit_queue_tasks", Kind::gauge,
       "Writes queued or in flight for the target; absent if unknown.",
       [](T t) { return t.is_known ? double(t.tasks) : kUnknown; }},
      {"godwit_dead_letters", Kind::gauge,
       "Writes that the target rejects; godwit review shows the reasons.",
       [](T t) { return double(t.dead_letters); }},
      {"godwit_caught_up", Kind::gauge,
       "1 if the target durably holds every write made through godwit.",
       [](T t) { return double(t.caught_up); }},
      {"godwit_target_leaving", Kind::gauge,
       "1 while the group still needs a target that is no longer configured.",
       [](T t) { return double(t.is_leaving); }},
      {"godwit_syncing", Kind::gauge,
       "1 until the target holds a complete copy; absent if unknown.",
       [](T t) { return t.is_known ? double(t.sync.has_value()) : kUnknown; }},
      {"godwit_sync_copied_objects", Kind::gauge, "Objects that a syncing target has received.",
       [](T t) { return t.sync ? double(t.sync->objects) : kUnknown; }},
      {"godwit_sync_expected_objects", Kind::gauge,
       "Objects that a syncing target needs; grows while the source is scanned.",
       [](T t) { return t.sync ? double(t.sync->total_objects) : kUnknown; }},
      {"godwit_sync_copied_bytes", Kind::gauge, "Bytes that a syncing target has received.",
       [](T t) { return t.sync ? double(t.sync->bytes) : kUnknown; }},
      {"godwit_sync_expected_bytes", Kind::gauge,
       "Bytes that a syncing target needs; grows while the source is scanned.",
       [](T t) { return t.sync ? double(t.sync->total_bytes) : kUnknown; }},
      {"godwit_sync_eta_seconds", Kind::gauge,
       "Estimated time until a syncing target is complete; absent if unknown.",
       [](T t) { return t.sync && t.sync->time_left ? seconds(*t.sync->time_left) : kUnknown; }},
      {"godwit_differing_objects", Kind::gauge,
       "Objects missing or different on the target at the last comparison; 0 after a repair.",
       [](T t) { return t.last_comparison ? double(t.last_comparison->differ) : 0; }},
      {"godwit_extra_objects", Kind::gauge,
       "Objects on the target that were unknown to the group at the last comparison.",
       [](T t) { return t.last_comparison ? double(t.last_comparison->extra) : 0; }},
      {"godwit_workers", Kind::gauge, "Maximum number of concurrent copies.",
       [](T t) { return double(t.workers); }},
      {"godwit_deliveries_active", Kind::gauge, "Deliveries in flight.",
       [](T t) { return double(t.active); }},
      {"godwit_round_trip_seconds", Kind::gauge,
       "Smoothed round trip of probes, or from the target's node to the primary's; 0 if unknown.",
       [](T t) { return seconds(t.round_trip); }},
      {"godwit_replicated_total", Kind::counter, "Writes replicated, each counted once.",
       [](T t) { return double(t.counts.replicated); }},
      {"godwit_failed_total", Kind::counter, "Writes that became dead letters.",
       [](T t) { return double(t.counts.failed); }},
      {"godwit_attempts_total", Kind::counter, "Delivery attempts.",
       [](T t) { return double(t.counts.attempts); }},
      {"godwit_replicated_bytes_total", Kind::counter, "Bytes replicated.",
       [](T t) { return double(t.counts.bytes); }},
      {"godwit_last_comparison_timestamp_seconds", Kind::gauge,
       "Unix time of the target's last comparison with the primary.", [](T t) {
         return t.last_comparison ? seconds(t.last_comparison->when.time_since_epoch()) : kUnknown;
       }}};
  return metrics;
}

const std::vector<GroupMetric>& drill_metrics() {
  using G = const GroupMetricsInput&;
  static const std::vector<GroupMetric> metrics = {
      {"godwit_last_drill_timestamp_seconds", Kind::gauge,
       "Unix time at which the group's last drill started.",
       [](G g) {
         return g.last_drill.is_null() ? kUnknown : g.last_drill.value("at_ms", 0.0) / 1000;
       }},
      {"godwit_last_drill_success", Kind::gauge, "1 if the last drill verified every store.",
       [](G g) {
         return g.last_drill.is_null() ? kUnknown
                                       : double(g.last_drill.value("result", "") == "proven");
       }}};
  return metrics;
}

void add_primaries(MetricsWriter& out, const Labeled<GroupMetricsInput>& groups) {
  const auto with_store = [](const std::string& labels, const GroupMetricsInput* group) {
    return fmt::format("{},{}", labels, label("store", group->status.primary));
  };
  out.begin("godwit_primary", Kind::gauge, "Always 1; a label names the primary.");
  for (const auto& [labels, group] : groups) out.value(with_store(labels, group), 1);
  out.begin("godwit_primary_health", Kind::gauge, "1 for the primary's current health.");
  for (const auto& [labels, group] : groups) {
    out.states(with_store(labels, group), group->status.primary_health);
  }
}

void add_targets(MetricsWriter& out, const Subjects& subjects) {
  for (const TargetMetric& metric : target_metrics()) out.add(metric, subjects.targets_for(metric));
  out.begin("godwit_target_health", Kind::gauge, "1 for the target's current health.");
  for (const auto& [labels, target] : subjects.targets) out.states(labels, target->health);
  out.begin("godwit_target_state", Kind::gauge, "1 for the target's current replication state.");
  for (const auto& [labels, target] : subjects.targets) out.states(labels, target->state);
  out.begin("godwit_target_standing", Kind::gauge,
            "1 for the target's current standing. Only in_sync permits automatic promotion.");
  for (const auto& [labels, target] : subjects.targets) out.states(labels, target->standing);
}

void add_histograms(MetricsWriter& out, const Subjects& subjects) {
  out.begin("godwit_write_seconds", Kind::histogram, "Latency of successful writes.");
  for (const auto& [labels, group] : subjects.groups) out.value(labels, group->metrics.write_time);
  out.begin("godwit_read_seconds", Kind::histogram, "Time to first byte of successful reads.");
  for (const auto& [labels, group] : subjects.groups) out.value(labels, group->metrics.read_time);
  out.begin("godwit_replication_seconds", Kind::histogram,
            "Time from the acknowledgement of a write to its arrival at the target.");
  for (const auto& [labels, target] : subjects.local_targets) {
    out.value(labels, target->counts.replication_time);
  }
}

void add_aliases(MetricsWriter& out, const Subjects& subjects, const std::string& alias) {
  const std::vector<TargetMetric> metrics = {
      {alias + "lag_seconds", Kind::gauge, "Alias of godwit_lag_seconds.",
       [](const TargetStatus& t) { return t.is_known ? seconds(t.lag) : kUnknown; }},
      {alias + "queue_size", Kind::gauge, "Alias of godwit_queue_tasks.",
       [](const TargetStatus& t) { return t.is_known ? double(t.tasks) : kUnknown; }},
      {alias + "success", Kind::counter, "Alias of godwit_replicated_total.",
       [](const TargetStatus& t) { return double(t.counts.replicated); }},
      {alias + "total", Kind::counter, "Writes that were replicated or failed.",
       [](const TargetStatus& t) { return double(t.counts.replicated + t.counts.failed); }}};
  for (const TargetMetric& metric : metrics) out.add(metric, subjects.targets_for(metric));
}

void add_s3_requests(MetricsWriter& out, const gateway::RequestMetrics& s3) {
  out.begin("godwit_s3_requests_total", Kind::counter,
            "Requests to the S3 endpoint. A label is empty if its value is unknown.");
  for (const auto& [series, count] : s3.requests) {
    const auto& [operation, bucket, status] = series;
    out.value(fmt::format("{},{},status=\"{}\"", label("operation", operation),
                          label("bucket", bucket), status),
              double(count));
  }
  out.begin("godwit_s3_request_seconds", Kind::histogram,
            "Time from the head of an S3 request to the end of its response.");
  for (const auto& [operation, times] : s3.durations)
    out.value(label("operation", operation), times);
  out.begin("godwit_s3_bytes_total", Kind::counter,
            "Bytes in the bodies of S3 requests and responses.");
  for (const auto& [bucket, traffic] : s3.traffic) {
    out.value(label("bucket", bucket) + ",direction=\"received\"", double(traffic.received));
    out.value(label("bucket", bucket) + ",direction=\"sent\"", double(traffic.sent));
  }
  out.begin("godwit_s3_events_waiting", Kind::gauge, "Events that this node has yet to deliver.");
  for (const auto& [webhook, events] : s3.events)
    out.value(label("webhook", webhook), double(events.waiting));
  out.begin("godwit_s3_events_dropped_total", Kind::counter,
            "Events that were lost because the backlog or a store was full.");
  for (const auto& [webhook, events] : s3.events)
    out.value(label("webhook", webhook), double(events.dropped));
  out.begin("godwit_s3_expired_total", Kind::counter,
            "Versions, delete markers and uploads that lifecycle rules expired on this node.");
  for (const auto& [series, count] : s3.expired) {
    out.value(label("bucket", series.first) + "," + label("kind", series.second), double(count));
  }
}

void add_node_state(MetricsWriter& out, const NodeState& node) {
  out.begin("godwit_certificate_expiry_timestamp_seconds", Kind::gauge,
            "Unix time at which the certificate of a config key expires.");
  for (const CertificateExpiry& each : node.certificates) {
    out.value(label("setting", each.setting), seconds(each.expires.time_since_epoch()));
  }
  const auto labels_of = [](const DiskUse& disk) {
    return fmt::format("{},{},{}", label("group", disk.group), label("store", disk.store),
                       label("path", disk.path));
  };
  out.begin("godwit_disk_free_bytes", Kind::gauge,
            "Free space on the disk of a store, or of data_dir if the label store is empty.");
  for (const DiskUse& disk : node.disks) out.value(labels_of(disk), double(disk.space.free));
  out.begin("godwit_disk_size_bytes", Kind::gauge, "Size of the disk of a store or of data_dir.");
  for (const DiskUse& disk : node.disks) out.value(labels_of(disk), double(disk.space.total));
  out.begin("godwit_secret_unreadable_records", Kind::gauge,
            "Access keys, policies and ACLs that this node's cluster secret does not match.");
  out.value("", double(node.unreadable_records));
  out.begin("godwit_secret_mismatched_nodes", Kind::gauge, "Nodes with another cluster secret.");
  for (const auto& [group, stores] : node.other_secrets) {
    out.value(label("group", group), double(stores.size()));
  }
}

}  // namespace

std::string metrics_text(const std::vector<GroupMetricsInput>& groups,
                         const ProcessMetricsInput& process, const std::string& alias) {
  const Subjects subjects(groups);
  MetricsWriter out;
  add_process(out, "godwit_", {.is_ready = process.ready, .connections = process.connections});
  add_problems(out, "godwit_", "group", process.problems);
  out.begin("godwit_jobs_running", Kind::gauge, "Running syncs, verifies, repairs and drills.");
  out.value("", double(process.jobs_running));
  for (const GroupMetric& metric : group_metrics()) out.add(metric, subjects.groups);
  add_primaries(out, subjects.groups);
  add_targets(out, subjects);
  add_histograms(out, subjects);
  for (const GroupMetric& metric : drill_metrics()) out.add(metric, subjects.groups);
  add_s3_requests(out, process.s3);
  add_node_state(out, process.node);
  if (!alias.empty()) add_aliases(out, subjects, alias);
  return out.take();
}

}  // namespace godwit::daemon
