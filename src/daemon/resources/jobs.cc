#include "daemon/resources/jobs.h"

#include <fmt/format.h>

#include <algorithm>
#include <boost/pfr/core.hpp>
#include <utility>

#include "daemon/monitoring/drill.h"
#include "daemon/resources/groups.h"
#include "node/calls/combine.h"
#include "node/calls/combine_rules.h"
#include "node/reports/json_shapes.h"
#include "node/threads/stop_scope.h"

namespace godwit::daemon {
namespace {

/// The inputs of a running job. Its callbacks run on the group's thread.
struct JobInputs {
  const JobRequest& request;
  std::string name;  ///< for logs, such as "job-7"
  std::stop_token stop;
  FindingSink sink = {};
  ProgressSink progress = {};
};

Task<JobReport> verify_job(node::Session& session, const JobInputs& job) {
  const JobRequest& request = job.request;
  const node::StopScope scope(session.context(request.timeout, job.name), job.stop);
  const VerifyOptions options{
      .level = request.level, .prefix = request.prefix, .progress = job.progress};
  GODWIT_CO_TRY(const RepairReport report, co_await session.admin().upkeep().verify(
                                               scope.context(), request.target, options, job.sink));
  co_return JobReport{.verify = report.found};
}

Task<JobReport> repair_job(node::Session& session, const JobInputs& job) {
  const JobRequest& request = job.request;
  const node::StopScope scope(session.context(request.timeout, job.name), job.stop);
  const RepairOptions options{.level = request.level,
                              .extra = request.extra,
                              .max_delete = request.max_delete,
                              .prefix = request.prefix,
                              .progress = job.progress};
  GODWIT_CO_TRY(const RepairReport report, co_await session.admin().upkeep().repair(
                                               scope.context(), request.target, options, job.sink));
  co_return JobReport{.repair = report};
}

Task<JobReport> sync_job(node::Session& session, const JobInputs& job) {
  const node::StopScope scope(session.context(job.request.timeout, "sync"), job.stop);
  GODWIT_CO_TRY(const SyncAllReport report, co_await session.admin().upkeep().sync(
                                                scope.context(), job.request.target, job.progress));
  co_return JobReport{.sync = report};
}

Task<JobReport> drill_job(node::Session& session, const JobInputs& job) {
  const node::StopScope scope(session.streaming_context({}, job.name), job.stop);
  const DrillOptions options{.timeout = job.request.timeout, .progress = job.progress};
  GODWIT_CO_TRY(const DrillReport report, co_await run_drill(scope.context(), session, options));
  const bool proven = report.proof() == Proof::proven;
  session.log().write(proven ? LogLevel::info : LogLevel::warning, "drill finished",
                      {{"result", std::string(enum_name(report.proof()))}});
  co_return JobReport{.drill = report};
}

Task<JobReport> perform_job(node::Session& session, const JobInputs& job) {
  switch (job.request.kind) {
    case JobKind::sync: return sync_job(session, job);
    case JobKind::verify: return verify_job(session, job);
    case JobKind::repair: return repair_job(session, job);
    case JobKind::drill: return drill_job(session, job);
  }
  std::unreachable();
}

std::unexpected<Error> no_such_job(std::uint64_t number) {
  return fail(Code::not_found, fmt::format("there is no job {}", number));
}

}  // namespace

Result<void> Jobs::check_start(const JobRequest& request) const {
  for (const auto& [number, job] : jobs_) {
    if (job.phase != JobPhase::running) continue;
    if (request.kind != JobKind::drill || job.request.kind != JobKind::drill) continue;
    if (request.group != job.request.group) continue;
    return fail(Error(Code::precondition_failed,
                      fmt::format("drill {} of the group is already running", number))
                    .with_hint(fmt::format(
                        "wait for the drill to finish, or run godwit jobs cancel {}", number)));
  }
  if (running() < kMaxRunning) return {};
  return fail(Error(Code::limit_exceeded, fmt::format("{} jobs are already running", kMaxRunning))
                  .with(Retry::later));
}

Result<void> Jobs::start(ServedGroup& group, const JobRequest& request) {
  GODWIT_CHECK(check_start(request));
  erase_old_jobs();
  const std::uint64_t number = request.number;
  if (number <= last_number_)
    return fail(Code::precondition_failed, fmt::format("the job number {} is taken", number));
  last_number_ = number;
  Job& job = jobs_[number];
  job.request = request;
  job.began = world_.wall_now();
  tasks_.spawn(run(group, number));
  return {};
}

Result<void> Jobs::cancel(std::uint64_t number) {
  const auto found = jobs_.find(number);
  if (found == jobs_.end()) return no_such_job(number);
  if (found->second.phase != JobPhase::running) {
    return fail(Code::precondition_failed, fmt::format("job {} has ended", number));
  }
  found->second.stop.request_stop();
  return {};
}

void Jobs::cancel_all() {
  for (auto& [number, job] : jobs_) job.stop.request_stop();
}

/// Counts `finding`, and keeps the first `kMaxFindings` findings. Runs on the group's thread.
Task<void> Jobs::add_finding(Job& job, Finding finding) {
  const std::lock_guard lock(job.mutex);
  if (++job.finding_count <= kMaxFindings) job.findings.push_back(std::move(finding));
  co_return Result<void>();
}

asio::awaitable<void> Jobs::run(ServedGroup& group, std::uint64_t number) {
  // The reference stays valid because running jobs are never erased.
  Job& job = jobs_.at(number);
  JobInputs inputs{job.request, fmt::format("job-{}", number), job.stop.get_token()};
  inputs.sink = [&job](Finding finding) { return add_finding(job, std::move(finding)); };
  inputs.progress = [&job](const WorkProgress& progress) {
    const std::lock_guard lock(job.mutex);
    job.progress = progress;
  };
  Result<JobReport> outcome = co_await group.host->call(perform_job, inputs);
  if (outcome && outcome->drill) {
    if (const auto saved = co_await group.drills->save(shape_of(*outcome->drill).json()); !saved) {
      group.config->log->write(LogLevel::error, "cannot save the drill report",
                               {{"error", saved.error().to_string()}});
    }
  }
  job.ended = world_.wall_now();
  job.phase = outcome ? JobPhase::completed : JobPhase::failed;
  if (outcome) {
    job.report = *std::move(outcome);
  } else {
    job.error = outcome.error().to_string();
  }
  // A job that finished its work before noticing the cancellation still counts as completed.
  if (job.stop.stop_requested() && !job.report.is_all_well()) job.phase = JobPhase::cancelled;
}

/// Erases the oldest finished jobs beyond the limit.
void Jobs::erase_old_jobs() {
  std::size_t ended = jobs_.size() - running();
  for (auto job = jobs_.begin(); job != jobs_.end() && ended >= kMaxRetained;) {
    const bool has_ended = job->second.phase != JobPhase::running;
    job = has_ended ? jobs_.erase(job) : std::next(job);
    if (has_ended) --ended;
  }
}

bool JobReport::is_all_well() const {
  return (verify && verify->is_consistent()) || (repair && repair->is_complete()) ||
         (sync && sync->is_complete()) || (drill && drill->proof() == Proof::proven);
}

void combine(JobReport& all, const JobReport& part) {
  using namespace combining;
  using T = JobReport;
  by_rules(all, part, if_all_have(kNested)(&T::verify, &T::repair, &T::sync, &T::drill));
}

void combine(JobView& all, const JobView& part) {
  using namespace combining;
  using T = JobView;
  by_rules(all, part, kFirst(&T::request),
           worst_of(JobPhase::running, JobPhase::failed, JobPhase::cancelled)(&T::phase),
           kMin(&T::began), kMax(&T::elapsed), kAny(&T::is_cancelling),
           if_any_has(kNested)(&T::progress), kSum(&T::finding_count, &T::shards),
           if_any_has(kAppend)(&T::findings), kNested(&T::report), kFirstText(&T::error));
  if (!all.findings) return;
  std::ranges::sort(*all.findings, {}, &Finding::key);
  all.findings->resize(std::min(all.findings->size(), Jobs::kMaxFindings));
}

void combine(std::vector<JobView>& all, const std::vector<JobView>& part) {
  const auto number = [](const JobView& job) { return job.request.number; };
  combining::matched(combining::kNested, number).merge(all, part);
  std::ranges::sort(all, std::greater(), number);
}

Shape shape_of(const JobView& job) {
  const WorkProgress progress = job.progress.value_or(WorkProgress());
  JsonValue report(Json(), "VerifyReport|RepairReport|SyncReport|Drill");
  boost::pfr::for_each_field(job.report, [&report](const auto& each) {
    if (each) report.json = shape_of(*each).json();
  });
  return {"Job",
          {{"id", job.request.number},
           {"at", if_any(std::string()), "for another node's job: the `at` parameter for its URL"},
           {"kind", job.request.kind},
           {"group", job.request.group},
           {"target", job.request.target, "\"\" for all targets"},
           {"state", job.phase},
           {"began", job.began},
           {"elapsed_ms", job.elapsed},
           {"findings_count", job.finding_count},
           {"prefix", if_any(job.request.prefix)},
           {"done", only_if(job.progress.has_value(), progress.done)},
           {"total", progress.total},
           {"total_is_estimate", only_if(progress.total_is_estimate, true)},
           {"percent", progress.percent()},
           {"cancelling", only_if(job.is_cancelling, true)},
           {"all_well", only_if(job.phase == JobPhase::completed, job.report.is_all_well()),
            "present when the job has completed"},
           {"report", only_if(!report.json.is_null(), report)},
           {"error", if_any(job.error)},
           {"findings", job.findings, "the first 1000; omitted from job lists"}}};
}

JobView Jobs::view_of(const Job& job) const {
  const std::lock_guard lock(job.mutex);
  const bool is_running = job.phase == JobPhase::running;
  return {.request = job.request,
          .phase = job.phase,
          .began = job.began,
          .elapsed = (is_running ? world_.wall_now() : job.ended) - job.began,
          .is_cancelling = is_running && job.stop.stop_requested(),
          .progress = job.progress,
          .finding_count = job.finding_count,
          .report = job.report,
          .error = job.error};
}

Result<JobView> Jobs::find(std::uint64_t number) const {
  const auto found = jobs_.find(number);
  if (found == jobs_.end()) return no_such_job(number);
  JobView view = view_of(found->second);
  const std::lock_guard lock(found->second.mutex);
  view.findings = found->second.findings;
  return view;
}

std::vector<JobView> Jobs::list() const {
  std::vector<JobView> all;
  for (auto job = jobs_.rbegin(); job != jobs_.rend(); ++job) all.push_back(view_of(job->second));
  return all;
}

std::size_t Jobs::running() const {
  return static_cast<std::size_t>(std::ranges::count_if(
      jobs_, [](const auto& job) { return job.second.phase == JobPhase::running; }));
}

}  // namespace godwit::daemon
