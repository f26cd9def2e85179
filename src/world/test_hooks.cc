#include "world/test_hooks.h"

namespace godwit {

std::optional<std::string> test_hook_variable([[maybe_unused]] TestHook hook) {
#ifdef GODWIT_TEST_HOOKS
  switch (hook) {
    case TestHook::lifecycle_day: return "GODWIT_TEST_LIFECYCLE_DAY";
    case TestHook::max_events: return "GODWIT_TEST_MAX_EVENTS";
    case TestHook::ample_space: return "GODWIT_TEST_AMPLE_SPACE";
    case TestHook::loss_pause: return "GODWIT_TEST_LOSS_PAUSE";
  }
#endif
  return std::nullopt;
}

std::optional<std::string> read_test_hook(World& world, TestHook hook) {
  const std::optional<std::string> variable = test_hook_variable(hook);
  return variable ? world.environment(*variable) : std::nullopt;
}

}  // namespace godwit
