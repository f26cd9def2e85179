#pragma once

#include <functional>
#include <string>
#include <vector>

#include "cli/common/parser.h"
#include "cli/session.h"

namespace godwit::cli {

/// Runs a command line and returns the exit code. `arguments` excludes the program name.
[[nodiscard]] int run_app(const std::vector<std::string>& arguments, const Streams& streams);

/// The subcommand to run. Each `add_X` function below registers the command X, or the commands that
/// its comment lists, and sets its `chosen` parameter when one of those commands is parsed.
using ChosenCommand = Session::Command;
/// A command that creates its own event loop instead of using a Session. Returns the exit code.
using StandaloneCommand = std::function<int(const GlobalOptions&, const Streams&)>;

/// Adds `serve init run recover`.
void add_daemon_commands(CLI::App& app, StandaloneCommand& chosen);
/// Returns `config`, with the subcommands `check`, `reload` and `move-catalogs`.
CLI::App& add_config_command(CLI::App& app, ChosenCommand& chosen);
void add_certificate_command(CLI::App& parent, StandaloneCommand& chosen);
void add_move_catalogs_command(CLI::App& parent, ChosenCommand& chosen);
CLI::App& add_bucket_command(CLI::App& app, ChosenCommand& chosen);
void add_link_command(CLI::App& parent, ChosenCommand& chosen);
void add_key_command(CLI::App& app, ChosenCommand& chosen);
/// Adds `status targets failover switchover`.
void add_service_commands(CLI::App& app, ChosenCommand& chosen);
/// Adds `doctor jobs`.
void add_upkeep_commands(CLI::App& app, ChosenCommand& chosen);
void add_trace_command(CLI::App& app, ChosenCommand& chosen);
void add_review_command(CLI::App& app, ChosenCommand& chosen);
void add_audit_command(CLI::App& app, ChosenCommand& chosen);
/// Adds `ls cat rm`.
void add_object_commands(CLI::App& app, ChosenCommand& chosen);
/// Adds `cp sync verify`.
void add_sync_commands(CLI::App& app, ChosenCommand& chosen);
void add_restore_command(CLI::App& app, ChosenCommand& chosen);
/// Returns `prune`, with the subcommands `backups` and `uploads`.
CLI::App& add_prune_command(CLI::App& app, ChosenCommand& chosen);
/// Adds `versions` to `prune`.
void add_purge_command(CLI::App& parent, ChosenCommand& chosen);
/// Adds `--completions` and the hidden command `complete`.
void add_completions_command(CLI::App& app, ChosenCommand& chosen);
/// Adds the hidden command `debug`.
void add_debug_command(CLI::App& app, ChosenCommand& chosen);
/// Adds the hidden command `reference`.
void add_reference_command(CLI::App& app, ChosenCommand& chosen);

}  // namespace godwit::cli
