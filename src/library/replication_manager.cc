#include "godwit/replication_manager.h"

#include <fmt/format.h>

#include <map>
#include <mutex>
#include <utility>

#include "library/store_impl.h"
#include "transfer/retention.h"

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

constexpr std::size_t kMaxListedBackups = 1'000'000;
constexpr std::size_t kConcurrentBackupHeads = 16;

/// Sends a HEAD for each of `keys` concurrently.
std::vector<Result<Head>> heads_of(ReplicatedStore& store, std::span<const std::string> keys,
                                   const ReadOptions& options) {
  std::vector<Result<Head>> heads(keys.size());
  AsyncCall::wait([&](Continuation resume) {
    // The destruction of the last callback ends the wait.
    const std::shared_ptr<Continuation> pending(
        new Continuation(std::move(resume)),
        [](Continuation* last) { (*std::unique_ptr<Continuation>(last))(); });
    for (std::size_t i = 0; i < keys.size(); ++i) {
      auto done = [pending, &head = heads[i]](Result<Head> found) { head = std::move(found); };
      Result<void> started = store.head_async(keys[i], options, std::move(done));
      if (!started) heads[i] = fail(std::move(started).error());
    }
  });
  return heads;
}

using VersionsByKey = std::map<std::string, Version>;

/// Finds the backups that other programs have written, which a listing from the catalog would omit.
Result<void> import_backups(ReplicatedStore& store, const GroupSettings& settings) {
  if (!settings.detection.others_write || settings.read_only) return {};
  GODWIT_TRY(const ScanReport report, store.scan());
  if (report.error) return std::unexpected(*report.error);
  if (report.failed == 0) return {};
  return fail(Error(Code::unavailable, fmt::format("cannot examine {} objects", report.failed))
                  .with(Retry::later));
}

/// Describes every object of the primary below `options.prefix`, in no particular order. Adds the
/// version of each object to `versions`, unless that is null.
Result<std::vector<Backup>> find_backups(ReplicatedStore& store, const RetentionOptions& options,
                                         VersionsByKey* versions = nullptr) {
  const ReadOptions at_primary{.preference = ReadPreference::primary};
  std::vector<std::string> keys;
  const auto take = [&](const ListEntry& entry) {
    keys.push_back(entry.key);
    return keys.size() <= kMaxListedBackups;
  };
  GODWIT_CHECK(store.list({.prefix = options.prefix}, take, at_primary));
  if (keys.size() > kMaxListedBackups) {
    return fail(Error(Code::limit_exceeded, "the prefix has more than a million objects")
                    .with_hint("use a longer prefix"));
  }
  std::vector<Backup> backups;
  for (std::span<const std::string> rest = keys; !rest.empty();) {
    if (Cancellable::current().stop_requested())
      return fail(Code::cancelled, "the call was cancelled");
    const auto batch = rest.first(std::min(rest.size(), kConcurrentBackupHeads));
    rest = rest.subspan(batch.size());
    for (const Result<Head>& head : heads_of(store, batch, at_primary)) {
      if (!head && head.error().code() == Code::not_found) continue;  // deleted since the listing
      if (!head) return std::unexpected(head.error());
      const bool has_time = head->version.time != HybridTime();
      auto written = has_time ? std::optional(head->version.time.wall()) : std::nullopt;
      // The version of another program's object can have the time of its import.
      if (written > head->info.modified + std::chrono::seconds(1)) written = head->info.modified;
      backups.push_back(transfer::backup_of(head->info, written, options.default_type));
      if (versions != nullptr) versions->emplace(backups.back().key, head->version);
    }
  }
  return backups;
}

/// Fails unless every target holds all objects after the sync of `report`.
Result<void> check_synced(const GroupStatus& group, const SyncAllReport& report) {
  // A sync skips paused targets.
  const auto paused = std::ranges::find(group.targets, State::paused, &TargetStatus::state);
  if (paused != group.targets.end()) {
    return fail(Error(Code::precondition_failed,
                      fmt::format("no backup was deleted, as '{}' is paused", paused->name))
                    .with_hint("resume the target first"));
  }
  for (const TargetSync& sync : report.targets) {
    const std::string context =
        fmt::format("no backup was deleted, as '{}' is behind", sync.target);
    if (sync.error) return fail(Error(*sync.error).with_context(context));
    if (sync.failed == 0) continue;
    return fail(Error(Code::precondition_failed, context).with_hint("see the review list"));
  }
  return {};
}

