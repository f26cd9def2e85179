#include "node/reports/json_shapes.h"

#include "base/public_enums.h"

namespace godwit {

Shape shape_of(const LastComparison& comparison) {
  return {"Comparison",
          {{"when", comparison.when, "when the comparison ended"},
           {"by", comparison.by},
           {"compared", comparison.compared, "keys present in either store"},
           {"differ", comparison.differ,
            "objects that are missing or different at the target, until repaired"},
           {"extra", comparison.extra,
            "unmanaged objects: written externally, under keys that the group does not have"},
           {"prefix", if_any(comparison.prefix), "only keys with this prefix were compared"}}};
}

Shape shape_of(const SyncProgress& progress) {
  return {"SyncProgress",
          {{"objects", progress.objects, "objects that the store has received"},
           {"total_objects", progress.total_objects},
           {"bytes", progress.bytes},
           {"total_bytes", progress.total_bytes},
           {"total_known", progress.is_total_known,
            "false: the source is still being scanned, and the totals will grow"},
           {"eta_ms", progress.time_left, "estimated time left; absent: unknown"},
           {"text", to_string(progress), "the progress as text"}}};
}

Shape shape_of(const TargetStatus& target) {
  return {
      "Target",
      {{"name", target.name},
       {"region", target.region},
       {"remote", target.is_remote, "the target is served by another node"},
       {"health", target.health},
       {"state", target.state},
       {"standing", target.standing, "only a target that is in_sync is promoted automatically"},
       {"leaving", target.is_leaving, "no longer configured, but the group still needs the target"},
       {"caught_up", target.caught_up, "the target holds every write made through godwit"},
       {"sync", target.sync, "present until the target holds a complete copy"},
       {"in_doubt", target.in_doubt, "keys with an in-doubt write that the store may still apply"},
       {"lag_ms", or_null(only_if(target.is_known, target.lag)),
        "age of the oldest unreplicated write; null: unknown"},
       {"tasks", or_null(only_if(target.is_known, target.tasks)),
        "unreplicated writes; null: unknown"},
       {"writes_at_risk", or_null(target.writes_at_risk),
        "acknowledged writes that a failover to the target could lose; null: unknown, or no "
        "primary"},
       {"recovery_point", target.recovery_point,
        "time of the last write in the state on which a failover would land; absent: commits "
        "wait for the target, or it has no write"},
       {"dead_letters", target.dead_letters},
       {"holes", target.holes, "dead letters whose objects the target lists but lacks"},
       {"replicated", target.counts.replicated},
       {"failed", target.counts.failed},
       {"attempts", target.counts.attempts},
       {"conflicts", target.counts.conflicts, "conflicts detected at the target"},
       {"put_back", target.counts.put_back, "objects restored after a loss or an external delete"},
       {"counted_since_ms", since_1970(target.counted_since),
        "Unix time at which the store became a target or the group was opened"},
       {"workers", target.workers},
       {"active", target.active, "copies in flight"},
       {"is_full", only_if(target.is_full, true)},
       {"last_comparison", target.last_comparison, "absent: the target was never compared"},
       {"last_sync_time", target.last_sync_time(),
        "end of the last comparison, if it covered all keys and the target misses no object"},
       {"why_failed", if_any(target.why_failed)},
       {"last_error", if_any(target.last_error)},
       {"reads_locally", only_if(target.reads_locally, true),
        "the target's node now serves reads without asking another node"},
       {"reads_suspended", only_if(target.reads_suspended, true),
        "a program has taken the target out of the reads"},
       {"round_trip_ms", only_if(target.round_trip > Duration::zero(), target.round_trip),
        "with a primary and several nodes: to the primary's node; otherwise from this node"}}};
}

Shape shape_of(const Refusal& refusal) {
  return {"Refusal",
          {{"since", refusal.since},
           {"store", refusal.store, "the primary or a required target; \"\": the catalog"},
           {"why", refusal.why, "the error of the last rejected write"}}};
}

Shape shape_of(const PendingFailback& failback) {
  return {"PendingFailback",
          {{"wait_ms", failback.wait, "how long the configured primary must be in sync"},
           {"obstacle", if_any(failback.obstacle), "why the failback is overdue"}}};
}

Shape shape_of(const FailoverHold& hold) {
  return {"FailoverHold",
          {{"why", hold.why},
           {"until", hold.until, "when a failover becomes possible; absent: unknown"}}};
}

Shape shape_of(const Incident& incident) {
  const bool is_move = incident.kind != IncidentKind::outage;
  return {"Incident",
          {{"kind", incident.kind},
           {"store", incident.store, "the store that failed, or the former primary"},
           {"began", only_if(incident.began != WallTime(), incident.began), "absent: unknown"},
           {"ended", incident.ended, "when `store` was in sync again, or had left the group"},
           {"cause", incident.cause},
           {"successor", if_any(incident.successor), "the new primary"},
           {"moved", only_if(is_move, incident.moved), "when `successor` became the primary"},
           {"epoch", only_if(is_move, incident.epoch), "the epoch that began with the move"},
           {"lossless", only_if(is_move, incident.is_lossless),
            "`successor` is known to hold every write that was acknowledged in the group's mode"},
           {"lost_writes", only_if(is_move, incident.lost_writes),
            "lost writes found so far; 0 without `lossless` means unknown"},
           {"recovery_point", incident.recovery_point,
            "`successor` holds the writes that were acknowledged before this time"}}};
}

Shape shape_of(const BackgroundFailure& failure) {
  return {"BackgroundFailure",
          {{"store", failure.store, "\"\": the work concerns the whole group"},
           {"work", failure.work, "completes the sentence \"cannot ...\""},
           {"since", failure.since},
           {"error", failure.error, "the most recent error"}}};
}

Shape shape_of(const ScrubStatus& scrub) {
  return {"Scrub",
          {{"store", scrub.store},
           {"finished", scrub.finished, "the end of the last complete scrub; absent: none yet"},
           {"objects", scrub.objects, "read by that scrub, including older versions and records"},
           {"bytes", scrub.bytes},
           {"repaired", scrub.repaired, "all damaged objects that have ever been replaced"},
           {"damaged", scrub.damaged, "objects that are still damaged; counts up to 1000"}}};
}

Shape shape_of(const EtcdMember& member) {
  return {"EtcdMember",
          {{"endpoint", member.endpoint},
           {"error", if_any(member.error), "present while the member keeps failing its checks"}}};
}

Shape shape_of(const NodeVersion& node) {
  return {"NodeVersion",
          {{"store", node.store, "a store that the node serves"},
           {"release", node.release},
           {"oldest_protocol", node.oldest_protocol},
           {"newest_protocol", node.newest_protocol}}};
}

Shape shape_of(const GroupStatus& status) {
  return {
      "Group",
      {{"name", status.name},
       {"topology", status.topology},
       {"primary", status.primary, "the current primary; \"\": all `targets` accept writes"},
       {"primary_region", status.primary_region},
       {"primary_health", status.primary_health},
       {"primary_sync", status.primary_sync, "present while the primary itself lacks objects"},
       {"at", status.at, "when the status was taken"},
       {"epoch", status.epoch, "incremented by each switchover or failover"},
       {"write_quorum", status.write_quorum,
        "stores that must hold a write; 0: the group has a primary"},
       {"read_quorum", status.read_quorum,
        "stores that must respond to a read; 0: the group has a primary"},
       {"in_doubt", status.in_doubt, "keys that a write without a response can still change"},
       {"conflicts", status.conflicts, "archived losers of conflicts that await review"},
       {"primary_holes", status.primary_holes, "objects that the primary lists but lacks"},
       {"left_out", status.left_out, "names that are no objects, such as symbolic links"},
       {"unreadable", status.unreadable, "folders and files that the last scans could not read"},
       {"set_aside", status.set_aside, "writes that a failover has voided, and that await review"},
       {"removals_held", status.removals_held,
        "external deletes beyond `max_deletes_per_hour`, awaiting review"},
       {"being_written", status.being_written,
        "objects that another program is still writing to the primary; imported when stable or "
        "after a timeout"},
       {"writes_degraded", status.writes_degraded,
        "writes that succeeded with too few acknowledgements"},
       {"failover_paused", status.failover_is_paused, "an operator has paused automatic failover"},
       {"targets", status.targets},
       {"copies_written", status.copies_written,
        "stores that hold a new write when it is acknowledged; absent: async, or no primary"},
       {"coordinator_error", if_any(status.coordinator_error),
        "why this node cannot use etcd or the witness"},
       {"etcd_members", status.etcd_members, "as seen from this node; empty without etcd"},
       {"nodes", status.nodes, "this node, then the other nodes as they last responded"},
       {"scrubs", status.scrubs, "the stores that have been scrubbed or have had a damaged object"},
       {"background_failures", status.background_failures,
        "background work on this node that keeps failing"},
       {"background_errors", status.background_errors, "all failures of background work"},
       {"handler_errors", status.handler_errors},
       {"events_dropped", status.events_dropped},
       {"refusal", status.refusal, "why writes are rejected; present until a put succeeds"},
       {"writes_paused_until", status.writes_paused_until,
        "present while the existing buckets refuse writes after a failover that may have lost "
        "some"},
       {"failover_hold", status.failover_hold,
        "why no failover happens although the primary is unhealthy"},
       {"failback", status.failback, "present while an automatic failback is pending"},
       {"incidents", status.incidents, "recent outages and moves of the primary, oldest first"},
       {"last_failover", status.last_failover,
        "time of the last failover; absent: there was no failover"},
       {"last_sync_time", status.last_sync_time(),
        "the oldest last_sync_time of the targets; absent if any target has none"}}};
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

Shape shape_of(const StoreCallMetrics& calls) {
  return {"StoreCalls",
          {{"store", calls.store},
           {"operation", calls.operation},
           {"time", calls.time},
           {"errors", calls.errors}}};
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
           {"cache_hits", metrics.cache_hits},
           {"cache_misses", metrics.cache_misses},
           {"write_time", metrics.write_time},
           {"read_time", metrics.read_time},
           {"current_lag_ms", {lags, "{number}"}, "by target"},
           {"average_replication_time_ms", metrics.average_replication_time},
           {"bytes_replicated", metrics.bytes_replicated},
           {"moving_time_ms", metrics.moving_time},
           {"replica_success_rates", {rates, "{number}"}, "percent, by target"},
           {"targets", metrics.targets},
           {"store_calls", metrics.store_calls, "of the stores of this node"}}};
}

