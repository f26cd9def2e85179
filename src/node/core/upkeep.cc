#include "node/core/upkeep.h"

#include <fmt/core.h>

#include "node/core/copy_back.h"
#include "primary/serving/verifier.h"
#include "transfer/gc.h"

namespace godwit::node {
namespace {

/// The replication of one change, which the targets receive like any other.
struct ReplicationTicket {
  JobStatus status;
  log::Position change;
  std::uint64_t earlier_failures = 0;  ///< `count_failures` at the start of the job
};

/// Counts the failed attempts to copy `key` to the targets of this node.
std::uint64_t count_failures(log::ReplicaSet& stores, const std::string& key) {
  std::uint64_t failures = 0;
  for (const log::Member* const store : stores.members())
    failures += store->arrivals().failures_of(key);
  return failures;
}

/// Another node reports only how far its store is complete.
TargetJob progress_of(log::ReplicaSet& stores, const log::Peer& target,
                      const ReplicationTicket& job) {
  TargetJob progress{target.name()};
  const std::string& key = job.status.key;
  if (target.state().complete < job.change) return progress;
  if (target.is_remote() && log::has_name(target.report().refused_keys, key))
    progress.error = Error(Code::unavailable, "the target refuses the object");
  if (const Result<log::Member*> member = stores.find(target.name())) {
    log::Replica& replica = *(*member)->replica();
    progress.state = JobState::in_progress;
    if (!replica.journal().applied().contains(job.change) || replica.installer().is_busy_with(key))
      return progress;
    const auto refusal = replica.installer().refusals().find(key);
    if (refusal != replica.installer().refusals().end()) progress.error = refusal->second.error;
  }
  progress.state = progress.error ? JobState::failed : JobState::completed;
  return progress;
}

/// An operator who has just brought a store back should not have to wait for its next check.
Task<void> await_returned_stores(const Context& context, log::ReplicaSet& stores) {
  constexpr Duration kInterval = std::chrono::milliseconds(50);
  const Context brief = context.with_timeout(std::chrono::seconds(1));
  const auto has_failed = [](const log::Member* store) { return store->fault() != nullptr; };
  for (log::Member* const store : stores.members()) {
    if (has_failed(store)) store->check_soon();
  }
  while (std::ranges::any_of(stores.members(), has_failed)) {
    if (!co_await brief.sleep(kInterval)) break;
  }
  const Context opening = context.with_timeout(std::chrono::seconds(10));
  while (std::ranges::any_of(stores.members(), &log::Member::is_opening)) {
    if (!co_await opening.sleep(kInterval)) break;
  }
  co_return context.check();
}

class LogUpkeep final : public Upkeep {
 public:
  LogUpkeep(log::PrimaryGroup& group, FailureLog& failures)
      : group_(group), stores_(group.stores()), failures_(failures) {}

