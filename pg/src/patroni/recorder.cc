#include "patroni/recorder.h"

#include <algorithm>
#include <utility>

namespace godwit::patroni {
namespace {

using namespace std::chrono_literals;

/// The polls of the servers change without a change in etcd, so the recorder also runs this often.
constexpr Duration kRecordInterval = 2s;
constexpr Duration kPauseAfterError = 250ms;
/// A recorder that has read no state for this long may have missed evidence.
constexpr Duration kMaxWatchGap = 1min;
/// etcd reports a past change at once. Silence for this long means that there was none.
constexpr Duration kPastChangeTimeout = 1s;
/// Daemons that disagree about a server would overwrite each other without pause. After a burst, a
/// recorder therefore writes once per `kWritePace`.
constexpr Duration kWritePace = 1s;
constexpr int kMaxWriteBurst = 20;
/// A revocation is offered as the cause of an incident for this long.
constexpr Duration kRevocationLifetime = 10s;

}  // namespace

Recorder::Recorder(World& world, etcd::Client& etcd, std::string prefix, Observe observe)
    : world_(world),
      etcd_(etcd),
      prefix_(std::move(prefix)),
      observe_(std::move(observe)),
      tasks_(world.executor()) {}

void Recorder::start() { tasks_.spawn(run()); }

asio::awaitable<void> Recorder::stop() {
  stop_.cancel();
  co_await tasks_.join();
}

void Recorder::note_revocation(const std::string& member) {
  revoked_ = member;
  revoked_at_ = world_.mono_now();
}

std::vector<Incident> Recorder::incidents(const std::string& cluster) const {
  return incidents_of(journal_, state_, cluster, world_.wall_now());
}

asio::awaitable<void> Recorder::run() {
  while (context_.check()) {
    Result<void> step = co_await record();
    if (step) {
      const Context limited = context_.with_timeout(kRecordInterval);
      step = co_await etcd_.wait(limited, prefix_, state_.revision);
    }
    // `LeaderWatch` reports an unreachable etcd.
    if (step || step.error().code() == Code::timed_out) continue;
    if (!co_await context_.sleep(kPauseAfterError)) co_return;
  }
}

asio::awaitable<Watched> Recorder::check_watched(const State& state) {
  if (watched_revision_ == 0 || world_.mono_now() - watched_at_ > kMaxWatchGap) {
    co_return Watched::no;
  }
  if (!has_new_promotion(journal_, state)) co_return Watched::without_request;
  // Patroni may have deleted a request within milliseconds, between two reads.
  const Context limited = context_.with_timeout(kPastChangeTimeout);
  const std::string key = prefix_ + "failover";
  const Result<void> changed = co_await etcd_.wait(limited, key, watched_revision_);
  if (changed) co_return Watched::with_request;
  co_return changed.error().code() == Code::timed_out ? Watched::without_request : Watched::no;
}

Task<void> Recorder::record() {
  GODWIT_CO_TRY(const etcd::Snapshot snapshot, co_await etcd_.list(context_, prefix_));
  GODWIT_CO_TRY(State state, parse_state(snapshot, prefix_));
  std::optional<Observation> seen = observe_();
  if (!seen || snapshot.keys.empty()) {
    state_ = std::move(state);
    state_.journal = {};
    journal_ = {};
    co_return Result<void>();
  }
  if (state.journal.changed != state_.journal.changed) {
    Result<Journal> stored = parse_journal(state.journal.value);
    last_error_ = stored ? "" : stored.error().to_string();
    if (!stored) {
      state_.revision = state.revision;
      co_return Result<void>();
    }
    journal_ = *std::move(stored);
  }
  seen->now = world_.wall_now();
  if (world_.mono_now() - revoked_at_ < kRevocationLifetime) seen->proven_dead = revoked_;
  const bool has_promotion = has_new_promotion(journal_, state);
  seen->watched = co_await check_watched(state);
  GODWIT_CO_CHECK(context_.check());
  journal_ = advance(std::move(journal_), state, *seen);
  state_ = std::move(state);
  const etcd::KeyValue next{.key = prefix_ + std::string(kJournalKey),
                            .value = to_text(journal_),
                            .changed = state_.journal.changed};
  const bool has_successor = !state_.leader.empty() && state_.leader != journal_.primary;
  // If the write of a promotion conflicts, the next round must check the same revisions again.
  if ((!has_successor || journal_.primary.empty()) && !has_promotion) {
    watched_revision_ = state_.revision;
    watched_at_ = world_.mono_now();
  }
  if (next.value == state_.journal.value) co_return Result<void>();
  const Result<void> written = co_await etcd_.replace(context_, next);
  // After a conflict, the watch returns at once, and the next round reads the winner's journal.
  const bool has_failed = !written && written.error().code() != Code::precondition_failed;
  last_error_ = has_failed ? "cannot record incidents in etcd: " + written.error().to_string() : "";
  paced_until_ = std::max(paced_until_, world_.mono_now()) + kWritePace;
  if (paced_until_ < world_.mono_now() + kMaxWriteBurst * kWritePace) co_return Result<void>();
  co_return co_await context_.sleep(kWritePace);
}

}  // namespace godwit::patroni
