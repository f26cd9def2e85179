#pragma once

#include <optional>
#include <string>
#include <vector>

#include "cli/common/invocation.h"

namespace CLI {
class App;
}

// The steps from `main` to a parsed command line.
namespace godwit::cli {

using RunApp = int (*)(const std::vector<std::string>& arguments, const Streams& streams);
/// Calls `run` with the process's standard streams, and returns its exit code.
[[nodiscard]] int run_main(const std::vector<std::string>& arguments, RunApp run);

/// Makes `app` the root of a program's commands, with `--version` and the options in `options`.
void add_common_options(CLI::App& app, CommonOptions& options);
/// Parses `arguments`, which exclude the program's name. Returns an exit code if no command is to
/// run, after printing the help or the error. `help` and `version` stand for the flags of the same
/// names.
[[nodiscard]] std::optional<int> parse_arguments(CLI::App& app,
                                                 const std::vector<std::string>& arguments,
                                                 const Streams& streams);
/// Flushes standard output. Returns `exit_code`, or kFatal instead of kDone if a write has failed.
[[nodiscard]] int finish_output(const Program& program, int exit_code, const Streams& streams);

/// Returns the direct subcommand of `parent` with this name or alias, or null.
[[nodiscard]] const CLI::App* find_subcommand(const CLI::App& parent, const std::string& name);
/// Returns the innermost subcommand that `app` has parsed, or else `app`.
[[nodiscard]] const CLI::App& parsed_command(const CLI::App& app);

}  // namespace godwit::cli
