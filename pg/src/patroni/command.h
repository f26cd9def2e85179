#pragma once

#include <string>
#include <vector>

#include "world/context.h"

namespace godwit::patroni {

/// Runs a shell command with `arguments` appended and no stdin. Returns the first 4 KiB of its
/// output. Runs on the event loop thread without blocking a thread.
/// Errors: unavailable (with the output) for a non-zero exit code; timed_out or cancelled, after
/// which the whole process group is killed.
[[nodiscard]] Task<std::string> run_command(const Context& context, const std::string& command,
                                            const std::vector<std::string>& arguments);

}  // namespace godwit::patroni
