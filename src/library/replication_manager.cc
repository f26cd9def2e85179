#include "godwit/replication_manager.h"

#include <mutex>
#include <utility>

#include "library/store_impl.h"

namespace godwit {
namespace {

/// Returns a sink for the updates of a comparison. Both arguments may be null.
library::UpdateRelay::Sink comparison_sink(const ReplicationManager::FindingSink* findings,
                                           const ProgressSink& progress) {
  return [findings, &progress](const node::CallUpdate& update) -> Result<void> {
    for (const Finding& finding : update.findings) {
      if (findings != nullptr && *findings) GODWIT_CHECK((*findings)(finding));
    }
    if (update.progress && progress) progress(*update.progress);
    return {};
  };
}

}  // namespace

struct ReplicationJob::Ticket {
  /// Returns a ticket of the process that now serves the group, which begins the job if necessary.
  Result<node::JobTicket> renew(ReplicatedStore::Impl& store) {
    GODWIT_CHECK(library::check_may_block(store.engine));
    const std::lock_guard lock(mutex);
    GODWIT_TRY(latest, store.call<node::calls::begin_job>(latest));
    return latest;
  }

  std::mutex mutex;
  node::JobTicket latest;
};

Result<VerifyReport> ReplicationManager::verify(std::string_view target,
                                                const VerifyOptions& options,
                                                const FindingSink& sink) {
  library::UpdateRelay relay(comparison_sink(&sink, options.progress), options.stop);
  GODWIT_TRY(RepairReport report, ReplicatedStore::Impl::of(store_).call_with<node::calls::verify>(
                                      relay, std::string(target), options));
  return std::move(report.found);
}

Result<RepairReport> ReplicationManager::repair(std::string_view target,
                                                const RepairOptions& options,
                                                const FindingSink& sink) {
  library::UpdateRelay relay(comparison_sink(&sink, options.progress), options.stop);
  return ReplicatedStore::Impl::of(store_).call_with<node::calls::repair>(
      relay, std::string(target), options);
}

Result<SyncAllReport> ReplicationManager::sync_all(Duration timeout, const std::stop_token& stop,
                                                   const ProgressSink& progress,
                                                   std::string_view target) {
  library::UpdateRelay relay(comparison_sink(nullptr, progress), stop);
  return ReplicatedStore::Impl::of(store_).call_with<node::calls::sync>(relay, std::string(target),
                                                                        timeout);
}

Result<ReplicationJob> ReplicationManager::replicate(std::string_view key, Priority priority) {
  auto ticket = std::make_shared<ReplicationJob::Ticket>();
  ticket->latest = {.key = std::string(key), .priority = priority};
  GODWIT_CHECK(ticket->renew(ReplicatedStore::Impl::of(store_)));
  return ReplicationJob(store_, std::move(ticket));
}

Result<JobStatus> ReplicationJob::status() const {
  GODWIT_TRY(const node::JobTicket ticket, ticket_->renew(ReplicatedStore::Impl::of(*store_)));
  return ReplicatedStore::Impl::of(*store_).call<node::calls::job_status>(ticket);
}

Result<JobStatus> ReplicationJob::wait(Duration timeout) const {
  GODWIT_TRY(const node::JobTicket ticket, ticket_->renew(ReplicatedStore::Impl::of(*store_)));
  return ReplicatedStore::Impl::of(*store_).call<node::calls::await_job>(ticket, timeout);
}

Result<void> ReplicationManager::set_workers(std::string_view target, std::size_t workers) {
  return ReplicatedStore::Impl::of(store_).call<node::set_workers>(std::string(target), workers);
}

Result<void> ReplicationManager::set_alerts(const AlertLimits& alerts) {
  return ReplicatedStore::Impl::of(store_).call<node::set_alerts>(alerts);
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
