#include "group/store_check.h"

#include <utility>

#include "store/objects.h"

namespace godwit::group {
namespace {

const std::string kChallengeKey = std::string(kOwnKeys) + "candidate";

/// Writes the challenge object and waits for another process to delete it. Always cleans up.
asio::awaitable<void> ask_if_served(const Context& context, Store& store, Duration patience,
                                    CancelSource& answered) {
  constexpr Duration kCheckSpacing = std::chrono::milliseconds(100);
  const CancelScope until_answered(context.with_timeout(patience), answered.token());
  const Context& patient = until_answered.context();
  MemoryBody nothing("");
  const Upload upload{.body = &nothing, .size = 0};
  const PutOptions plainly;
  const auto put = co_await store.put(patient, kChallengeKey, upload, plainly);
  for (Result<void> slept; put && slept; slept = co_await patient.sleep(kCheckSpacing)) {
    const auto there = co_await look(patient, store, kChallengeKey);
    if (there && !*there) answered.cancel();
  }
  const Context tidying = context.with_timeout(patience);
  (void)co_await remove_one(tidying, store, kChallengeKey);
}

}  // namespace

Task<void> ping(const Context& context, Member& member, Duration timeout) {
  Store& store = member.replica->store();
  const Context patient = context.with_timeout(timeout);
  const MonoTime begun = context.world().mono_now();
  const auto candidate = co_await look(patient, store, kChallengeKey);
  if (!candidate) {
    member.replica->note_failure();
    co_return std::unexpected(candidate.error());
  }
  member.round_trip.add(context.world().mono_now() - begun);
  if (*candidate) (void)co_await remove_one(patient, store, kChallengeKey);
  co_return Result<void>();
}

Task<bool> is_served(const Context& context, const std::vector<Store*>& stores, Duration patience) {
  CancelSource answered;
  TaskGroup questions(context.world().executor());
  for (Store* const each : stores)
    questions.spawn(ask_if_served(context, *each, patience, answered));
  co_await questions.join();
  GODWIT_CO_CHECK(context.check());
  co_return answered.token().cancelled();
}

void FailureDetector::tick(const Context& context, Member& store) {
  // On a hung disk, each check blocks a thread regardless of its timeout.
  constexpr std::size_t kMaxConcurrentChecks = 4;
  if (std::exchange(store_, &store) != &store) {
    answer_.reset();
    failures_ = 0;
  }
  const bool is_due =
      !answer_ || failures_ > 0 || world_.mono_now() >= answered_ + config_.check_interval;
  if ((std::exchange(is_used_, false) || is_due) && checks_.running() < kMaxConcurrentChecks) {
    checks_.spawn(check(context, store));
  }
}

asio::awaitable<void> FailureDetector::check(Context context, Member& store) {
  const MonoTime begun = world_.mono_now();
  Result<void> answer = co_await ping(context, store, config_.check_timeout);
  if (&store != store_ || begun < answered_) co_return;
  if (!answer && world_.mono_now() - begun > 2 * config_.check_timeout) co_return;
  if (answer) {
    answered_ = begun;
    failures_ = 0;
  } else if (failures_++ == 0) {
    first_failure_ = begun;
  }
  answer_ = std::move(answer);
}

bool FailureDetector::is_lost() const {
  constexpr int kMinFailures = 3;
  return failures_ >= kMinFailures &&
         world_.mono_now() - first_failure_ >= config_.detection_window;
}

}  // namespace godwit::group
