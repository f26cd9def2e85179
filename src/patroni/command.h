#pragma once

#include <string>
#include <vector>

#include "world/context.h"

namespace godwit::patroni {

/// Runs a command of the shell to its end, with `arguments` behind it, and yields what it has
/// printed, the first 4 KiB of it. It reads nothing.
/// Failure: unavailable where it ends with another exit code than 0, with what it has printed;
/// timed_out and cancelled as the context says, and then it is killed with all that it began.
/// Concurrency: the World's executor; no thread waits for it.
[[nodiscard]] Task<std::string> run_command(const Context& context, const std::string& command,
                                            const std::vector<std::string>& arguments);

}  // namespace godwit::patroni