Shape shape_of(const ReplicationStatus& status) {
  return {"Replication",
          {{"running", status.running},
           {"primary", status.primary},
           {"primary_region", status.primary_region, "the store's name if no region is configured"},
           {"secondary_regions", status.secondary_regions, "the distinct regions of the targets"},
           {"queue_size", status.queue_size},
           {"active_replications", status.active_replications},
           {"workers", status.workers},
           {"total_replicated", status.total_replicated},
           {"total_failed", status.total_failed},
           {"total_bytes", status.total_bytes},
           {"average_duration_ms", status.average_duration},
           {"replication_lag_ms", status.replication_lag},
           {"healthy_count", status.healthy_count, "targets that are healthy"},
           {"last_sync", status.last_sync, "same as the group's last_sync_time"}}};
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
           {"in_flight", report.in_flight, "objects that differ but are being replicated"},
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
           {"retry_count", status.retry_count,
            "delivery attempts after the first, summed over all targets"},
           {"targets", status.targets},
           {"started_at", status.started_at, "when the first delivery began"},
           {"completed_at", status.completed_at, "when the last target finished"}}};
}

Shape shape_of(const TargetAck& ack) {
  return {"TargetAck", {{"target", ack.target}, {"ack", ack.ack}}};
}

Shape shape_of(const Receipt& receipt) {
  return {"Receipt",
          {{"version", receipt.version.to_text()},
           {"etag", receipt.etag},
           {"superseded", receipt.superseded, "the key already had a newer write"},
           {"targets", receipt.targets}}};
}

