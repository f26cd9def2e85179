#include "group/write_turns.h"

namespace godwit::group {
namespace {

/// Interval at which an exclusive writer polls for the shared holders to finish.
constexpr Duration kPollInterval = std::chrono::milliseconds(1);

}  // namespace

Task<KeyRwLocks::Turn> KeyRwLocks::beside_others(const Context& context, const std::string& key) {
  std::optional<KeyLocks::Held> after;
  if (alone_.held(key)) {
    GODWIT_CO_TRY(KeyLocks::Held held, co_await alone_.acquire(context, key));
    after.emplace(std::move(held));
  }
  ++others_[key];
  co_return Turn(*this, key);
}

Task<KeyRwLocks::Turn> KeyRwLocks::alone(const Context& context, const std::string& key) {
  GODWIT_CO_TRY(KeyLocks::Held held, co_await alone_.acquire(context, key));
  while (others_.contains(key)) GODWIT_CO_CHECK(co_await context.sleep(kPollInterval));
  co_return Turn(std::move(held));
}

void KeyRwLocks::Turn::end() {
  alone_.reset();
  if (turns_ == nullptr) return;
  auto& others = std::exchange(turns_, nullptr)->others_;
  const auto found = others.find(key_);
  if (--found->second == 0) others.erase(found);
}

}  // namespace godwit::group
