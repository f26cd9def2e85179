#include <memory>
#include <set>

#include "base/bytes.h"
#include "cli/json_fields.h"
#include "cli/service_command.h"
#include "http/url.h"

namespace godwit::cli {
namespace {

struct RescuedArguments {
  ServiceOptions service;
  std::string action = "list";
  std::string store;
  std::string name;
  bool yes = false;
  bool dry_run = false;
};
using SharedRescued = std::shared_ptr<RescuedArguments>;

/// A daemon, and the group that is meant.
struct Asked {
  ServiceClient client;
  std::string group;

  [[nodiscard]] std::string path(const std::string& store) const {
    return target_path(group, store) + "/rescued";
  }
};

Task<Asked> open(Session& session, const RescuedArguments& a) {
  GODWIT_CO_TRY(ServiceClient client, ServiceClient::make(session, a.service));
  GODWIT_CO_TRY(std::string group, co_await client.group());
  co_return Asked{.client = std::move(client), .group = std::move(group)};
}

/// All that a store keeps, each with the store's name.
Task<std::vector<ServiceJson>> find(Asked& asked, const std::string& store) {
  std::vector<ServiceJson> all;
  std::string last;
  for (;;) {
    const ServiceCall call{.path = asked.path(store) + "?limit=1000&start_after=" +
                                   http::uri_encode(last, http::Slash::encode)};
    GODWIT_CO_TRY(const ServiceJson page, co_await asked.client.call(call));
    if (page["rescued"].empty()) co_return all;
    for (const ServiceJson& object : page["rescued"]) {
      last = object["name"].get<std::string>();
      ServiceJson whole{{"store", store}};
      whole.update(object);
      all.push_back(std::move(whole));
    }
  }
}

void tell(Session& session, ServiceJson object, const char* verdict = "") {
  const std::string what = verdict;
  if (!what.empty()) object["verdict"] = what;
  if (wants_json(session)) {
    session.output().line(object.dump());
    return;
  }
  session.output().line((what.empty() ? "" : what + "  ") + text_of(object, "store") + "  " +
                        text_of(object, "kept_since") + "  " +
                        format_bytes(count_of(object, "size")) + "  " + text_of(object, "name"));
}

Task<std::vector<std::string>> stores_of_group(ServiceClient& client) {
  GODWIT_CO_TRY(const ServiceJson groups, co_await client.groups());
  std::vector<std::string> stores;
  const std::string primary = groups.at(0).value("primary", "");
  if (!primary.empty()) stores.push_back(primary);
  for (const ServiceJson& target : groups.at(0)["targets"]) {
    if (!target.value("remote", false)) stores.push_back(target.value("name", ""));
  }
  if (groups.at(0).value("primary_remote", false)) std::erase(stores, primary);
  co_return stores;
}

Task<int> list(Session& session, const RescuedArguments& a, Asked& asked) {
  std::vector<std::string> stores{a.store};
  if (a.store.empty()) {
    GODWIT_CO_TRY(stores, co_await stores_of_group(asked.client));
  }
  int exit_code = kDone;
  std::set<std::string> names;  // several stores may keep the same
  for (const std::string& store : stores) {
    const auto found = co_await find(asked, store);
    if (!found && !a.store.empty()) co_return std::unexpected(found.error());
    if (found) {
      for (const ServiceJson& object : *found) {
        if (names.insert(text_of(object, "name")).second) tell(session, object);
      }
    } else {
      session.output().error(found.error());
      exit_code = kPartial;
    }
  }
  co_return exit_code;
}

Task<int> restore(Session& session, const RescuedArguments& a, Asked& asked) {
  ServiceCall call{.method = "POST", .path = asked.path(a.store) + "/restore"};
  call.body = {{"name", a.name}};
  GODWIT_CO_TRY(const ServiceJson receipt, co_await asked.client.call(call));
  session.output().line(wants_json(session) ? receipt.dump()
                                            : "restored as " + text_of(receipt, "version"));
  co_return kDone;
}

Task<int> drop(Session& session, const RescuedArguments& a, Asked& asked) {
  GODWIT_CO_CHECK(check_consent(a.yes, a.dry_run, "what is dropped cannot be restored any more"));
  GODWIT_CO_TRY(std::vector<ServiceJson> found, co_await find(asked, a.store));
  if (!a.name.empty()) {
    std::erase_if(found, [&](const ServiceJson& object) { return object["name"] != a.name; });
    if (found.empty()) co_return fail(Code::not_found, a.store + " keeps no '" + a.name + "'");
  }
  ServiceCall call{.method = "POST", .path = asked.path(a.store) + "/drop"};
  int exit_code = kDone;
  for (const ServiceJson& object : found) {
    call.body = {{"name", object["name"]}};
    Result<ServiceJson> dropped;
    if (!a.dry_run) dropped = co_await asked.client.call(call);
    if (dropped) {
      tell(session, object, a.dry_run ? "would_delete" : "deleted");
    } else {
      session.output().error(dropped.error());
      exit_code = kPartial;
    }
  }
  co_return exit_code;
}

Task<int> run_rescued(Session& session, SharedRescued a) {
  const bool lacks_store = a->action != "list" && a->store.empty();
  const bool lacks_name = a->action == "restore" && a->name.empty();
  if (lacks_store || lacks_name) {
    co_return fail(Error(Code::invalid_argument,
                         "'" + a->action + "' needs " + (lacks_store ? "a store" : "a name"))
                       .with_hint("godwit rescued list tells both"));
  }
  GODWIT_CO_TRY(Asked asked, co_await open(session, *a));
  if (a->action == "restore") co_return co_await restore(session, *a, asked);
  if (a->action == "drop") co_return co_await drop(session, *a, asked);
  co_return co_await list(session, *a, asked);
}

}  // namespace

void add_rescued_command(CLI::App& app, Chosen& chosen) {
  const auto a = std::make_shared<RescuedArguments>();
  CLI::App& command = add_service_command(
      app, chosen, a, "rescued", "what has lost a conflict, and can be restored", &run_rescued);
  command.add_option("ACTION", a->action, "list, restore, drop")
      ->check(CLI::IsMember({"list", "restore", "drop"}));
  command.add_option("STORE", a->store, "that keeps it; with list: default all of the group");
  command.add_option("NAME", a->name, "VERSION/KEY, as list tells it; with drop: default all");
  command.add_option("--group", a->service.group, "which (default: the only one)");
  command.add_flag("-n,--dry-run", a->dry_run, "with drop: say what would go, and remove nothing");
  command.add_flag("--yes", a->yes, "with drop: yes, really");
  command.footer(
      "\nWhat is restored becomes a new write of its key; what stood there is kept in its turn. "
      "All\n"
      "that is kept goes by itself after `rescue_retention` (30 days).\n\n"
      "Exit codes: 3 where a store could not be asked, or some could not be dropped.\n\n"
      "Examples:\n  godwit rescued\n"
      "  godwit rescued restore nyc3 00000001-019b2d7c5e000000-sgp1/reports/may.csv\n"
      "  godwit rescued drop nyc3 --dry-run");
}

}  // namespace godwit::cli
