#include "group/failure_detector.h"

#include <utility>

#include "group/ping.h"

namespace godwit::group {

void FailureDetector::tick(const Context& context, Member& store) {
  // A health check of a hung disk blocks a thread even after its timeout, so limit their number.
  constexpr std::size_t kMaxConcurrentChecks = 4;
  if (std::exchange(store_, &store) != &store) {
    last_result_.reset();
    failures_ = 0;
  }
  const bool is_due =
      !last_result_ || failures_ > 0 || world_.mono_now() >= last_success_ + config_.check_interval;
  if ((std::exchange(is_used_, false) || is_due) && checks_.running() < kMaxConcurrentChecks) {
    checks_.spawn(check(context, store));
  }
}

asio::awaitable<void> FailureDetector::check(Context context, Member& store) {
  const MonoTime begun = world_.mono_now();
  Result<void> result = co_await ping(context, store, config_.check_timeout);
  if (&store != store_ || begun < last_success_) co_return;
  if (!result && world_.mono_now() - begun > 2 * config_.check_timeout) co_return;
  if (result) {
    last_success_ = begun;
    failures_ = 0;
  } else if (failures_++ == 0) {
    first_failure_ = begun;
  }
  last_result_ = std::move(result);
  checked_.notify_all();
}

bool FailureDetector::is_lost() const {
  constexpr int kMinFailures = 3;
  return failures_ >= kMinFailures &&
         world_.mono_now() - first_failure_ >= config_.detection_window;
}

}  // namespace godwit::group
