#pragma once

#include "cli/app.h"

// Subcommands of `pg`, registered by `add_postgres_command`.
namespace godwit::cli {

/// Adds `setup`.
void add_setup_command(CLI::App& pg, ChosenCommand& chosen);
/// Adds `switchover drill pause resume history`.
void add_patroni_commands(CLI::App& pg, ChosenCommand& chosen);

}  // namespace godwit::cli