  Task<ExternalChange> import_change(const Context& context, const std::string& key,
                                     const ChangeHint& hint) override {
    ExternalChange found = ExternalChange::none;
    for (const log::Member* const store : watched_stores()) {
      GODWIT_CO_TRY(const ExternalChange change,
                    co_await group_.scanner_of(*store).import_change(context, key, hint));
      if (found == ExternalChange::none || change == ExternalChange::written) found = change;
    }
    co_return found;
  }
  asio::awaitable<ScanReport> scan(const Context& context) override {
    const std::vector<log::Member*> stores = watched_stores();
    ScanReport report = co_await group_.scanner_of(*stores.front()).scan(context);
    // The health of a target shows why its scan has failed.
    for (const log::Member* const target : std::span(stores).subspan(1))
      report.written += (co_await group_.scanner_of(*target).scan(context)).written;
    co_return report;
  }
  Task<std::vector<ObjectLocation>> locate(const Context& context,
                                           const std::string& key) override {
    const log::RowKey row{.key = key};
    GODWIT_CO_TRY(const log::OptionalRow current,
                  co_await group_.replica().catalog().find(context, row));
    std::vector<ObjectLocation> locations;
    for (const log::Member* const member : group_.stores().members()) {
      ObjectLocation& location = locations.emplace_back(
          member->name(), member->options().replica.region, CopyState::missing);
      if (member->replica() == nullptr) location.state = CopyState::unknown;
      if (!current || member->replica() == nullptr) continue;
      GODWIT_CO_TRY(const log::OptionalRow own,
                    co_await member->replica()->catalog().find(context, row));
      if (own && own->body().id() != current->body().id()) location.state = CopyState::outdated;
      GODWIT_CO_TRY(const auto body,
                    co_await member->replica()->catalog().locate(context, current->body().id()));
      if (body && log::has_place(*body)) location.state = CopyState::current;
    }
    for (const log::Peer* const store : stores_.peers()) {
      if (!store->is_remote()) continue;
      const log::Position change =
          log::from_message(current ? current->changed_at() : log::format::Position());
      const bool has_copy = current && store->state().complete >= change &&
                            !log::has_name(store->report().refused_keys, key);
      CopyState state = has_copy ? CopyState::current : CopyState::missing;
      if (store->fault() != nullptr) state = CopyState::unknown;
      locations.push_back({store->name(), store->options().replica.region, state});
    }
    std::ranges::sort(locations, {}, &ObjectLocation::store);
    co_return locations;
  }
  asio::awaitable<void> expire_copies(const Context& context, Duration age) override {
    const std::vector<log::Member*> members = stores_.members();
    for (log::Member* const member : members)
      co_await expire_uploads(context, *member, age, failures_);
  }

  Task<RepairReport> verify(const Context& context, const std::string& name,
                            const VerifyOptions& options, const FindingSink& sink) override {
    GODWIT_CO_TRY(log::Member* const target, open_target(name));
    const log::Comparison comparison{
        {.level = options.level, .prefix = options.prefix, .progress = options.progress},
        /*repairs=*/false,
        sink};
    RepairReport report = co_await log::compare_target(context, stores_, *target, comparison);
    const std::vector<TargetStatus> targets = group_.status().targets;
    const auto status = std::ranges::find(targets, name, &TargetStatus::name);
    if (status == targets.end() || !status->is_known)
      co_return fail(Code::unavailable, "the target's position in the primary's log is unknown");
    report.found.lag = status->lag;
    // Without the primary, this node has compared its store with the rows that have arrived.
    if (!stores_.has_primary()) report.found.in_flight += status->tasks;
    co_return report;
  }

  Task<RepairReport> repair(const Context& context, const std::string& name,
                            const RepairOptions& options, const FindingSink& sink) override {
    GODWIT_CO_CHECK(co_await await_returned_stores(context, stores_));
    GODWIT_CO_TRY(log::Member* const target, open_target(name));
    if (target->is_paused()) co_return fail(Code::precondition_failed, "the target is paused");
    const Result<void> caught_up = co_await stores_.catch_up(context, *target);
    if (!stores_.find(name) || (!caught_up && target->is_leaving))
      co_return fail(Code::not_found, fmt::format("'{}' has left the group", name));
    if (target->is_paused()) co_return fail(Code::precondition_failed, "the target is paused");
    GODWIT_CO_CHECK(caught_up);
    std::uint64_t copied = 0;
    if (options.copy_back) {
      GODWIT_CO_TRY(copied, co_await copy_back(context, group_, *target, options));
    }
    const log::Comparison comparison{options, /*repairs=*/true, sink};
    RepairReport report = co_await log::compare_target(context, stores_, *target, comparison);
    report.repaired += copied;
    co_return report;
  }

