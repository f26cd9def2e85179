#include "topology/store_check.h"

#include <utility>

#include "store/objects.h"
#include "version/version.h"

namespace godwit::topology {

Task<void> ping(const Context& context, Store& store, Duration timeout) {
  const Context patient = context.with_timeout(timeout);
  const std::string key = std::string(kOwnKeys) + "group";
  GODWIT_CO_CHECK(co_await look(patient, store, key));
  co_return Result<void>();
}

void StoreCheck::tick(const Context& context, Store& store) {
  // A disk that hangs keeps a thread for each check, whatever its timeout.
  constexpr std::size_t kMostAtOnce = 4;
  if (std::exchange(store_, &store) != &store) {
    answer_.reset();
    failures_ = 0;
  }
  const bool is_due =
      !answer_ || failures_ > 0 || world_.mono_now() >= answered_ + config_.check_interval;
  if ((std::exchange(is_used_, false) || is_due) && checks_.running() < kMostAtOnce) {
    checks_.spawn(check(context, store));
  }
}

asio::awaitable<void> StoreCheck::check(Context context, Store& store) {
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

bool StoreCheck::is_lost() const {
  constexpr int kLeastFailures = 3;
  return failures_ >= kLeastFailures &&
         world_.mono_now() - first_failure_ >= config_.detection_window;
}

}  // namespace godwit::topology
