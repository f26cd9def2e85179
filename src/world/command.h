#pragma once

#include <string>
#include <vector>

#include "world/context.h"

namespace godwit {

/// Runs a shell command with `arguments` appended and no stdin. Returns the first 64 KiB of its
/// standard output. Runs on the event loop thread without blocking a thread. Is never simulated.
/// Errors: unavailable for a non-zero exit code; timed_out or cancelled, after which the whole
/// process group is killed. An error quotes the standard error, but not the output, which may hold
/// secrets.
[[nodiscard]] Task<std::string> run_command(const Context& context, const std::string& command,
                                            const std::vector<std::string>& arguments);

}  // namespace godwit
