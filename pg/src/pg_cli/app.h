#pragma once

#include <string>
#include <vector>

#include "pg_cli/session.h"

namespace godwit::pg {

/// Runs a command line and returns the exit code. `arguments` excludes the program name.
[[nodiscard]] int run_app(const std::vector<std::string>& arguments, const cli::Streams& streams);

/// The subcommand to run. Each function below sets `chosen` when one of its commands is parsed.
using ChosenCommand = Session::Command;

/// Adds `status lag doctor config add-replica`.
void add_server_commands(CLI::App& app, ChosenCommand& chosen);
void add_setup_command(CLI::App& app, ChosenCommand& chosen);
/// Adds `switchover drill pause resume history`.
void add_patroni_commands(CLI::App& app, ChosenCommand& chosen);
/// Adds `daemon` with its subcommands `status doctor events reload check`.
void add_daemon_command(CLI::App& app, ChosenCommand& chosen);

}  // namespace godwit::pg
