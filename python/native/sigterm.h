#pragma once

#include <optional>

#include "godwit/error.h"

namespace godwit::python {

/// Makes the next SIGTERM write one byte to a pipe instead of ending this process. A second SIGTERM
/// ends the process, as does the first in a forked child. Returns the pipe's read end, or nullopt
/// if SIGTERM is already handled or ignored. Errors: limit_exceeded. REQUIRES: the GIL is held.
///
/// A handler in Python would not run if the signal came just before the main thread blocks.
[[nodiscard]] Result<std::optional<int>> defer_sigterm();

}  // namespace godwit::python