  Task<SyncAllReport> sync(const Context& context, const std::string& name,
                           const ProgressSink& progress) override {
    GODWIT_CO_CHECK(co_await await_returned_stores(context, stores_));
    std::vector<log::Member*> targets = stores_.members();
    if (stores_.has_primary()) targets.erase(targets.begin());
    if (!name.empty()) {
      // With several nodes, the scan of the primary is a job of its own.
      const bool has_nodes = std::ranges::any_of(stores_.peers(), &log::Peer::is_remote);
      GODWIT_CO_TRY(log::Member* const store,
                    has_nodes ? stores_.find(name) : stores_.find_target(name));
      targets = {store};
    }
    std::map<std::string, std::uint64_t> before;
    for (const log::Member* const target : targets)
      before[target->name()] = target->report().replicated;
    const ScanReport scanned = co_await scan(context);
    if (scanned.written > 0) co_await stores_.drain(context);
    SyncAllReport all;
    const ProgressSink overall = [&](WorkProgress own) {
      own.done += all.total;
      if (own.total) *own.total += all.total;
      if (progress) progress(own);
    };
    for (const log::Member* const target : targets) {
      TargetSync& own = all.targets.emplace_back(target->name());
      own.error = scanned.error;
      const bool is_primary = stores_.has_primary() && target == &stores_.local();
      if (!scanned.error && !is_primary)
        co_await sync_target(context, *target, before[own.target], own, overall);
      all.total += own.total;
      all.replicated += own.replicated;
      all.skipped += own.skipped;
      all.failed += own.failed;
      all.pending += own.pending;
    }
    co_return all;
  }

  Task<std::uint64_t> begin_job(const Context& context, const std::string& key, Priority) override {
    constexpr std::size_t kMaxJobs = 10'000;
    const WallTime asked = context.world().wall_now();
    GODWIT_CO_CHECK(check_user_key(key));
    log::Replica& primary = group_.replica();
    GODWIT_CO_CHECK(co_await primary.importer().adopt_early(context, key));
    GODWIT_CO_CHECK(co_await primary.installer().inspect(context, key));
    const log::RowKey name{.key = key};
    GODWIT_CO_TRY(const log::OptionalRow row, co_await primary.catalog().find(context, name));
    if (!row) co_return fail(Code::not_found, fmt::format("the primary has no object '{}'", key));
    if (jobs_.size() == kMaxJobs && !status_of(jobs_.begin()->second).completed_at)
      co_return fail(Code::limit_exceeded, "10,000 jobs are unfinished");
    if (jobs_.size() == kMaxJobs) jobs_.erase(jobs_.begin());
    jobs_[++last_job_] = {{.key = key, .size = row->body().size(), .asked = asked},
                          log::from_message(row->changed_at()),
                          count_failures(stores_, key)};
    co_return last_job_;
  }

  Result<JobStatus> job_status(std::uint64_t number) const override {
    const auto job = jobs_.find(number);
    if (job == jobs_.end()) return fail(Code::not_found, "the job is no longer known");
    return status_of(job->second);
  }

  Task<JobStatus> await_job(const Context& context, std::uint64_t number) override {
    constexpr Duration kMaxPause = std::chrono::milliseconds(100);
    for (Duration pause = kMaxPause / 100;; pause = std::min(2 * pause, kMaxPause)) {
      GODWIT_CO_TRY(JobStatus status, job_status(number));
      for (const TargetJob& target : status.targets) {
        if (status.completed_at && target.error) co_return fail(*target.error);
      }
      if (status.completed_at) co_return status;
      if (Result<void> slept = co_await context.sleep(pause); !slept)
        co_return fail(explain_delay(std::move(slept).error()));
    }
  }

 private:
  /// Names the fault of a target as the cause of a timeout.
  Error explain_delay(Error error) const {
    for (const log::Peer* const store : stores_.peers()) {
      if (error.code() != Code::timed_out || store->fault() == nullptr) continue;
      return {Code::timed_out, fmt::format("the replication has not finished: {}: {}",
                                           store->name(), store->fault()->to_string())};
    }
    return error;
  }

  /// Returns ReplicaSet::local, and the other stores at which another program's write counts.
  std::vector<log::Member*> watched_stores() {
    std::vector<log::Member*> stores = stores_.members();
    std::erase_if(stores, [this](const log::Member* store) {
      return store != &stores_.local() &&
             !(store->options().replica.installer.submits_changes && store->is_available() &&
               stores_.is_current(*store) && !store->is_filling());
    });
    return stores;
  }

  Result<log::Member*> open_target(const std::string& name) {
    GODWIT_TRY(log::Member* const target, stores_.find_target(name));
    if (target->replica() != nullptr) return target;
    return fail(Code::unavailable, fmt::format("store '{}' is not open", name));
  }

