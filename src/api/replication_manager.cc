#include "godwit/replication_manager.h"

#include <algorithm>
#include <utility>

#include "api/store_impl.h"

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
constexpr double kTellingBody = 1e6;

}  // namespace

std::optional<unsigned> WorkProgress::percent() const {
  if (!total) return std::nullopt;
  const std::uint64_t most = total_is_estimate ? 99 : 100;
  if (done >= *total) return static_cast<unsigned>(most);
  return static_cast<unsigned>(std::min(most, 100 * done / *total));
}

bool SyncAllReport::is_complete() const {
  return failed == 0 && std::ranges::none_of(targets, [](const TargetSync& target) {
           return target.error.has_value();
         });
}

std::optional<WallTime> TargetStatus::last_sync_time() const {
  const bool lacks = !last_comparison || last_comparison->differ + dead_letters > 0;
  if (lacks || !last_comparison->prefix.empty()) return std::nullopt;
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
  const auto twice = std::ranges::unique(status.secondary_regions);
  status.secondary_regions.erase(twice.begin(), twice.end());
  return status;
}

KpiReport make_kpis(const GroupStatus& group, const ReplicationMetrics& metrics,
                    const KpiLimits& limits) {
  const ReplicationStatus status = make_replication_status(group, metrics);
  const auto arrived = static_cast<double>(metrics.writes_replicated);
  const double ended = arrived + static_cast<double>(metrics.writes_failed);
  const double rate = ended > 0 ? 100.0 * arrived / ended : 100.0;
  const double moving = seconds(metrics.moving_time);
  const bool moved = moving > 0 && metrics.bytes_replicated > 0;
  const double speed = moved ? static_cast<double>(metrics.bytes_replicated) / moving : 0;
  KpiReport report{
      .lag_seconds = below(seconds(status.replication_lag), seconds(limits.lag)),
      .success_rate_percent = above(rate, limits.success_rate_percent, ended > 0),
      .queue = below(static_cast<double>(status.queue_size), static_cast<double>(limits.queue)),
      .bytes_per_second = above(speed, limits.bytes_per_second, moved)};
  const bool tells = static_cast<double>(metrics.bytes_replicated) >= arrived * kTellingBody;
  if (report.queue.met && !tells) report.bytes_per_second.met = true;
  if (!std::ranges::all_of(group.targets, &TargetStatus::is_known)) {
    for (Kpi* const each : {&report.lag_seconds, &report.queue}) {
      *each = {.limit = each->limit, .has_data = false, .met = false};
    }
  }
  return report;
}

Result<VerifyReport> ReplicationManager::verify(std::string_view target,
                                                const VerifyOptions& options,
                                                const FindingSink& sink) {
  ReplicatedStore::Impl& in = *store_.impl_;
  const std::string name(target);
  GODWIT_TRY(const api::Ticket ticket,
             in.call<api::Ticket>([&] { return in.session.open_verify(name, options); }));
  GODWIT_TRY(RepairReport report, in.follow(ticket, sink, options.progress, options.stop));
  return std::move(report.found);
}

Result<RepairReport> ReplicationManager::repair(std::string_view target,
                                                const RepairOptions& options,
                                                const FindingSink& sink) {
  ReplicatedStore::Impl& in = *store_.impl_;
  const std::string name(target);
  GODWIT_TRY(const api::Ticket ticket,
             in.call<api::Ticket>([&] { return in.session.open_repair(name, options); }));
  return in.follow(ticket, sink, options.progress, options.stop);
}

Result<SyncAllReport> ReplicationManager::sync_all(Duration timeout, const std::stop_token& stop,
                                                   const ProgressSink& progress,
                                                   std::string_view target) {
  ReplicatedStore::Impl& in = *store_.impl_;
  const std::string name(target);
  const auto report = std::make_shared<SyncAllReport>();
  GODWIT_TRY(const api::Ticket ticket,
             in.call<api::Ticket>([&] { return in.session.open_sync(name, timeout, report); }));
  GODWIT_CHECK(in.follow(ticket, {}, progress, stop));
  return std::move(*report);
}

Result<ReplicationJob> ReplicationManager::replicate(std::string_view key, Priority priority) {
  ReplicatedStore::Impl& in = *store_.impl_;
  const std::string name(key);
  GODWIT_TRY(const std::uint64_t number,
             in.call<std::uint64_t>([&] { return in.session.replicate(name, priority); }));
  return ReplicationJob(store_, number);
}

Result<JobStatus> ReplicationJob::status() const {
  ReplicatedStore::Impl& in = *store_->impl_;
  return in.call<JobStatus>([&] { return in.session.job(number_); });
}

Result<JobStatus> ReplicationJob::wait(Duration timeout) const {
  ReplicatedStore::Impl& in = *store_->impl_;
  return in.call<JobStatus>([&] { return in.session.wait_for_job(number_, timeout); });
}

Result<void> ReplicationManager::set_workers(std::string_view target, std::size_t workers) {
  ReplicatedStore::Impl& in = *store_.impl_;
  const std::string name(target);
  return in.call<void>([&] { return in.session.set_workers(name, workers); });
}

Result<void> ReplicationManager::set_alerts(const AlertLimits& alerts) {
  ReplicatedStore::Impl& in = *store_.impl_;
  return in.call<void>([&] { return in.session.set_alerts(alerts); });
}

Result<ReplicationStatus> ReplicationManager::status() {
  auto group = store_.status();
  if (!group && group.error().code() == Code::precondition_failed) return ReplicationStatus{};
  if (!group) return std::unexpected(std::move(group).error());
  GODWIT_TRY(const ReplicationMetrics metrics, store_.metrics());
  return make_replication_status(*group, metrics);
}

Result<KpiReport> ReplicationManager::kpis(const KpiLimits& limits) {
  GODWIT_TRY(const GroupStatus group, store_.status());
  GODWIT_TRY(const ReplicationMetrics metrics, store_.metrics());
  return make_kpis(group, metrics, limits);
}

}  // namespace godwit
