#include "world/admission_queue.h"

#include <algorithm>
#include <tuple>

#include "world/overload.h"

namespace godwit {

Task<void> AdmissionQueue::enter(const Context& context, OnOverload overload) {
  if (admitted_ < limit_) {
    ++admitted_;
    co_return Result<void>();
  }
  World& world = context.world();
  CancelSource turn;
  const auto place = waiters_.insert(waiters_.end(), &turn);
  const CancelScope until_turn(context, turn.token());
  MonoTime shed_at = overload == OnOverload::shed ? world.mono_now() + kMaxDelay : kNoDeadline;
  while (true) {
    // `admit_waiters` wakes this task by cancelling the sleep, so the sleep's error is meaningless.
    std::ignore = co_await world.sleep_until(std::min(context.deadline(), shed_at),
                                             until_turn.context().cancel());
    if (turn.token().cancelled()) co_return Result<void>();
    Result<void> waiting = context.check();
    if (waiting && is_overloaded_for(turn)) waiting = too_busy("too many requests are queued");
    if (!waiting) {
      waiters_.erase(place);
      co_return waiting;
    }
    shed_at = kNoDeadline;  // a waiter only moves forward
  }
}

void AdmissionQueue::leave() {
  --admitted_;
  admit_waiters();
}

void AdmissionQueue::set_limit(std::size_t limit) {
  limit_ = std::max<std::size_t>(limit, 1);
  admit_waiters();
}

void AdmissionQueue::admit_waiters() {
  while (admitted_ < limit_ && !waiters_.empty()) {
    CancelSource* const next = waiters_.front();
    waiters_.pop_front();
    ++admitted_;
    next->cancel();
  }
}

bool AdmissionQueue::is_overloaded_for(const CancelSource& waiter) const {
  auto place = waiters_.begin();
  for (std::size_t ahead = 0; ahead < kMinOverload; ++ahead, ++place) {
    if (*place == &waiter) return false;
  }
  return true;
}

}  // namespace godwit
