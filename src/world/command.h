#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "world/context.h"

namespace godwit {

/// What `run_command` does with a command's standard output and standard error.
enum class CommandOutput : std::uint8_t {
  secret,  ///< returns the output; an error quotes only the standard error
  merged   ///< returns both streams as one text, which an error quotes too
};

/// Runs a shell command with `arguments` appended and no stdin. Returns the first 64 KiB of its
/// output. Runs on the event loop thread without blocking a thread. Is never simulated.
/// Errors: unavailable for a non-zero exit code; timed_out or cancelled, after which the whole
/// process group is killed.
[[nodiscard]] Task<std::string> run_command(const Context& context, const std::string& command,
                                            const std::vector<std::string>& arguments,
                                            CommandOutput streams = CommandOutput::secret);

}  // namespace godwit
