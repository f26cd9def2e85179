#include "api/json_shapes.h"

#include "base/public_enums.h"

namespace godwit {

Shape shape_of(const Event& event) {
  return {"Event",
          {{"number", event.number},
           {"event", event.type},
           {"at_ms", since_1970(event.at), "since 1970"},
           {"target", if_any(event.target)},
           {"key", if_any(event.key)},
           {"message", if_any(event.message)},
           {"failed", only_if(event.type == EventType::sync_completed, event.failed),
            "of sync_completed: it has broken off"}}};
}

Shape shape_of(const LastComparison& comparison) {
  return {"Comparison",
          {{"when", comparison.when, "it ended"},
           {"by", comparison.by},
           {"compared", comparison.compared, "keys on either side"},
           {"differ", comparison.differ,
            "objects that the target lacks, or has otherwise, until mended"},
           {"extra", comparison.extra,
            "objects that others put there, under keys that the group lacks"},
           {"prefix", if_any(comparison.prefix), "only keys that begin so were compared"}}};
}

Shape shape_of(const TargetStatus& target) {
  return {"Target",
          {{"name", target.name},
           {"region", target.region},
           {"remote", target.is_remote, "another node serves it"},
           {"health", target.health},
           {"state", target.state},
           {"caught_up", target.caught_up, "it has every write that was made through godwit"},
           {"in_doubt", target.in_doubt, "keys at which an older write may still land"},
           {"lag_ms", or_null(only_if(target.is_known, target.lag)),
            "the age of the oldest write that it lacks; null: nobody knows"},
           {"tasks", or_null(only_if(target.is_known, target.tasks)),
            "writes that wait for it; null: nobody knows"},
           {"dead_letters", target.dead_letters},
           {"replicated", target.counts.replicated},
           {"failed", target.counts.failed},
           {"attempts", target.counts.attempts},
           {"conflicts", target.counts.conflicts, "that were found there"},
           {"put_back", target.counts.put_back,
            "objects that it had lost, or others had removed there"},
           {"counted_since_ms", since_1970(target.counted_since),
            "since 1970: when it became a target, or the group opened"},
           {"workers", target.workers},
           {"active", target.active, "deliveries under way"},
           {"is_full", only_if(target.is_full, true)},
           {"last_comparison", target.last_comparison, "absent: it was never compared"},
           {"last_sync_time", target.last_sync_time(),
            "of that, if it was of all keys and the target lacks nothing"},
           {"why_failed", if_any(target.why_failed)},
           {"last_error", if_any(target.last_error)},
           {"round_trip_ms", only_if(target.round_trip > Duration::zero(), target.round_trip)}}};
}

Shape shape_of(const Refusal& refusal) {
  return {"Refusal",
          {{"since", refusal.since},
           {"store", refusal.store, "the primary; \"\": it is the disk of data_dir"},
           {"why", refusal.why, "the error of the last one"}}};
}

Shape shape_of(const FailoverHold& hold) {
  return {"FailoverHold",
          {{"why", hold.why}, {"until", hold.until, "then one may; absent: nobody knows"}}};
}

Shape shape_of(const GroupStatus& status) {
  return {
      "Group",
      {{"name", status.name},
       {"topology", status.topology},
       {"primary", status.primary, "the store that is it now; \"\": all `targets` are"},
       {"primary_region", status.primary_region},
       {"primary_health", status.primary_health},
       {"at", status.at, "when it was so"},
       {"epoch", status.epoch, "grows with each move of the primary"},
       {"write_quorum", status.write_quorum,
        "stores that must have a write; 0: there is a primary"},
       {"read_quorum", status.read_quorum, "stores that must answer a read; 0: there is a primary"},
       {"in_doubt", status.in_doubt,
        "writes of which it is not known yet whether they took effect"},
       {"conflicts", status.conflicts, "that wait for a person, under the policy `manual`"},
       {"removals_held", status.removals_held,
        "of others, beyond `most_removals`: they wait for a person"},
       {"being_written", status.being_written,
        "objects that others are writing to the primary: taken when they rest, or after a while"},
       {"writes_degraded", status.writes_degraded, "that had too few acknowledgements in time"},
       {"failover_paused", status.failover_is_paused,
        "an operator lets the primary stay where it is"},
       {"targets", status.targets},
       {"handler_errors", status.handler_errors},
       {"events_dropped", status.events_dropped},
       {"refusal", status.refusal, "writes are refused; until an object is put again"},
       {"failover_hold", status.failover_hold,
        "the primary is lost, and no other store takes over"},
       {"last_failover", status.last_failover, "when; absent: there was none"},
       {"last_sync_time", status.last_sync_time(),
        "the oldest of its targets', once all have one"}}};
}

Shape shape_of(const DurationHistogram& times) {
  return {"Times",
          {{"count", times.count()},
           {"mean_ms", times.mean()},
           {"p50_ms", times.percentile(0.5)},
           {"p99_ms", times.percentile(0.99)}}};
}

Shape shape_of(const TargetMetrics& target) {
  return {"TargetMetrics",
          {{"name", target.name},
           {"replicated", target.replicated},
           {"failed", target.failed},
           {"attempts", target.attempts},
           {"has_data", target.has_data},
           {"replication_time", target.replication_time}}};
}

Shape shape_of(const ReplicationMetrics& metrics) {
  auto lags = JsonValue::Json::object();
  auto rates = JsonValue::Json::object();
  for (const TargetMetrics& target : metrics.targets) {
    lags[target.name] = JsonValue(target.lag).json;
    rates[target.name] = target.success_rate_percent;
  }
  return {"Metrics",
          {{"writes_to_primary", metrics.writes_to_primary},
           {"writes_replicated", metrics.writes_replicated},
           {"writes_failed", metrics.writes_failed},
           {"writes_degraded", metrics.writes_degraded},
           {"conflicts_detected", metrics.conflicts_detected},
           {"conflicts_resolved", metrics.conflicts_resolved},
           {"failovers", metrics.failovers},
           {"hedged_reads", metrics.hedged_reads},
           {"hedges_won", metrics.hedges_won},
           {"write_time", metrics.write_time},
           {"read_time", metrics.read_time},
           {"current_lag_ms", {lags, "{number}"}, "by target"},
           {"average_replication_time_ms", metrics.average_replication_time},
           {"bytes_replicated", metrics.bytes_replicated},
           {"moving_time_ms", metrics.moving_time},
           {"replica_success_rates", {rates, "{number}"}, "percent, by target"},
           {"targets", metrics.targets}}};
}

Shape shape_of(const ReplicationStatus& status) {
  return {"Replication",
          {{"running", status.running},
           {"primary", status.primary},
           {"primary_region", status.primary_region,
            "a store's name where the config has no region for it"},
           {"secondary_regions", status.secondary_regions, "of the targets, each once"},
           {"queue_size", status.queue_size},
           {"active_replications", status.active_replications},
           {"workers", status.workers},
           {"total_replicated", status.total_replicated},
           {"total_failed", status.total_failed},
           {"total_bytes", status.total_bytes},
           {"average_duration_ms", status.average_duration},
           {"replication_lag_ms", status.replication_lag},
           {"healthy_count", status.healthy_count, "targets that are healthy"},
           {"last_sync", status.last_sync, "as last_sync_time of the group"}}};
}

Shape shape_of(const Kpi& kpi) {
  return {
      "Kpi",
      {{"value", kpi.value}, {"limit", kpi.limit}, {"has_data", kpi.has_data}, {"met", kpi.met}}};
}

Shape shape_of(const KpiReport& report) {
  return {"Kpis",
          {{"all_met", report.all_met()},
           {"lag_seconds", report.lag_seconds},
           {"success_rate_percent", report.success_rate_percent},
           {"queue", report.queue},
           {"bytes_per_second", report.bytes_per_second}}};
}

Shape shape_of(const Finding& finding) {
  return {"Finding",
          {{"finding", finding.kind},
           {"target", finding.target},
           {"key", finding.key},
           {"error", finding.error}}};
}

Shape shape_of(const VerifyReport& report) {
  return {"VerifyReport",
          {{"target", report.target},
           {"is_consistent", report.is_consistent()},
           {"primary_count", report.primary_count},
           {"target_count", report.target_count},
           {"total", report.total},
           {"same", report.same},
           {"unproven", report.unproven},
           {"in_flight", report.in_flight, "differs, but is on its way"},
           {"missing", report.missing},
           {"extra", report.extra},
           {"different", report.different},
           {"metadata_only", report.metadata_only},
           {"unreadable", report.unreadable},
           {"bytes_read", report.bytes_read},
           {"lag_ms", report.lag},
           {"duration_ms", report.duration},
           {"error", report.error}}};
}

Shape shape_of(const RepairReport& report) {
  return {"RepairReport",
          {{"found", report.found},
           {"is_complete", report.is_complete()},
           {"repaired", report.repaired},
           {"unchanged", report.unchanged},
           {"failed", report.failed},
           {"pending", report.pending},
           {"error", report.error}}};
}

Shape shape_of(const TargetSync& sync) {
  return {"SyncOfTarget",
          {{"target", sync.target},
           {"total", sync.total},
           {"replicated", sync.replicated},
           {"skipped", sync.skipped},
           {"failed", sync.failed},
           {"pending", sync.pending},
           {"bytes", sync.bytes},
           {"duration_ms", sync.duration},
           {"error", sync.error}}};
}

Shape shape_of(const SyncAllReport& report) {
  return {"SyncReport",
          {{"is_complete", report.is_complete()},
           {"total", report.total},
           {"replicated", report.replicated},
           {"skipped", report.skipped},
           {"failed", report.failed},
           {"pending", report.pending},
           {"targets", report.targets}}};
}

Shape shape_of(const TargetJob& job) {
  return {"RequestedOfTarget",
          {{"target", job.target}, {"state", job.state}, {"error", job.error}}};
}

Shape shape_of(const JobStatus& status) {
  return {"Requested",
          {{"key", status.key},
           {"state", status.state},
           {"size_bytes", status.size},
           {"retry_count", status.retry_count, "deliveries after the first one of each target"},
           {"targets", status.targets},
           {"started_at", status.started_at, "when the first delivery began"},
           {"completed_at", status.completed_at, "when all targets had ended it"}}};
}

Shape shape_of(const TargetAck& ack) {
  return {"TargetAck", {{"target", ack.target}, {"ack", ack.ack}}};
}

Shape shape_of(const Receipt& receipt) {
  return {"Receipt",
          {{"version", receipt.version.to_text()},
           {"etag", receipt.etag},
           {"superseded", receipt.superseded, "a newer write of the key was there already"},
           {"targets", receipt.targets}}};
}

Shape shape_of(const ListEntry& entry) {
  return {"Object",
          {{"key", entry.key},
           {"size", entry.size},
           {"etag", entry.etag},
           {"modified", entry.modified}}};
}

Shape shape_of(const WriteAtRisk& write) {
  return {"WriteAtRisk",
          {{"key", write.key}, {"version", write.version.to_text()}, {"removal", write.removal}}};
}

Shape shape_of(const ReviewItem& item) {
  return {
      "ReviewItem",
      {{"id", item.id, "by which it is resolved"},
       {"kind", item.kind},
       {"key", item.key},
       {"store", item.store, "where it is so; of a conflict the first one that keeps the loser"},
       {"region", item.region, "of a conflict: where the loser was written; \"\": by others"},
       {"reason", item.reason},
       {"size", item.size, "of the version that it is about; 0 also where that is not known"},
       {"written", item.written, "when that version was"},
       {"since", item.since, "it is on the list"},
       {"tries", item.tries, "of a dead letter, since the daemon began"},
       {"next_try", item.next_try, "of one that is tried again by itself"}}};
}

Shape shape_of(const ReviewPage& page) {
  return {"ReviewPage",
          {{"items", page.items, "in the order of their ids; fewer than `limit`: the last"},
           {"skipped", page.skipped, "stores that did not answer: their conflicts are missing"}}};
}

Shape shape_of(const ObjectVersion& version) {
  return {"ObjectVersion",
          {{"key", version.key},
           {"id", version.id, "the same in every region"},
           {"size", version.size},
           {"written", version.written},
           {"replaced", version.replaced,
            "when it was overwritten or removed; absent: it is current"}}};
}

Shape shape_of(const RestoreStep& step) {
  return {"RestoreStep",
          {{"key", step.key},
           {"action", {step.version ? "restore" : "remove", "restore|remove"}},
           {"version", step.version, "that becomes a new write"},
           {"error", step.error, "why this step has failed"}}};
}

Shape shape_of(const MoveReport& report, const MoveOptions& options) {
  return {"Moved",
          {{"from", report.from},
           {"to", report.to},
           {"epoch", report.epoch},
           {"kind", report.kind},
           {"lacking", report.lacking, "writes that the new primary lacks"},
           {"backfilled", report.backfilled, "of those, that it is given from elsewhere"},
           {"at_risk", report.at_risk},
           {"exact", report.exact, "false: there may be more at risk"},
           {"dry_run", options.dry_run}}};
}

Shape shape_of(const RestoreReport& report, const RestoreOptions& options) {
  return {"Restored",
          {{"dry_run", options.dry_run},
           {"at", options.at, "the time that was meant: `at` of the next call"},
           {"steps", report.steps, "none for keys that have not changed since"},
           {"next", report.next, "`start_after` of the next call; \"\": that was all"}}};
}

std::string to_json(const Event& event) { return shape_of(event).text(); }
std::string to_json(const GroupStatus& status) { return shape_of(status).text(); }
std::string to_json(const ReplicationMetrics& metrics) { return shape_of(metrics).text(); }
std::string to_json(const ReplicationStatus& status) { return shape_of(status).text(); }
std::string to_json(const KpiReport& report) { return shape_of(report).text(); }
std::string to_json(const Finding& finding) { return shape_of(finding).text(); }
std::string to_json(const VerifyReport& report) { return shape_of(report).text(); }
std::string to_json(const RepairReport& report) { return shape_of(report).text(); }
std::string to_json(const SyncAllReport& report) { return shape_of(report).text(); }
std::string to_json(const JobStatus& status) { return shape_of(status).text(); }

}  // namespace godwit