/// Fails if `target` has an object that the primary lacks, as it may depend on an expired backup.
Result<void> check_no_extras(ReplicationManager& manager, const std::string& target,
                             const RetentionOptions& options) {
  std::string extra;
  const auto note = [&extra](const Finding& finding) -> Result<void> {
    if (finding.kind == FindingKind::extra) extra = finding.key;
    return {};
  };
  const VerifyOptions listing{
      .level = VerifyLevel::listing, .prefix = options.prefix, .stop = options.stop};
  GODWIT_TRY(const VerifyReport report, manager.verify(target, listing, note));
  if (report.error) return fail(Error(*report.error).with_context("no backup was deleted"));
  if (extra.empty()) return {};
  return fail(Error(Code::precondition_failed,
                    fmt::format("no backup was deleted, as only '{}' has '{}', which may need one",
                                target, extra))
                  .with_hint("copy the object back to the primary, or delete it"));
}

}  // namespace

struct ReplicationJob::Ticket {
  /// Returns a ticket of the process that now serves the group, which begins the job if necessary.
  Result<node::JobTicket> renew(ReplicatedStore::Impl& store) {
    // The mutex is not held during the call, which may suspend an asynchronous function.
    std::unique_lock lock(mutex);
    const node::JobTicket known = latest;
    lock.unlock();
    GODWIT_TRY(node::JobTicket renewed, store.call<node::calls::begin_job>(known));
    lock.lock();
    return latest = std::move(renewed);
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

Result<std::vector<Backup>> ReplicationManager::list_backups(const BackupQuery& query) {
  const Cancellable scope(query.stop);
  GODWIT_CHECK(import_backups(store_, ReplicatedStore::Impl::of(store_).destination.config));
  GODWIT_TRY(std::vector<Backup> backups, find_backups(store_, {.prefix = query.prefix}));
  std::erase_if(backups, [&query](const Backup& backup) {
    return (query.type && backup.type != *query.type) ||
           (query.since && backup.created < *query.since) ||
           (query.until && backup.created >= *query.until);
  });
  transfer::sort_backups(backups);
  return backups;
}

Result<void> ReplicationManager::delete_backup(std::string_view key) {
  GODWIT_CHECK(store_.remove(key, {.mode = Mode::sync}));
  return {};
}

Result<std::vector<RetentionDecision>> ReplicationManager::apply_retention(
    const RetentionPolicy& policy, const RetentionOptions& options) {
  if (policy.keeps_nothing() || policy.within < Duration::zero()) {
    return fail(Error(Code::invalid_argument, "the retention policy has no valid rule")
                    .with_hint("set, for example, daily to 7 and monthly to 12"));
  }
  const Cancellable scope(options.stop);
  GODWIT_CHECK(import_backups(store_, ReplicatedStore::Impl::of(store_).destination.config));
  const auto catch_up = [this]() -> Result<GroupStatus> {
    GODWIT_TRY(const SyncAllReport synced, sync_all());
    GODWIT_TRY(GroupStatus group, store_.status());
    GODWIT_CHECK(check_synced(group, synced));
    return group;
  };
  // This sync may take long, so it precedes the plan.
  if (!options.dry_run) GODWIT_CHECK(catch_up());
  VersionsByKey versions;
  GODWIT_TRY(std::vector<Backup> backups, find_backups(store_, options, &versions));
  std::vector<RetentionDecision> decisions = plan_retention(policy, std::move(backups));
  if (options.dry_run || std::ranges::all_of(decisions, &RetentionDecision::is_kept))
    return decisions;
  // The plan may rely on backups that have arrived since the first sync.
  GODWIT_TRY(const GroupStatus group, catch_up());
  for (const TargetStatus& target : group.targets)
    GODWIT_CHECK(check_no_extras(*this, target.name, options));
  for (const auto& [backup, reasons] : decisions) {
    if (!reasons.empty()) continue;
    const WriteOptions if_unchanged{.expected = Expected{versions.at(backup.key)},
                                    .mode = Mode::sync};
    GODWIT_CHECK(store_.remove(backup.key, if_unchanged));
  }
  return decisions;
}

Result<void> ReplicationManager::suspend_reads(std::string_view target) {
  return ReplicatedStore::Impl::of(store_).call<node::suspend_reads>(std::string(target));
}

Result<void> ReplicationManager::resume_reads(std::string_view target) {
  return ReplicatedStore::Impl::of(store_).call<node::resume_reads>(std::string(target));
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
