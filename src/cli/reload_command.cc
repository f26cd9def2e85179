#include <fmt/format.h>

#include <algorithm>

#include "cli/json_fields.h"
#include "cli/service_command.h"

namespace godwit::cli {
namespace {

constexpr const char* kReloadFooter = R"(
If the change replaces the API's address or token, pass the old one with --api or --token-file, or
send SIGHUP instead. Certificates are always reread, and so are always listed.

Exit codes: 0 every change was applied, 1 a change needs a restart, 2 the config is invalid and
nothing has changed, 3 a change has failed, 4 the daemon is unreachable.

Examples:
  godwit reload --dry-run
  godwit reload --json)";

struct ReloadArguments {
  ServiceOptions service;
  bool dry_run = false;
  bool all = false;
};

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
        text_of(refusal, "key") + (why == "requires a restart" ? "" : ": " + why));
  }
  if (text.empty()) text = "The config is unchanged.\n";
  return text;
}

int exit_code_of_reload(const ServiceJson& report) {
  const ServiceJson& refusals = list_of(report, "refused");
  if (refusals.empty()) return kDone;
  return std::ranges::all_of(refusals, needs_restart) ? kDifferences : kPartial;
}

Task<int> run_reload(Session& session, const ReloadArguments& a) {
  GODWIT_CO_TRY(ServiceClient client, ServiceClient::make(session, a.service));
  ServiceCall call{.method = "POST", .path = "/api/v1/reload"};
  if (a.dry_run) call.path += "?dry_run=true";
  if (a.all) call.path += a.dry_run ? "&at=all" : "?at=all";
  GODWIT_CO_TRY(const ServiceJson report, co_await client.call(call));
  print_result(session, report, reload_view(report));
  co_return exit_code_of_reload(report);
}

}  // namespace

void add_reload_command(CLI::App& app, ChosenCommand& chosen) {
  const auto a = std::make_shared<ReloadArguments>();
  CLI::App& command =
      add_service_command(app, chosen, a, "reload",
                          "make a daemon reread its config, and report the changes", &run_reload);
  command.add_flag("-n,--dry-run", a->dry_run, "report the changes without applying them");
  command.add_flag("--all", a->all,
                   "also reload the other nodes, each from its own copy of the config");
  command.footer(kReloadFooter);
}

}  // namespace godwit::cli
