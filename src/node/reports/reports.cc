// Values that the public report types derive from a group's status and metrics.
#include <fmt/format.h>

#include <algorithm>

#include "base/bytes.h"
#include "base/duration.h"
#include "godwit/replication_manager.h"

namespace godwit {
namespace {

double seconds(Duration duration) { return std::chrono::duration<double>(duration).count(); }

Kpi below(double value, double limit) {
  return {.value = value, .limit = limit, .has_data = true, .met = value < limit};
}

Kpi above(double value, double limit, bool has_data) {
  return {.value = value, .limit = limit, .has_data = has_data, .met = !has_data || value > limit};
}

/// Minimum average object size, in bytes, at which throughput is a meaningful KPI.
constexpr double kMinMeaningfulObjectSize = 1e6;

}  // namespace

std::optional<unsigned> WorkProgress::percent() const {
  if (!total) return std::nullopt;
  const std::uint64_t max = total_is_estimate ? 99 : 100;
  if (done >= *total) return static_cast<unsigned>(max);
  return static_cast<unsigned>(std::min(max, 100 * done / *total));
}

bool SyncAllReport::is_complete() const {
  return failed == 0 && std::ranges::none_of(targets, [](const TargetSync& target) {
           return target.error.has_value();
         });
}

std::string to_string(const SyncProgress& progress) {
  if (!progress.is_total_known && progress.total_objects == 0) return "syncing: counting objects";
  const char* const bound = progress.is_total_known ? "" : "at least ";
  return fmt::format("syncing: {} of {}{} objects, {} of {}{}, ETA {}", progress.objects, bound,
                     progress.total_objects, format_bytes(progress.bytes), bound,
                     format_bytes(progress.total_bytes),
                     progress.time_left ? format_duration(*progress.time_left) : "unknown");
}

std::optional<WallTime> TargetStatus::last_sync_time() const {
  const bool is_incomplete = !last_comparison || last_comparison->differ + dead_letters > 0;
  if (is_incomplete || !last_comparison->prefix.empty()) return std::nullopt;
  return last_comparison->when;
}

std::optional<WallTime> GroupStatus::last_sync_time() const {
  std::optional<WallTime> oldest;
  for (const TargetStatus& target : targets) {
    const auto time = target.last_sync_time();
    if (!time) return std::nullopt;
    oldest = std::min(oldest.value_or(WallTime::max()), *time);
  }
  return oldest;
}

ReplicationStatus make_replication_status(const GroupStatus& group,
                                          const ReplicationMetrics& metrics) {
  ReplicationStatus status{.running = true,
                           .primary = group.primary,
                           .primary_region = group.primary_region,
                           .total_replicated = metrics.writes_replicated,
                           .total_failed = metrics.writes_failed,
                           .total_bytes = metrics.bytes_replicated,
                           .average_duration = metrics.average_replication_time,
                           .last_sync = group.last_sync_time()};
  for (const TargetStatus& target : group.targets) {
    status.queue_size += target.tasks;
    status.active_replications += target.active;
    status.workers += target.workers;
    status.replication_lag = std::max(status.replication_lag, target.lag);
    if (target.health == Health::healthy) ++status.healthy_count;
    status.secondary_regions.push_back(target.region);
  }
  std::ranges::sort(status.secondary_regions);
  const auto duplicates = std::ranges::unique(status.secondary_regions);
  status.secondary_regions.erase(duplicates.begin(), duplicates.end());
  return status;
}

KpiReport make_kpis(const GroupStatus& group, const ReplicationMetrics& metrics,
                    const KpiLimits& limits) {
  const ReplicationStatus status = make_replication_status(group, metrics);
  const auto arrived = static_cast<double>(metrics.writes_replicated);
  const double finished = arrived + static_cast<double>(metrics.writes_failed);
  const double rate = finished > 0 ? 100.0 * arrived / finished : 100.0;
  const double moving = seconds(metrics.moving_time);
  const bool moved = moving > 0 && metrics.bytes_replicated > 0;
  const double speed = moved ? static_cast<double>(metrics.bytes_replicated) / moving : 0;
  KpiReport report{
      .lag_seconds = below(seconds(status.replication_lag), seconds(limits.lag)),
      .success_rate_percent = above(rate, limits.success_rate_percent, finished > 0),
      .queue = below(static_cast<double>(status.queue_size), static_cast<double>(limits.queue)),
      .bytes_per_second = above(speed, limits.bytes_per_second, moved)};
  const bool is_meaningful =
      static_cast<double>(metrics.bytes_replicated) >= arrived * kMinMeaningfulObjectSize;
  if (report.queue.met && !is_meaningful) report.bytes_per_second.met = true;
  if (!std::ranges::all_of(group.targets, &TargetStatus::is_known)) {
    for (Kpi* const kpi : {&report.lag_seconds, &report.queue}) {
      *kpi = {.limit = kpi->limit, .has_data = false, .met = false};
    }
  }
  return report;
}

}  // namespace godwit
