#include "group/key_rw_locks.h"

#include "world/trace.h"

namespace godwit::group {

Task<KeyRwLocks::Held> KeyRwLocks::lock_shared(const Context& context, const std::string& key) {
  std::optional<KeyLocks::Held> queued;
  if (exclusive_.held(key)) {
    GODWIT_CO_TRY(KeyLocks::Held held, co_await exclusive_.acquire(context, key));
    queued.emplace(std::move(held));
  }
  ++shared_[key];
  co_return Held(*this, key);
}

Task<KeyRwLocks::Held> KeyRwLocks::lock_exclusive(const Context& context, const std::string& key) {
  GODWIT_CO_TRY(KeyLocks::Held held, co_await exclusive_.acquire(context, key));
  while (shared_.contains(key)) {
    const StageTimer waiting(context, StageKind::lock);
    GODWIT_CO_CHECK(co_await shared_released_.wait(context));
  }
  co_return Held(std::move(held));
}

void KeyRwLocks::Held::release() {
  exclusive_.reset();
  if (locks_ == nullptr) return;
  KeyRwLocks& locks = *std::exchange(locks_, nullptr);
  const auto holders = locks.shared_.find(key_);
  GODWIT_ASSERT(holders != locks.shared_.end());
  if (--holders->second > 0) return;
  locks.shared_.erase(holders);
  if (locks.exclusive_.held(key_)) locks.shared_released_.notify_all();
}

}  // namespace godwit::group
