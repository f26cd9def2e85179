#pragma once

#include "cli/app.h"

// The commands below `pg`, which `add_postgres_command` puts together.
namespace godwit::cli {

/// Adds `setup`.
void add_setup_command(CLI::App& pg, Chosen& chosen);
/// Adds `switchover drill pause resume history`.
void add_patroni_commands(CLI::App& pg, Chosen& chosen);

}  // namespace godwit::cli
