#include "node/reports/group_metrics.h"

#include <fmt/format.h>

namespace godwit::prometheus {
namespace {

using GroupMetric = Metric<GroupSample>;
using TargetMetric = Metric<TargetStatus>;

/// The groups and their targets.
struct Subjects {
  explicit Subjects(const std::vector<GroupSample>& inputs) {
    for (const GroupSample& group : inputs) {
      const std::string group_label = label("group", group.status.name) + group.labels;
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

  Labeled<GroupSample> groups;
  Labeled<TargetStatus> targets;
  Labeled<TargetStatus> local_targets;  ///< the targets that this node serves
};

const std::vector<GroupMetric>& group_metrics() {
  using G = const GroupSample&;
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
      {"godwit_cache_hits_total", Kind::counter, "Reads served by the read cache.",
       [](G g) { return double(g.metrics.cache_hits); }},
      {"godwit_cache_misses_total", Kind::counter, "Reads that the read cache could not serve.",
       [](G g) { return double(g.metrics.cache_misses); }},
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
      {"godwit_recovery_point_timestamp_seconds", Kind::gauge,
       "Unix time of the target's recovery point; absent while syncing, or with all commits.",
       [](T t) {
         return t.recovery_point ? seconds(t.recovery_point->time_since_epoch()) : kUnknown;
       }},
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

void add_primaries(MetricsWriter& out, const Labeled<GroupSample>& groups) {
  const auto with_store = [](const std::string& labels, const GroupSample* group) {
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

/// Only a store's own node exports these series.
void add_store_calls(MetricsWriter& out, const Labeled<GroupSample>& groups) {
  Labeled<StoreCallMetrics> calls;
  for (const auto& [labels, group] : groups) {
    for (const StoreCallMetrics& each : group->metrics.store_calls) {
      calls.emplace_back(fmt::format("{},{},{}", labels, label("store", each.store),
                                     label("operation", each.operation)),
                         &each);
    }
  }
  out.begin("godwit_store_call_seconds", Kind::histogram,
            "Latency of the calls to a store, with their retries. A get ends at its first byte.");
  for (const auto& [labels, each] : calls) out.value(labels, each->time);
  out.begin("godwit_store_call_errors_total", Kind::counter,
            "Calls to a store that failed. A missing object or an unmet condition is no failure.");
  for (const auto& [labels, each] : calls) out.value(labels, double(each->errors));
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

}  // namespace

void add_groups(MetricsWriter& out, const std::vector<GroupSample>& groups,
                const std::string& alias) {
  const Subjects subjects(groups);
  for (const GroupMetric& metric : group_metrics()) out.add(metric, subjects.groups);
  add_primaries(out, subjects.groups);
  add_targets(out, subjects);
  add_histograms(out, subjects);
  add_store_calls(out, subjects.groups);
  if (!alias.empty()) add_aliases(out, subjects, alias);
}

}  // namespace godwit::prometheus

namespace godwit {

std::string to_prometheus(const GroupStatus& status, const ReplicationMetrics& metrics,
                          const std::string& alias) {
  prometheus::MetricsWriter out;
  prometheus::add_groups(out, {prometheus::GroupSample{status, metrics}}, alias);
  return out.take();
}

}  // namespace godwit
