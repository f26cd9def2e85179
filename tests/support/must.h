#pragma once

#include <cstdlib>

/// What a fuzz target demands of each input. The crash makes libFuzzer keep that input.
inline void must(bool holds) {
  if (!holds) std::abort();
}
