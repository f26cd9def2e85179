#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "world/world.h"

namespace godwit {

/// A constant that tests may override with an environment variable. Hooks are not settings: they
/// exist only in a build with the CMake option GODWIT_TEST_HOOKS.
enum class TestHook : std::uint8_t {
  lifecycle_day,  ///< the duration of a day in lifecycle rules
  max_events,     ///< the maximum number of undelivered event notifications
  ample_space,    ///< the free space above which a disk is never reported as nearly full
  loss_pause,     ///< replaces `failover_write_pause` in every group
};

/// Returns the name of the hook's environment variable, or nullopt in a build without hooks.
[[nodiscard]] std::optional<std::string> test_hook_variable(TestHook hook);

/// Returns the value of the hook's variable, or nullopt if it is unset or the build has no hooks.
[[nodiscard]] std::optional<std::string> read_test_hook(World& world, TestHook hook);

}  // namespace godwit
