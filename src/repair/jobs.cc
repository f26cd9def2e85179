#include "repair/jobs.h"

#include <algorithm>
#include <utility>

namespace godwit::repair {
namespace {

/// Initial interval for polling a job. Doubles up to kLongestLook.
constexpr Duration kFirstPollInterval = std::chrono::milliseconds(2);
constexpr Duration kMaxPollInterval = std::chrono::milliseconds(250);

bool has_ended(JobState state) { return state == JobState::completed || state == JobState::failed; }

void sum_up(JobStatus& job, WallTime now) {
  const auto count = [&job](JobState state) {
    return std::ranges::count(job.targets, state, &TargetJob::state);
  };
  if (count(JobState::pending) < std::ssize(job.targets) && !job.started_at) {
    job.state = JobState::in_progress;
    job.started_at = now;
  }
  if (!std::ranges::all_of(job.targets, has_ended, &TargetJob::state)) return;
  job.state = count(JobState::failed) > 0 ? JobState::failed : JobState::completed;
  job.completed_at = now;
}

}  // namespace

Task<std::uint64_t> Jobs::begin(const Context& context, const std::string& key, Priority priority) {
  GODWIT_CO_CHECK(check_user_key(key));
  replica::Replica& source = *stores_.home().replica;
  if (source.is_target()) {
    co_return fail(Error(Code::precondition_failed, "another node serves the primary")
                       .with_hint("send the request to the primary's daemon"));
  }
  const Context patient = context.with_timeout(stores_.options().health_check_timeout);
  GODWIT_CO_TRY(const Head head, co_await source.head(patient, key));
  GODWIT_CO_TRY(const catalog::FeedEntry known, co_await source.read_resolved_key(patient, key));
  GODWIT_CO_CHECK(make_room());
  JobStatus& job = jobs_[++last_];
  job = {.key = key, .size = head.info.size, .asked = world_.wall_now()};
  std::vector<replica::Peer*> targets = stores_.peers();
  std::erase(targets, &source);
  for (const replica::Peer* const each : targets) job.targets.push_back({.target = each->name()});
  sum_up(job, job.asked);
  for (std::size_t i = 0; i < targets.size(); ++i) {
    tasks_.spawn(watch({job, job.targets[i], source, *targets[i], known, priority}));
  }
  co_return last_;
}

Result<void> Jobs::make_room() {
  if (jobs_.size() < kMaxJobs) return {};
  const auto ended =
      std::ranges::find_if(jobs_, [](const auto& each) { return has_ended(each.second.state); });
  if (ended == jobs_.end()) {
    return fail(Error(Code::limit_exceeded,
                      std::to_string(kMaxJobs) + " jobs are unfinished, which is the limit")
                    .with(Retry::later));
  }
  jobs_.erase(ended);
  return {};
}

asio::awaitable<void> Jobs::watch(Part part) {
  const Context context = Context(world_).with_cancel(stopped_.token()).with_request_id("job");
  std::uint32_t failures = 0;
  for (Duration pause = kFirstPollInterval; context.check();
       pause = std::min(2 * pause, kMaxPollInterval)) {
    const Result<bool> arrived = co_await has_arrived(context, part, failures);
    if (!arrived) part.state = {part.state.target, JobState::failed, arrived.error()};
    if (arrived.value_or(false)) part.state.state = JobState::completed;
    sum_up(part.job, world_.wall_now());
    if (has_ended(part.state.state)) co_return;
    (void)co_await context.sleep(pause);
  }
}

/// Returns true once the target holds the job's version. `failures` is the number of failed
/// attempts that the job has already counted. An error means that the copy has failed permanently.
Task<bool> Jobs::has_arrived(const Context& context, Part& part, std::uint32_t& failures) {
  const std::string& key = part.job.key;
  const std::vector<replica::Peer*> stores = stores_.peers();
  if (std::ranges::count(stores, &part.target) == 0) {
    co_return fail(Code::not_found, "the target was removed");
  }
  if (part.target.self().is_paused || !part.target.trouble().empty()) co_return false;
  const bool is_first = std::exchange(part.state.state, JobState::in_progress) == JobState::pending;
  sum_up(part.job, world_.wall_now());
  if (const auto member = stores_.find(part.target.name())) {
    Follower& follower = stores_.follower(**member, part.source);
    if (const ReplicationQueue::Failure* const failure = follower.window().failure_of(key)) {
      const std::uint32_t counted = std::exchange(failures, failure->tries);
      part.job.retry_count += failure->tries - std::min(counted, failure->tries);
      if (failure->dead_since && part.job.retry_count > 0) --part.job.retry_count;
      if (failure->dead_since) co_return fail(Error(failure->error));
    }
    if (is_first && part.priority == Priority::urgent) {
      (void)co_await follower.replicate_now(context, part.known);
    } else if (!follower.has_read(part.known.position) || follower.window().find(key) != nullptr) {
      co_return false;
    }
  }
  // `state_of` also restores the object if the store has lost it.
  const Context patient = context.with_timeout(stores_.options().health_check_timeout);
  const auto there = co_await part.target.state_of(patient, key);
  if (!there && there.error().code() == Code::unsupported) co_return fail(Error(there.error()));
  if (!there) co_return false;
  // The record of a rejected object also lists the version, and the rejection can be recorded at
  // any moment. A feed entry reads the record and the rejection together.
  const auto entry = co_await part.target.read_key(patient, key);
  if (entry && entry->stored.gap == catalog::Gap::refused) {
    co_return fail(Code::unsupported, "the store cannot hold the object: " + entry->stored.refusal);
  }
  co_return entry && !is_news(part.known.record, entry->record);
}

Result<JobStatus> Jobs::status(std::uint64_t number) const {
  const auto found = jobs_.find(number);
  if (found == jobs_.end()) return fail(Code::not_found, "the job is no longer tracked");
  return found->second;
}

Task<JobStatus> Jobs::wait(const Context& context, std::uint64_t number) const {
  constexpr Duration kPollInterval = std::chrono::milliseconds(5);
  while (true) {
    GODWIT_CO_TRY(JobStatus job, status(number));
    if (job.state == JobState::completed) co_return job;
    for (const TargetJob& each : job.targets) {
      if (each.error && job.state == JobState::failed) co_return fail(Error(*each.error));
    }
    const auto waited = co_await context.sleep(kPollInterval);
    if (waited) continue;
    std::string why = "'" + job.key + "' has not reached all targets yet";
    const GroupStatus group = stores_.status();
    for (const TargetStatus& each : group.targets) {
      if (each.state == State::paused) why += "; " + each.name + " is paused";
      if (!each.last_error.empty()) why += "; " + each.name + ": " + each.last_error;
    }
    co_return fail(
        Error(waited.error().code(), why).with_hint("replication continues in the background"));
  }
}

asio::awaitable<void> Jobs::stop() {
  stopped_.cancel();
  co_await tasks_.join();
}

}  // namespace godwit::repair
