#include "cli/service_command.h"

namespace godwit::cli {
namespace {

struct ReloadArguments {
  ServiceOptions service;
  bool dry_run = false;
  bool all = false;
};

Task<int> run_reload(Session& session, const ReloadArguments& a) {
  GODWIT_CO_TRY(ServiceClient client, ServiceClient::make(session, a.service));
  std::string query = a.dry_run ? "?dry_run=true" : "";
  if (a.all) query += a.dry_run ? "&at=all" : "?at=all";
  co_return co_await request_reload(session, client, query);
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
  command.footer(reload_footer("godwit reload"));
}

}  // namespace godwit::cli
