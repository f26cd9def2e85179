#pragma once

#include <stdexcept>
#include <string>

#include "world/test_hooks.h"

namespace godwit::test {

/// Returns the environment variable of a hook that the test needs. Throws in a build without hooks.
inline std::string require_hook(TestHook hook) {
  if (const auto variable = test_hook_variable(hook)) return *variable;
  throw std::runtime_error("this test needs a build with -DGODWIT_TEST_HOOKS=ON");
}

}  // namespace godwit::test
