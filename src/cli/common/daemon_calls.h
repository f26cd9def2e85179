#pragma once

#include <functional>
#include <string>
#include <vector>

#include "cli/common/api_client.h"
#include "cli/common/parser.h"
#include "cli/common/status_view.h"

// The commands that work alike against every daemon.
namespace godwit::cli {

/// Adds `--api` and `--token-file` to `command`.
void add_api_options(CLI::App& command, const Program& program, ApiOptions& options);

/// Where a daemon's status comes from, and how to format it.
struct StatusSource {
  std::function<Task<ServiceJson>()> fetch;  ///< returns a list of groups or clusters
  Describe describe = nullptr;
};
/// Prints the status. Returns kDifferences if anything needs attention.
[[nodiscard]] Task<int> show_status(Invocation& session, const StatusSource& source);
/// Redraws the status until Ctrl-C. After the first response, an unreachable daemon is not fatal:
/// the error is displayed with the last known status. `source` must fetch through `client`.
[[nodiscard]] Task<int> watch_status(Invocation& session, ApiClient& client,
                                     const StatusSource& source);
/// Like `print_list`, but colours the text on a terminal.
void print_status(Invocation& session, const ServiceJson& subjects, const std::string& text);
/// Asks /readyz, which needs no token. Any failure exits with 1, as container engines require.
[[nodiscard]] Task<int> show_readiness(Invocation& session, ApiClient& client);

/// Prints an event, given as JSON text.
void print_event(Invocation& session, const std::string& data);
struct EventSource {
  std::string stream_path;
  std::string probe_path;  ///< responds if the daemon is reachable and knows the subject
};
/// Prints events until Ctrl-C, and reconnects when the daemon restarts.
[[nodiscard]] Task<int> follow_events(Invocation& session, ApiClient& client, EventSource source);

/// Returns the help text below the options of a program's `reload` command.
[[nodiscard]] std::string reload_footer(const std::string& command);
/// Posts to the reload route with `query`, and prints the report.
[[nodiscard]] Task<int> request_reload(Invocation& session, ApiClient& client, std::string query);

}  // namespace godwit::cli
