#include "world/key_locks.h"

#include "world/trace.h"

namespace godwit {

Task<KeyLocks::Held> KeyLocks::acquire(const Context& context, const std::string& key) {
  const auto [entry, is_free] = keys_.try_emplace(key);
  if (is_free) co_return Held(*this, key);
  CancelSource turn;
  entry->second.push_back(&turn);
  {
    const StageTimer waiting(context, StageKind::lock);
    const CancelScope until(context, turn.token());
    (void)co_await world_.sleep_until(context.deadline(), until.context().cancel());
  }
  if (!turn.token().cancelled()) {
    std::erase(keys_.at(key), &turn);
    if (context.cancel().cancelled()) co_return cancellation();
    co_return fail(Code::timed_out, "timed out waiting for an earlier write of the key");
  }
  Held held(*this, key);
  GODWIT_CO_CHECK(context.check());
  co_return held;
}

void KeyLocks::release(const std::string& key) {
  const auto found = keys_.find(key);
  GODWIT_ASSERT(found != keys_.end());
  if (found->second.empty()) {
    keys_.erase(found);
    return;
  }
  // Hand the lock over directly, so that a new arrival cannot overtake the woken waiter.
  CancelSource* const next = found->second.front();
  found->second.pop_front();
  next->cancel();
}

}  // namespace godwit
