#include "group/target_watch.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/duration.h"
#include "group/ping.h"

namespace godwit::group {
namespace {

class TargetWatch {
 public:
  TargetWatch(const Context& context, const ReplicaSet& replicas, Member& member)
      : context_(context), replicas_(replicas), member_(member) {}

  asio::awaitable<void> run() {
    const auto has_pushes = [this] { return pushes_.pending > 0; };
    while (context_.check()) {
      if (!co_await pushes_.begun.wait_until(context_, has_pushes)) break;
      StallTimer timer(world_, 2 * kTick);
      while (co_await context_.sleep(kTick)) {
        if (!has_pushes() || !member_.replica->is_target()) break;
        count_pushes();
        start_probes();
        judge(timer.observe(std::max(store_stall(), waited_since(commit_begun_))));
      }
      count_pushes();
      judge(Duration::zero());
    }
    co_await store_probe_.join();
    co_await catalog_probe_.join();
  }

 private:
  static constexpr Duration kTick = std::chrono::milliseconds(250);
  static constexpr Duration kSuspectAfter = std::chrono::seconds(1);
  static constexpr Duration kQueuedAfter = 2 * kTick;
  static constexpr Duration kProbePause = std::chrono::seconds(1);
  static constexpr Duration kProbeTimeout = std::chrono::seconds(30);
  /// A store that is always slow may stall for this multiple of its latency.
  static constexpr int kStallPerLatency = 3;

  void judge(Duration stall) {
    const Duration limit = std::max({kMaxStall, replicas_.options().health_check_timeout / 2,
                                     kStallPerLatency * meter_.latency()});
    pushes_.is_suspect = stall >= kSuspectAfter;
    if (stall < limit) return member_.health.record_progress({});
    member_.health.record_progress(
        fail(Code::timed_out,
             fmt::format("writes to the {} have made no progress for {}",
                         store_stall() >= limit ? "store" : "catalog",
                         format_duration(std::chrono::floor<std::chrono::seconds>(limit)))));
  }

  void count_pushes() {
    if (pushes_.pending < 2) {
      push_joined_.reset();
    } else if (pushes_.pending > counted_pushes_ && !push_joined_) {
      push_joined_ = world_.mono_now();
    }
    counted_pushes_ = pushes_.pending;
  }

  void start_probes() {
    if (world_.mono_now() - pushes_.ended_at < kTick) return;
    if (catalog_probe_.running() == 0) catalog_probe_.spawn(probe_catalog());
    // A large call can be silent at a working store. A small write tells the difference.
    const bool is_unclear = meter_.silence() - meter_.stall() >= kSuspectAfter;
    // A push that seems queued behind a moving upload may hang instead. A probe never queues.
    const bool seems_queued =
        meter_.is_writing() && waited_since(push_joined_) - meter_.silence() >= kQueuedAfter;
    if (!is_unclear && !seems_queued) return;
    if (store_probe_.running() > 0 || !member_.replica->readiness().may_be_probed) return;
    push_joined_.reset();
    store_probe_.spawn(probe_store());
  }

  /// Returns the time since `begun` or since the end of the last push, whichever is shorter.
  [[nodiscard]] Duration waited_since(std::optional<MonoTime> begun) const {
    if (!begun) return {};
    return world_.mono_now() - std::max(*begun, pushes_.ended_at);
  }

  [[nodiscard]] Duration store_stall() const {
    return std::max(meter_.stall(), waited_since(write_begun_));
  }

  Task<void> write_metered_probe() {
    MeteredCall call(meter_, {});
    co_return co_await write_probe_object(context_, member_, kProbeTimeout);
  }

  asio::awaitable<void> probe_store() {
    write_begun_ = world_.mono_now();
    const Result<void> written = co_await write_metered_probe();
    write_begun_.reset();
    if (written) co_await remove_probe_object(context_, member_, kMaxStall);
    co_await end_probe("probe the store during a large write", written);
  }

  asio::awaitable<void> probe_catalog() {
    commit_begun_ = world_.mono_now();
    const Result<void> committed = co_await member_.replica->probe_catalog(context_);
    commit_begun_.reset();
    co_await end_probe("probe the catalog during a slow write", committed);
  }

  /// Delays the next probe, and logs the error of a probe that no stop has interrupted.
  asio::awaitable<void> end_probe(const char* work, const Result<void>& result) {
    if (co_await context_.sleep(kProbePause))
      replicas_.failures().report({work, member_.name()}, result);
  }

  const Context& context_;
  const ReplicaSet& replicas_;
  Member& member_;
  World& world_ = context_.world();
  ProgressMeter& meter_ = *member_.progress;
  PendingPushes& pushes_ = member_.pushes;
  std::optional<MonoTime> commit_begun_;  ///< of the catalog's probe in flight
  std::optional<MonoTime> write_begun_;   ///< of the store's probe in flight
  /// When a push first joined another pending push, since the store's last probe began.
  std::optional<MonoTime> push_joined_;
  std::size_t counted_pushes_ = 0;
  TaskGroup store_probe_{world_.executor()};
  TaskGroup catalog_probe_{world_.executor()};
};

}  // namespace

asio::awaitable<void> watch_target(Context context, const ReplicaSet& replicas, Member& member) {
  const GroupOptions& options = replicas.options();
  const bool may_drop = replicas.roles().has_primary && options.mode != Mode::async &&
                        options.on_insufficient_acks == OnInsufficientAcks::degrade;
  if (!may_drop) co_return;
  TargetWatch watch(context, replicas, member);
  co_await watch.run();
}

}  // namespace godwit::group
