#pragma once

#include <cstdlib>

/// Asserts an invariant in a fuzz target. The crash makes libFuzzer save the input.
inline void must(bool holds) {
  if (!holds) std::abort();
}