Shape shape_of(const ListEntry& entry) {
  return {"Object",
          {{"key", entry.key},
           {"size", entry.size},
           {"etag", entry.etag},
           {"modified", entry.modified},
           {"prefix", only_if(entry.is_prefix, true), "the entry is a common prefix"}}};
}

Shape shape_of(const WriteAtRisk& write) {
  return {"WriteAtRisk",
          {{"key", write.key}, {"version", write.version.to_text()}, {"removal", write.removal}}};
}

Shape shape_of(const ReviewItem& item) {
  return {"ReviewItem",
          {{"id", item.id, "identifies the item when it is resolved"},
           {"kind", item.kind},
           {"key", item.key},
           {"store", item.store,
            "the affected store; for a conflict, the first store that keeps the losing version"},
           {"region", item.region,
            "for a conflict, the region that wrote the losing version; \"\": an external write"},
           {"reason", item.reason},
           {"size", item.size, "size of the affected version; 0 if unknown"},
           {"written", item.written, "when the affected version was written"},
           {"since", item.since, "when the item was added to the list"},
           {"tries", item.tries, "for a dead letter, the failed attempts"},
           {"operation", only_if(item.kind == ReviewKind::set_aside, item.operation),
            "for a set-aside write: put, delete, or other for a change that can only be dropped"},
           {"superseded", only_if(item.kind == ReviewKind::set_aside, item.is_superseded),
            "for a set-aside write: the key has changed since, so restore would fail"}}};
}

