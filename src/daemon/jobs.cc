#include "daemon/jobs.h"

#include <functional>
#include <utility>

#include "api/json_shapes.h"
#include "daemon/drill.h"
#include "daemon/groups.h"

namespace godwit::daemon {
namespace {

/// A job's report as JSON, and whether the report shows no remaining problems.
struct Outcome {
  Json report;
  bool complete = false;
};

template <class Report>
Result<Outcome> outcome_of(Result<Report> report, bool (Report::*is_complete)() const) {
  if (!report) return std::unexpected(std::move(report).error());
  return Outcome{shape_of(*report).json(), ((*report).*is_complete)()};
}

/// The inputs of a running job.
struct JobContext {
  World& world;
  ServedGroup& group;
  const ReplicationConfig& config;  ///< the group's config when the job started
  const JobRequest& order;
  std::string name;  ///< for logs, such as "job-7"
  std::uint64_t seed = 0;
  std::stop_token stop;
  ReplicationManager::FindingSink sink;
  ProgressSink progress;
};

Result<Outcome> verify(const JobContext& job_context) {
  const VerifyOptions options{.level = job_context.order.level,
                              .timeout = job_context.order.timeout,
                              .prefix = job_context.order.prefix,
                              .stop = job_context.stop,
                              .request_id = job_context.name,
                              .progress = job_context.progress};
  return outcome_of(ReplicationManager(*job_context.group.store)
                        .verify(job_context.order.target, options, job_context.sink),
                    &VerifyReport::is_consistent);
}

Result<Outcome> repair(const JobContext& job_context) {
  const RepairOptions options{.level = job_context.order.level,
                              .extra = job_context.order.extra,
                              .max_delete = job_context.order.max_delete,
                              .timeout = job_context.order.timeout,
                              .prefix = job_context.order.prefix,
                              .stop = job_context.stop,
                              .request_id = job_context.name,
                              .progress = job_context.progress};
  return outcome_of(ReplicationManager(*job_context.group.store)
                        .repair(job_context.order.target, options, job_context.sink),
                    &RepairReport::is_complete);
}

Result<Outcome> sync(const JobContext& job_context) {
  ReplicationManager manager(*job_context.group.store);
  return outcome_of(manager.sync_all(job_context.order.timeout, job_context.stop,
                                     job_context.progress, job_context.order.target),
                    &SyncAllReport::is_complete);
}

Result<Outcome> drill(const JobContext& job_context) {
  const auto step = [&job_context](std::uint64_t done, std::uint64_t steps) {
    job_context.progress({.done = done, .total = steps});
  };
  const DrillOptions options{
      .seed = job_context.seed, .patience = job_context.order.timeout, .progress = step};
  ServedGroup& group = job_context.group;
  GODWIT_TRY(const DrillReport report,
             run_drill(job_context.world, *group.store, options, job_context.stop));
  const bool proven = report.proof() == Proof::proven;
  LogSink& log = *job_context.config.log;
  log.write(proven ? LogLevel::info : LogLevel::warning, "drill finished",
            {{"result", std::string(enum_name(report.proof()))}});
  if (const auto saved = group.drills->save(report); !saved) {
    log.write(LogLevel::error, "cannot save the drill report",
              {{"error", saved.error().to_string()}});
  }
  return Outcome{shape_of(report).json(), proven};
}

Result<Outcome> work(const JobContext& job_context) {
  switch (job_context.order.kind) {
    case JobKind::sync: return sync(job_context);
    case JobKind::verify: return verify(job_context);
    case JobKind::repair: return repair(job_context);
    case JobKind::drill: return drill(job_context);
  }
  std::unreachable();
}

}  // namespace

/// REQUIRES: `mutex_` is held.
Result<void> Jobs::check_start(const JobRequest& order) const {
  std::size_t running = 0;
  for (const auto& [number, job] : jobs_) {
    if (job.state != State::running) continue;
    ++running;
    if (order.kind != JobKind::drill || job.order.kind != JobKind::drill) continue;
    if (order.group != job.order.group) continue;
    return fail(Error(Code::precondition_failed,
                      "drill " + std::to_string(number) + " of the group is already running")
                    .with_hint("wait for the drill to finish, or run godwit jobs cancel " +
                               std::to_string(number)));
  }
  if (running < kMaxRunning) return {};
  return fail(Error(Code::limit_exceeded, std::to_string(kMaxRunning) + " jobs are already running")
                  .with(Retry::later));
}

Result<std::uint64_t> Jobs::start(ServedGroup& group, const JobRequest& order) {
  const std::lock_guard lock(mutex_);
  GODWIT_CHECK(check_start(order));
  forget_old();
  const std::uint64_t number = ++last_;
  Job& job = jobs_[number];
  job.order = order;
  job.began = world_.wall_now();
  job.group = &group;
  job.config = group.config;
  job.seed = world_.random();
  job.thread = RealThread([this, number] { run(number); });
  return number;
}

Result<void> Jobs::cancel(std::uint64_t number) {
  const std::lock_guard lock(mutex_);
  const auto found = jobs_.find(number);
  if (found == jobs_.end()) {
    return fail(Code::not_found, "there is no job " + std::to_string(number));
  }
  if (found->second.state != State::running) {
    return fail(Code::precondition_failed, "job " + std::to_string(number) + " has ended");
  }
  found->second.stop.request_stop();
  return {};
}

void Jobs::cancel_all() {
  const std::lock_guard lock(mutex_);
  for (auto& [number, job] : jobs_) job.stop.request_stop();
}

void Jobs::run(std::uint64_t number) {
  std::unique_lock lock(mutex_);
  // The reference stays valid because running jobs are never erased.
  Job& job = jobs_.at(number);
  JobContext job_context{.world = world_,
                         .group = *job.group,
                         .config = *job.config,
                         .order = job.order,
                         .name = "job-" + std::to_string(number),
                         .seed = job.seed,
                         .stop = job.stop.get_token()};
  lock.unlock();
  job_context.sink = [this, number](const Finding& finding) {
    note(number, finding);
    return Result<void>();
  };
  job_context.progress = [this, number](const WorkProgress& progress) {
    record_progress(number, progress);
  };
  auto outcome = work(job_context);
  lock.lock();
  job.ended = world_.wall_now();
  job.state = outcome ? State::completed : State::failed;
  if (outcome) {
    job.report = std::move(outcome->report);
    job.complete = outcome->complete;
  } else {
    job.error = outcome.error().to_string();
  }
  // A job that finished its work before noticing the cancellation still counts as completed.
  if (job_context.stop.stop_requested() && !job.complete) job.state = State::cancelled;
}

void Jobs::note(std::uint64_t number, const Finding& finding) {
  const std::lock_guard lock(mutex_);
  Job& job = jobs_.at(number);
  ++job.found;
  if (job.findings.size() < kMaxFindings) job.findings.push_back(finding);
}

void Jobs::record_progress(std::uint64_t number, const WorkProgress& progress) {
  const std::lock_guard lock(mutex_);
  jobs_.at(number).progress = progress;
}

/// Erases the oldest finished jobs beyond the limit. REQUIRES: `mutex_` is held.
void Jobs::forget_old() {
  auto ended = std::ranges::count_if(
      jobs_, [](const auto& job) { return job.second.state != State::running; });
  for (auto job = jobs_.begin();
       job != jobs_.end() && std::cmp_greater_equal(ended, kMaxRetained);) {
    const bool over = job->second.state != State::running;
    job = over ? jobs_.erase(job) : std::next(job);
    if (over) --ended;
  }
}

Shape Jobs::shape(std::uint64_t number, const Job& job, WallTime now,
                  const std::optional<std::vector<Finding>>& findings) {
  const bool is_running = job.state == State::running;
  const WorkProgress progress = job.progress.value_or(WorkProgress());
  const JsonValue report(job.report, "VerifyReport|RepairReport|SyncReport|Drill");
  return {"Job",
          {{"id", number},
           {"kind", job.order.kind},
           {"group", job.order.group},
           {"target", job.order.target, "\"\" for all targets"},
           {"state", job.state},
           {"began", job.began},
           {"elapsed_ms", (is_running ? now : job.ended) - job.began},
           {"findings_count", job.found},
           {"prefix", if_any(job.order.prefix)},
           {"done", only_if(job.progress.has_value(), progress.done)},
           {"total", progress.total},
           {"total_is_estimate", only_if(progress.total_is_estimate, true)},
           {"percent", progress.percent()},
           {"cancelling", only_if(is_running && job.stop.stop_requested(), true)},
           {"all_well", only_if(job.state == State::completed, job.complete),
            "present when the job has completed"},
           {"report", only_if(!job.report.is_null(), report)},
           {"error", if_any(job.error)},
           {"findings", findings, "the first 1000; omitted from job lists"}}};
}

Shape Jobs::shape() { return shape(0, Job(), WallTime(), std::nullopt); }

Result<Json> Jobs::find(std::uint64_t number) {
  const std::lock_guard lock(mutex_);
  const auto found = jobs_.find(number);
  if (found == jobs_.end()) {
    return fail(Code::not_found, "there is no job " + std::to_string(number));
  }
  return shape(number, found->second, world_.wall_now(), found->second.findings).json();
}

Json Jobs::list() {
  const std::lock_guard lock(mutex_);
  Json all = Json::array();
  for (auto job = jobs_.rbegin(); job != jobs_.rend(); ++job) {
    all.push_back(shape(job->first, job->second, world_.wall_now(), std::nullopt).json());
  }
  return all;
}

std::size_t Jobs::running() {
  const std::lock_guard lock(mutex_);
  return static_cast<std::size_t>(std::ranges::count_if(
      jobs_, [](const auto& job) { return job.second.state == State::running; }));
}

void Jobs::join() {
  std::vector<RealThread> threads;
  {
    const std::lock_guard lock(mutex_);
    for (auto& [number, job] : jobs_) threads.push_back(std::move(job.thread));
  }
  for (RealThread& thread : threads) thread.join();
}

}  // namespace godwit::daemon
