#include "world/bulkhead.h"

#include <algorithm>
#include <array>
#include <list>
#include <tuple>

#include "world/condition.h"
#include "world/dedicated_threads.h"

namespace godwit {

/// Outlives the `Bulkhead` while a job runs.
struct Bulkhead::State {
  /// A job that has a thread.
  struct Running {
    BlockingCall call;
    CancelSource finished;
  };

  explicit State(World& in) : world(in), threads(dynamic_cast<DedicatedThreads*>(&in)) {}

  AdmissionQueue& queue_of(Traffic traffic) { return queues.at(std::to_underlying(traffic)); }

  /// Runs `job` on a thread, and then `done` on the event loop thread.
  void start(Job job, Job done) const {
    Job both = [job = std::move(job), done = std::move(done),
                guard = asio::make_work_guard(world.executor())]() mutable {
      job();
      job = nullptr;  // destroys the job's captures before the caller resumes
      asio::post(guard.get_executor(), std::move(done));
    };
    if (threads != nullptr) return threads->post_dedicated(std::move(both));
    world.post_blocking(std::move(both));
  }

  void finish(const std::shared_ptr<Running>& job) {
    std::erase(changing, job);
    if (abandoned.remove(job) > 0) abandoned_finished.notify_all();
    queue_of(job->call.traffic).leave();
    job->finished.cancel();
  }

  [[nodiscard]] bool is_fenced(const std::vector<std::string>& names) const {
    return std::ranges::any_of(abandoned, [&names](const auto& job) {
      return std::ranges::find_first_of(names, job->call.names) != names.end();
    });
  }

  World& world;
  DedicatedThreads* threads;
  std::array<AdmissionQueue, 3> queues{AdmissionQueue(kReadThreads), AdmissionQueue(kWriteThreads),
                                       AdmissionQueue(kHealthCheckThreads)};
  std::list<std::shared_ptr<Running>> abandoned;   ///< at most one job per thread
  std::vector<std::shared_ptr<Running>> changing;  ///< the running jobs that change visible state
  ConditionVariable abandoned_finished;
};

namespace {

/// Maximum wait for an abandoned job. The job has missed a deadline already, and may never finish.
constexpr Duration kMaxFenceWait = std::chrono::seconds(2);

/// Explains an error that the end of a context caused while the disk was busy.
std::unexpected<Error> disk_is_busy(Error error, Outcome outcome) {
  if (error.code() == Code::timed_out) error = Error(Code::timed_out, "the disk does not respond");
  return fail(std::move(error).with(outcome));
}

}  // namespace

Bulkhead::Bulkhead(World& world) : state_(std::make_shared<State>(world)) {}

Task<void> Bulkhead::execute(const Context& context, BlockingCall call, Job job) const {
  const std::shared_ptr<State> state = state_;
  Result<void> admitted;
  if (state->is_fenced(call.names)) {
    const Context bounded = context.with_timeout(kMaxFenceWait);
    const auto is_free = [&] { return !state->is_fenced(call.names); };
    admitted = co_await state->abandoned_finished.wait_until(bounded, is_free);
  }
  if (admitted) admitted = co_await state->queue_of(call.traffic).enter(context, call.overload);
  if (!admitted) co_return disk_is_busy(std::move(admitted).error(), Outcome::not_applied);

  const Duration grace = kGrace + std::chrono::seconds(call.size / kMinBytesPerSecond);
  const auto running = std::make_shared<State::Running>(std::move(call));
  if (running->call.if_abandoned != Outcome::not_applied) state->changing.push_back(running);
  state->start(std::move(job), [state, running] { state->finish(running); });
  const CancelToken& finished = running->finished.token();
  // `finish` wakes this task by cancelling a sleep, so the errors of the sleeps are meaningless.
  World& world = context.world();
  const CancelScope until_finished(context, finished);
  std::ignore = co_await world.sleep_until(context.deadline(), until_finished.context().cancel());
  if (!finished.cancelled()) {
    std::ignore = co_await world.sleep_until(world.mono_now() + grace, finished);
  }
  if (finished.cancelled()) co_return Result<void>();
  state->abandoned.push_back(running);
  const Code code = context.cancel().cancelled() ? Code::cancelled : Code::timed_out;
  co_return disk_is_busy(Error(code, "cancelled"), running->call.if_abandoned);
}

asio::awaitable<void> Bulkhead::execute_to_end(Traffic traffic, Job job) const {
  const std::shared_ptr<State> state = state_;
  const Context endless(state->world);
  (co_await state->queue_of(traffic).enter(endless)).value();
  auto start = [&state, &job](auto resume) { state->start(std::move(job), std::move(resume)); };
  co_await asio::async_initiate<decltype(asio::use_awaitable), void()>(start, asio::use_awaitable);
  state->queue_of(traffic).leave();
}

bool Bulkhead::is_changing(const std::string& name) const {
  return std::ranges::any_of(state_->changing, [&name](const auto& job) {
    return std::ranges::count(job->call.names, name) > 0;
  });
}

asio::awaitable<void> Bulkhead::join() const {
  const std::shared_ptr<State> state = state_;
  const Context endless(state->world);
  while (!state->abandoned.empty()) (co_await state->abandoned_finished.wait(endless)).value();
}

}  // namespace godwit