  /// `before` is StoreReport::replicated at the beginning of the sync.
  asio::awaitable<void> sync_target(const Context& context, const log::Member& target,
                                    std::uint64_t before, TargetSync& result,
                                    const ProgressSink& progress) {
    const MonoTime begun = context.world().mono_now();
    const auto tasks = [&] {
      const std::vector<TargetStatus> targets = group_.status().targets;
      const auto own = std::ranges::find(targets, result.target, &TargetStatus::name);
      return own == targets.end() ? 0 : own->tasks;
    };
    const std::uint64_t backlog = target.report().replicated - before + tasks();
    group_.events().emit({.type = EventType::sync_started, .target = result.target});
    const RepairOptions options{.level = VerifyLevel::listing, .progress = progress};
    const FindingSink no_sink;
    const Result<RepairReport> report = co_await repair(context, result.target, options, no_sink);
    result.error = report ? report->error : report.error();
    result.pending = result.error ? tasks() : 0;
    if (report) {
      const std::uint64_t total = report->found.total;
      result.failed = report->failed;
      const std::uint64_t copied = std::max(backlog, target.report().replicated - before);
      result.replicated = std::min(report->repaired + copied, total - result.failed);
      result.skipped = total - result.failed - result.replicated;
    }
    result.total = result.replicated + result.skipped + result.failed + result.pending;
    result.duration = context.world().mono_now() - begun;
    group_.events().emit({.type = EventType::sync_completed,
                          .target = result.target,
                          .message = result.error ? result.error->to_string() : "",
                          .failed = result.error.has_value()});
  }

  /// The times of a job are those at which a caller has first seen its progress.
  JobStatus status_of(ReplicationTicket& job) const {
    JobStatus& status = job.status;
    if (status.completed_at) return status;
    status.targets.clear();
    const std::vector<log::Peer*> peers = stores_.peers();
    for (const log::Peer* const target : std::span(peers).subspan(1))
      status.targets.push_back(progress_of(stores_, *target, job));
    const auto count = [&status](JobState state) {
      return std::ranges::count(status.targets, state, &TargetJob::state);
    };
    // The last attempt at a target that has failed the job is not repeated within the job.
    const std::uint64_t unrepeated =
        job.earlier_failures + static_cast<std::uint64_t>(count(JobState::failed));
    status.retry_count = std::max(count_failures(stores_, status.key), unrepeated) - unrepeated;
    const bool has_ended = count(JobState::pending) + count(JobState::in_progress) == 0;
    if (!has_ended && count(JobState::pending) == std::ssize(status.targets)) return status;
    status.state = JobState::in_progress;
    if (!status.started_at) status.started_at = group_.world().wall_now();
    if (!has_ended) return status;
    status.state = count(JobState::failed) > 0 ? JobState::failed : JobState::completed;
    status.completed_at = group_.world().wall_now();
    return status;
  }

  log::PrimaryGroup& group_;
  log::ReplicaSet& stores_;
  FailureLog& failures_;
  mutable std::map<std::uint64_t, ReplicationTicket> jobs_;
  std::uint64_t last_job_ = 0;
};

}  // namespace

asio::awaitable<void> expire_uploads(const Context& context, log::Member& member, Duration age,
                                     FailureLog& failures) {
  struct LastError final : transfer::Observer {
    void on_event(const transfer::Event& event) override {
      if (event.error != nullptr) result = std::unexpected(*event.error);
    }
    void on_start(const transfer::Progress& /*progress*/) override {}
    Result<void> result;
  };
  if (!member.is_available() || !member.store().capabilities().no_late_writes) co_return;
  const Context limited = context.with_timeout(std::chrono::minutes(1));
  const std::string all_keys;
  LastError errors;
  const auto collected =
      co_await transfer::gc(limited, member.store(), all_keys, age, transfer::Run::real, errors);
  if (!collected) errors.result = fail(collected.error());
  failures.record({"expire incomplete copies", member.name()}, errors.result);
}

std::unique_ptr<Upkeep> upkeep_of(log::PrimaryGroup& group, FailureLog& failures) {
  return std::make_unique<LogUpkeep>(group, failures);
}

}  // namespace godwit::node
