#include "base/assert.h"

#include <cstdio>
#include <cstdlib>

namespace godwit {

void assertion_failed(const char* condition, const char* file, int line) noexcept {
  // Bypasses the log, whose lock this thread may hold, and does not allocate.
  std::fprintf(stderr,
               "godwit: %s:%d: assertion failed: %s\n"
               "This is a bug in godwit. Please report it, with the log before this line.\n",
               file, line, condition);
  std::abort();
}

}  // namespace godwit
