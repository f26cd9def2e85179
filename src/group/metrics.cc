#include "group/metrics.h"

namespace godwit {

ReplicationMetrics make_metrics(const GroupCounts& counts, const std::vector<TargetStatus>& targets,
                                MonoTime now) {
  ReplicationMetrics metrics{.writes_to_primary = counts.writes_to_primary,
                             .writes_degraded = counts.writes_degraded,
                             .conflicts_resolved = counts.conflicts_resolved,
                             .write_time = counts.write_time,
                             .read_time = counts.read_time,
                             .moving_time = counts.copy_time.total(now)};
  DurationHistogram replication_time;
  for (const TargetStatus& status : targets) {
    TargetMetrics target{.name = status.name,
                         .lag = status.lag,
                         .replicated = status.counts.replicated,
                         .failed = status.counts.failed,
                         .attempts = status.counts.attempts,
                         .replication_time = status.counts.replication_time};
    const std::uint64_t finished = target.replicated + target.failed;
    target.has_data = finished > 0;
    if (target.has_data) {
      target.success_rate_percent =
          100.0 * static_cast<double>(target.replicated) / static_cast<double>(finished);
    }
    metrics.writes_replicated += target.replicated;
    metrics.writes_failed += target.failed;
    metrics.conflicts_detected += status.counts.conflicts;
    metrics.bytes_replicated += status.counts.bytes;
    replication_time += target.replication_time;
    metrics.targets.push_back(std::move(target));
  }
  metrics.average_replication_time = replication_time.mean();
  return metrics;
}

}  // namespace godwit
