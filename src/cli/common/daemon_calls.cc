#include "cli/common/daemon_calls.h"

#include <fmt/format.h>
#include <algorithm>

#include "cli/common/command.h"
#include "cli/common/json_fields.h"
#include "cli/common/layout.h"

namespace godwit::cli {
namespace {

constexpr Duration kRedraw = std::chrono::seconds(2);
/// Poll interval while the daemon is unreachable; shorter, to notice recovery quickly.
constexpr Duration kRetry = std::chrono::milliseconds(500);
/// Request timeout, so that a hung daemon is reported as unreachable.
constexpr Duration kRequestTimeout = std::chrono::seconds(5);

/// Reports that the daemon is unreachable and waits until it responds again.
Task<void> wait_for_daemon(Invocation& session, ApiClient client, std::string probe_path,
                           std::string cause) {
  const WallTime since = session.world().wall_now();
  const ServiceJson line{{"no_answer_since", format_time(since)}, {"error", cause}};
  print_result(session, line, no_answer_view(since, cause));
  client.set_timeout(kRequestTimeout);
  for (;;) {
    GODWIT_CO_CHECK(co_await session.context().sleep(kRetry));
    const auto response = co_await client.get(probe_path);
    if (response) break;
  }
  print_text(session, "The daemon is reachable again.\n");
  co_return Result<void>();
}

bool needs_restart(const ServiceJson& refusal) { return refusal.value("needs_restart", false); }

/// Formats the response of POST /api/v1/reload.
std::string reload_view(const ServiceJson& report) {
  std::string text;
  const auto add = [&text](const char* outcome, const std::string& subject) {
    text += fmt::format("{:<15}{}\n", outcome, subject);
  };
  for (const ServiceJson& key : list_of(report, "applied")) {
    add(report.value("dry_run", false) ? "would apply" : "applied", key.get<std::string>());
  }
  for (const ServiceJson& refusal : list_of(report, "refused")) {
    const std::string why = text_of(refusal, "why");
    add(needs_restart(refusal) ? "needs restart" : "failed",
        text_of(refusal, "key") + (why.empty() ? "" : ": " + why));
  }
  for (const ServiceJson& note : list_of(report, "notes")) add("note", note.get<std::string>());
  if (text.empty()) text = "The config is unchanged.\n";
  return text;
}

int exit_code_of_reload(const ServiceJson& report) {
  const ServiceJson& refusals = list_of(report, "refused");
  if (refusals.empty()) return kDone;
  return std::ranges::all_of(refusals, needs_restart) ? kDifferences : kPartial;
}

}  // namespace

void add_api_options(CLI::App& command, const Program& program, ApiOptions& options) {
  command.add_option("--api", options.api,
                     fmt::format("URL of the daemon (default: ${}, otherwise `listen` in {}.toml)",
                                 program.variable("API"), program.name));
  command.add_option("--token-file", options.token_file,
                     fmt::format("file that contains the API token (default: use ${})",
                                 program.variable("TOKEN")));
}

Task<int> show_status(Invocation& session, const StatusSource& source) {
  GODWIT_CO_TRY(const ServiceJson subjects, co_await source.fetch());
  const StatusView view = status_view(subjects, source.describe);
  print_status(session, subjects, view.text);
  co_return view.attention.empty() ? kDone : kDifferences;
}

Task<int> watch_status(Invocation& session, ApiClient& client, const StatusSource& source) {
  client.set_timeout(kRequestTimeout);
  ServiceJson subjects;
  std::optional<WallTime> unreachable_since;
  for (;;) {
    auto response = co_await source.fetch();
    const bool ends =
        !response && (subjects.is_null() || response.error().code() == Code::cancelled);
    if (ends) co_return std::unexpected(std::move(response).error());
    if (session.streams().terminal_width > 0) print(session, "\x1b[H\x1b[2J");
    if (response) {
      unreachable_since.reset();
      subjects = *std::move(response);
      print_status(session, subjects, status_view(subjects, source.describe).text);
    } else {
      if (!unreachable_since) unreachable_since = session.world().wall_now();
      const std::string error = response.error().to_string();
      const ServiceJson line{
          {{"no_answer_since", format_time(*unreachable_since)}, {"error", error}}};
      print_status(session, line,
                   unreachable_view(subjects, source.describe, *unreachable_since, error));
    }
    GODWIT_CO_CHECK(co_await session.context().sleep(unreachable_since ? kRetry : kRedraw));
  }
}

void print_status(Invocation& session, const ServiceJson& subjects, const std::string& text) {
  const bool use_colors =
      session.streams().out_is_terminal && !session.world().environment("NO_COLOR");
  print_list(session, subjects, use_colors ? colored(text) : text);
}

Task<int> show_readiness(Invocation& session, ApiClient& client) {
  client.set_timeout(kRequestTimeout);
  const Result<ServiceJson> response = co_await client.get("/readyz");
  const ServiceJson line{{"ready", response.has_value()}};
  print_result(session, line,
               response ? "ready\n" : wrap_lines("not ready: " + response.error().to_string()));
  co_return response ? kDone : kDifferences;
}

void print_event(Invocation& session, const std::string& data) {
  const ServiceJson event = ServiceJson::parse(data, nullptr, false);
  const bool plain = wants_json(session) || !event.is_object();
  print(session, plain ? data + "\n" : event_view(event));
}

Task<int> follow_events(Invocation& session, ApiClient& client, EventSource source) {
  const std::function<bool(const std::string&)> on_event = [&session](const std::string& data) {
    print_event(session, data);
    return session.streams().out.good();
  };
  GODWIT_CO_CHECK(co_await client.get(source.probe_path));
  for (;;) {
    const auto ended = co_await client.follow(source.stream_path, on_event);
    if (ended) co_return kDone;
    if (ended.error().code() == Code::cancelled) co_return std::unexpected(ended.error());
    GODWIT_CO_CHECK(
        co_await wait_for_daemon(session, client, source.probe_path, ended.error().to_string()));
  }
}

std::string reload_footer(const std::string& command) {
  return fmt::format(R"(
If the change replaces the API's address or token, pass the old one with --api or --token-file, or
send SIGHUP instead. Certificates are always reread, and so are always listed.

Exit codes: 0 every change was applied, 1 a change needs a restart, 2 the config is invalid and
nothing has changed, 3 a change has failed, 4 the daemon is unreachable.

Examples:
  {0} --dry-run
  {0} --json)",
                     command);
}

Task<int> request_reload(Invocation& session, ApiClient& client, std::string query) {
  const ServiceCall call{
      .method = "POST", .path = "/api/v1/reload" + query, .renews_certificate = true};
  GODWIT_CO_TRY(const ServiceJson report, co_await client.call(call));
  print_result(session, report, reload_view(report));
  co_return exit_code_of_reload(report);
}

}  // namespace godwit::cli