Shape shape_of(const ReviewPage& page) {
  return {"ReviewPage",
          {{"items", page.items, "sorted by ID; fewer than `limit` on the last page"},
           {"skipped", page.skipped, "unreachable stores, whose conflicts are not listed"}}};
}

Shape shape_of(const ObjectVersion& version) {
  return {"ObjectVersion",
          {{"key", version.key},
           {"id", version.id, "the same in every region"},
           {"size", version.size},
           {"written", version.written},
           {"replaced", version.replaced,
            "when the version was overwritten or deleted; absent: the version is current"}}};
}

Shape shape_of(const RestoreStep& step) {
  return {"RestoreStep",
          {{"key", step.key},
           {"action", {step.version ? "restore" : "remove", "restore|remove"}},
           {"version", step.version, "the version that is restored as a new write"},
           {"error", step.error, "why this step failed"}}};
}

Shape shape_of(const MoveReport& report, const MoveOptions& options) {
  return {
      "Moved",
      {{"from", report.from},
       {"to", report.to},
       {"epoch", report.epoch},
       {"kind", report.kind},
       {"lacking", report.lacking, "writes that the new primary is missing"},
       {"at_risk", report.at_risk},
       {"exact", report.exact, "false: more writes may be at risk"},
       {"sync", report.sync, "present if the new primary has no complete copy"},
       {"recovery_point", report.recovery_point, "time of the last write that a failover keeps"},
       {"write_pause_ms", only_if(report.write_pause > Duration(), report.write_pause),
        "the longest time for which the existing buckets refuse writes afterwards"},
       {"dry_run", options.dry_run}}};
}

Shape shape_of(const RestoreReport& report, const RestoreOptions& options) {
  return {"Restored",
          {{"dry_run", options.dry_run},
           {"at", options.at, "the point in time that was restored; pass as `at` in the next call"},
           {"steps", report.steps, "unchanged keys have no step"},
           {"next", report.next,
            "pass as `start_after` in the next call; \"\": the restore is complete"}}};
}

Shape shape_of(const PurgeReport& report, const PurgeOptions& options) {
  return {"Purged",
          {{"dry_run", options.dry_run},
           {"before", options.before, "the resolved time; pass as `before` in the next call"},
           {"versions", report.versions, "versions that were deleted, or would be in a dry run"},
           {"bytes", report.bytes, "their total size, which each store frees"},
           {"failed", report.failed, "versions that the store refused to delete"},
           {"first_error", if_any(report.error ? report.error->to_string() : "")},
           {"next", report.next,
            "pass as `start_after` in the next call; \"\": the purge is complete"}}};
}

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
