#include "repair/jobs.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace godwit::repair {
namespace {

/// Back-off between checks of a job's target, which may be on another node. Waking every job
/// whenever a follower copies a key would cost time quadratic in the number of jobs.
constexpr Duration kFirstPollInterval = std::chrono::milliseconds(2);
constexpr Duration kMaxPollInterval = std::chrono::milliseconds(250);

bool has_ended(JobState state) { return state == JobState::completed || state == JobState::failed; }

/// Derives the job's state and times from the states of its targets.
void update_state(JobStatus& job, WallTime now) {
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
  replica::Replica& source = *stores_.replicas().home().replica;
  if (source.is_target()) {
    co_return fail(Code::precondition_failed, "another node serves the primary");
  }
  const Context bounded = context.with_timeout(stores_.options().health_check_timeout);
  GODWIT_CO_TRY(const Head head, co_await source.head(bounded, key));
  GODWIT_CO_TRY(const catalog::FeedEntry entry, co_await source.read_resolved_key(bounded, key));
  GODWIT_CO_CHECK(evict_if_full());
  JobStatus& job = jobs_[++last_number_];
  job = {.key = key, .size = head.info.size, .asked = world_.wall_now()};
  std::vector<replica::Peer*> targets = stores_.replicas().peers();
  std::erase(targets, &source);
  for (const replica::Peer* const peer : targets) job.targets.push_back({.target = peer->name()});
  update_state(job, job.asked);
  for (std::size_t i = 0; i < targets.size(); ++i) {
    tasks_.spawn(watch({job, job.targets[i], source, *targets[i], entry, priority}));
  }
  co_return last_number_;
}

Result<void> Jobs::evict_if_full() {
  if (jobs_.size() < kMaxJobs) return {};
  const auto ended =
      std::ranges::find_if(jobs_, [](const auto& job) { return has_ended(job.second.state); });
  if (ended == jobs_.end()) {
    return fail(Error(Code::limit_exceeded,
                      fmt::format("{} jobs are unfinished, which is the limit", kMaxJobs))
                    .with(Retry::later));
  }
  jobs_.erase(ended);
  return {};
}

asio::awaitable<void> Jobs::watch(Delivery delivery) {
  const Context context = Context(world_).with_cancel(stopped_.token()).with_request_id("job");
  std::uint32_t failures = 0;
  for (Duration pause = kFirstPollInterval; context.check();
       pause = std::min(2 * pause, kMaxPollInterval)) {
    const Result<bool> arrived = co_await has_arrived(context, delivery, failures);
    if (!arrived) delivery.state = {delivery.state.target, JobState::failed, arrived.error()};
    if (arrived.value_or(false)) delivery.state.state = JobState::completed;
    update_state(delivery.job, world_.wall_now());
    if (has_ended(delivery.job.state)) job_ended_.notify_all();
    if (has_ended(delivery.state.state)) co_return;
    (void)co_await context.sleep(pause);
  }
}

/// Returns true once the target holds the job's version. `failures` is the number of failed
/// attempts that the job has already counted. An error means that the copy has failed permanently.
Task<bool> Jobs::has_arrived(const Context& context, Delivery& delivery, std::uint32_t& failures) {
  const std::string& key = delivery.job.key;
  const std::vector<replica::Peer*> stores = stores_.replicas().peers();
  if (std::ranges::count(stores, &delivery.target) == 0) {
    co_return fail(Code::not_found, "the target was removed");
  }
  if (delivery.target.self().is_paused || !delivery.target.last_error().empty()) co_return false;
  const bool is_first =
      std::exchange(delivery.state.state, JobState::in_progress) == JobState::pending;
  update_state(delivery.job, world_.wall_now());
  if (const auto member = stores_.replicas().find(delivery.target.name())) {
    group::Follower& follower = stores_.replicas().follower(**member, delivery.source);
    if (const auto* const failure = follower.queue().failure_of(key)) {
      const std::uint32_t counted = std::exchange(failures, failure->tries);
      delivery.job.retry_count += failure->tries - std::min(counted, failure->tries);
      if (failure->dead_since && delivery.job.retry_count > 0) --delivery.job.retry_count;
      if (failure->dead_since) co_return fail(Error(failure->error));
    }
    if (is_first && delivery.priority == Priority::urgent) {
      (void)co_await follower.replicate_now(context, delivery.entry);
    } else if (!follower.has_read(delivery.entry.position) ||
               follower.queue().find(key) != nullptr) {
      co_return false;
    }
  }
  // `state_of` also restores the object if the store has lost it.
  const Context bounded = context.with_timeout(stores_.options().health_check_timeout);
  const auto vote = co_await delivery.target.state_of(bounded, key);
  if (!vote) co_return false;
  const auto copy = co_await delivery.target.read_key(bounded, key);
  if (!copy || is_news(delivery.entry.record, copy->record)) co_return false;
  if (!copy->stored.is_hole()) co_return true;
  const auto member = stores_.replicas().find(delivery.target.name());
  if (!member)
    co_return fail(Error(Code::unavailable, "the target has a hole")
                       .with(Reason::hole)
                       .with_hint("`godwit review` shows the cause"));
  GODWIT_CO_CHECK(co_await (*member)->replica->filler().fill(context, key));
  co_return true;
}

Result<JobStatus> Jobs::status(std::uint64_t number) const {
  const auto found = jobs_.find(number);
  if (found == jobs_.end()) return fail(Code::not_found, "the job is no longer tracked");
  return found->second;
}

Task<JobStatus> Jobs::wait(const Context& context, std::uint64_t number) {
  const auto waited = co_await job_ended_.wait_until(context, [this, number] {
    const auto job = jobs_.find(number);
    return job == jobs_.end() || has_ended(job->second.state);
  });
  GODWIT_CO_TRY(JobStatus job, status(number));
  if (waited) {
    for (const TargetJob& target : job.targets) {
      if (target.error) co_return fail(Error(*target.error));
    }
    co_return job;
  }
  std::string message = fmt::format("'{}' has not reached all targets yet", job.key);
  const GroupStatus group = stores_.status();
  for (const TargetStatus& target : group.targets) {
    if (target.state == State::paused) message += fmt::format("; {} is paused", target.name);
    if (!target.last_error.empty())
      message += fmt::format("; {}: {}", target.name, target.last_error);
  }
  co_return fail(
      Error(waited.error().code(), message).with_hint("replication continues in the background"));
}

asio::awaitable<void> Jobs::stop() {
  stopped_.cancel();
  co_await tasks_.join();
}

}  // namespace godwit::repair
