#include "base/duration.h"
#include "cli/doctor_view.h"
#include "cli/job_view.h"
#include "cli/service_command.h"
#include "http/url.h"

namespace godwit::cli {
namespace {

/// Poll interval for a job's status.
constexpr Duration kLook = std::chrono::milliseconds(200);

struct UpkeepArguments {
  ServiceOptions service;
  std::string action = "list";
  std::string which;  ///< a job number or a target name
  std::string within;
  std::string prefix;
  std::string level;
  bool remove_extra = false;
  std::optional<std::uint64_t> max_delete;
  bool dry_run = false;
  bool no_probe = false;
};
using SharedUpkeep = std::shared_ptr<UpkeepArguments>;

std::string path_of(const std::string& job) {
  return "/api/v1/jobs/" + http::uri_encode(job, http::Slash::encode);
}

Task<ServiceJson> ended(Session& session, ServiceClient& client, const std::string& job) {
  const ServiceCall call{.path = path_of(job)};
  StatusLine line(session);
  for (;;) {
    GODWIT_CO_TRY(ServiceJson now, co_await client.call(call));
    if (now.value("state", "") != "running") co_return now;
    line.draw(job_line(now, line.width()));
    auto slept = co_await session.context().sleep(kLook);
    if (slept) continue;
    co_return fail(std::move(slept).error().with_hint("it goes on; godwit jobs cancel " + job));
  }
}

/// Starts a job and waits for it to finish.
Task<ServiceJson> do_job(Session& session, ServiceClient& client, const std::string& group,
                         ServiceJson order) {
  const ServiceCall call{
      .method = "POST", .path = group_path(group, "/jobs"), .body = std::move(order)};
  GODWIT_CO_TRY(const ServiceJson begun, co_await client.call(call));
  const std::string number = std::to_string(begun.value("id", 0));
  co_return co_await ended(session, client, number);
}

Task<int> run_drill(Session& session, SharedUpkeep a) {
  GODWIT_CO_TRY(ServiceClient client, ServiceClient::make(session, a->service));
  GODWIT_CO_TRY(const std::string group, co_await client.group());
  ServiceJson order{{"kind", "drill"}};
  if (!a->within.empty()) order["timeout"] = a->within;
  GODWIT_CO_TRY(const ServiceJson job, co_await do_job(session, client, group, std::move(order)));
  print(session, wants_json(session) ? job.dump() + "\n" : drill_view(job));
  co_return exit_code_of_drill(job);
}

Task<int> run_doctor(Session& session, SharedUpkeep a) {
  GODWIT_CO_TRY(ServiceClient client, ServiceClient::make(session, a->service));
  ServiceCall call{.method = a->no_probe ? "GET" : "POST", .path = "/api/v1/doctor"};
  if (!a->service.group.empty()) {
    call.path += "?group=" + http::uri_encode(a->service.group, http::Slash::encode);
  }
  auto found = co_await client.call(call);
  if (!found && found.error().code() == Code::permission_denied && !a->no_probe) {
    co_return fail(std::move(found).error().with_hint("with a read token: --no-probe"));
  }
  if (!found) co_return std::unexpected(std::move(found).error());
  print(session, wants_json(session) ? found->dump() + "\n" : doctor_view(*found));
  co_return exit_code_of_doctor(*found);
}

Task<int> list_jobs(Session& session, ServiceClient& client) {
  const ServiceCall call{.path = "/api/v1/jobs"};
  GODWIT_CO_TRY(const ServiceJson found, co_await client.call(call));
  if (wants_json(session)) {
    for (const ServiceJson& job : found["jobs"]) print(session, job.dump() + "\n");
  } else {
    print(session, jobs_view(found["jobs"]));
  }
  co_return kDone;
}

Task<int> cancel_job(ServiceClient& client, const std::string& job) {
  if (job.empty()) {
    co_return fail(Error(Code::invalid_argument, "which job?").with_hint("godwit jobs"));
  }
  const ServiceCall call{.method = "DELETE", .path = path_of(job)};
  GODWIT_CO_CHECK(co_await client.call(call));
  co_return kDone;
}

/// Returns the targets that each get a job. An empty name means one job for all targets.
Task<std::vector<std::string>> targets_for(ServiceClient& client, const std::string& group,
                                           const UpkeepArguments& a) {
  std::vector<std::string> names{a.which};
  if (!a.which.empty() || (a.action == "sync" && !a.dry_run)) co_return names;
  names.clear();
  const ServiceCall call{.path = group_path(group, "")};
  GODWIT_CO_TRY(const ServiceJson status, co_await client.call(call));
  for (const ServiceJson& target : status["targets"]) {
    if (!target.value("remote", false)) names.push_back(target.value("name", ""));
  }
  if (names.empty()) {
    co_return fail(Error(Code::precondition_failed, "this daemon serves no target of " + group)
                       .with_hint("ask the daemon of a target; --api names it"));
  }
  co_return names;
}

/// Builds the job request. A dry run is a verify, which finds what would be repaired.
ServiceJson order_of(const UpkeepArguments& a, const std::string& target) {
  ServiceJson order{{"kind", a.dry_run ? "verify" : a.action}};
  if (!target.empty()) order["target"] = target;
  if (!a.prefix.empty()) order["prefix"] = a.prefix;
  if (!a.level.empty()) order["level"] = a.level;
  if (!a.within.empty()) order["timeout"] = a.within;
  if (a.remove_extra && !a.dry_run) order["extra"] = "remove";
  if (a.max_delete) order["max_delete"] = *a.max_delete;
  return order;
}

Task<int> run_jobs(Session& session, SharedUpkeep a) {
  GODWIT_CO_TRY(ServiceClient client, ServiceClient::make(session, a->service));
  if (a->action == "list") co_return co_await list_jobs(session, client);
  if (a->action == "cancel") co_return co_await cancel_job(client, a->which);
  GODWIT_CO_TRY(const std::string group, co_await client.group());
  GODWIT_CO_TRY(const auto targets, co_await targets_for(client, group, *a));
  int worst = kDone;
  for (const std::string& target : targets) {
    ServiceJson order = order_of(*a, target);
    GODWIT_CO_TRY(const ServiceJson job, co_await do_job(session, client, group, std::move(order)));
    print(session, wants_json(session) ? job.dump() + "\n" : job_view(job));
    worst = worse_of(worst, exit_code_of_job(job));
  }
  if (a->dry_run && !wants_json(session)) print(session, "Nothing has changed.\n");
  co_return worst;
}

}  // namespace

void add_upkeep_commands(CLI::App& app, Chosen& chosen) {
  auto a = std::make_shared<UpkeepArguments>();
  CLI::App& drill = add_service_command(
      app, chosen, a, "drill", "try a group: write, replicate, read back, remove", &run_drill);
  drill.add_option("GROUP", a->service.group, "which (default: the only one)");
  drill.add_option("--within", a->within,
                   "that the object has to arrive, and its removal again (default: 5m)");
  drill.footer(
      "\nPuts an object under godwit-drill/, reads it back from every store byte for byte, and\n"
      "removes it again, also when something fails. Do it each month; godwit doctor reminds "
      "you.\n\n"
      "Exit codes: 0 every store is proven, 1 one has failed, 3 none has failed but one could not\n"
      "be tried (it is paused or away), 4 nobody could try.\n\n"
      "Examples:\n  godwit drill\n  godwit drill backups --within 30s || page-somebody\n"
      "  godwit drill --json");

  a = std::make_shared<UpkeepArguments>();
  CLI::App& doctor = add_service_command(app, chosen, a, "doctor",
                                         "what experience says of a daemon's setup", &run_doctor);
  doctor.add_option("GROUP", a->service.group,
                    "this one only, or this cluster of PostgreSQL servers");
  doctor.add_flag("--no-probe", a->no_probe,
                  "leave the stores alone: a read token will do, access and clocks stay unknown");
  doctor.footer(
      "\nCopies, regions, drills, clocks, disk, access to the stores, lag, dead letters, "
      "conflicts,\n"
      "failover, tokens, TLS, alerts: what is not well, why that matters, and what to do.\n\n"
      "Exit codes: 0 well, or advice only, 1 a problem, 3 a warning, 4 nobody could look.\n\n"
      "Examples:\n  godwit doctor\n  godwit doctor backups --json\n"
      "  GODWIT_TOKEN=... godwit doctor --no-probe --api https://node:7070");

  a = std::make_shared<UpkeepArguments>();
  CLI::App& jobs = add_service_command(
      app, chosen, a, "jobs", "syncs, verifies, repairs and drills of a daemon", &run_jobs);
  const std::vector<std::string> actions{"list", "cancel", "sync", "verify", "repair"};
  jobs.add_option("ACTION", a->action, "list, cancel, or what is begun: sync, verify, repair")
      ->check(CLI::IsMember(actions));
  jobs.add_option("WHICH", a->which,
                  "with cancel: a job's number; else a target (default: one after the other)");
  jobs.add_option("--group", a->service.group, "whose targets (default: the only one)");
  jobs.add_option("--prefix", a->prefix, "with verify and repair: of the keys below it");
  jobs.add_option("--level", a->level, "with verify and repair: how sure (default: checksum)")
      ->check(CLI::IsMember({"listing", "checksum", "content"}));
  jobs.add_option("--within", a->within,
                  "that the job may take (default: 1h); --timeout ends only the waiting for it");
  jobs.add_flag("--delete", a->remove_extra,
                "with repair: what others removed at the primary goes everywhere; what they put to "
                "the target goes to its conflict archive");
  jobs.add_option("--max-delete", a->max_delete,
                  "with --delete: remove nothing if it would be more than this (default: half of "
                  "what the target holds)");
  jobs.add_flag("-n,--dry-run", a->dry_run, "only say what sync or repair would find to mend");
  jobs.footer(
      "\nThe daemon compares its targets with the primary, beside live writes. `sync` brings what "
      "is\nmissing or removed, `verify` says what differs, `repair` mends just that. Ctrl-C ends "
      "the\nwaiting, not the job.\n\n"
      "Exit codes: 0 all is well now, 1 a verify has found something, 3 not all was mended,\n"
      "4 it could not be done, 6 a verify found nothing, but could not prove each object the same."
      "\n\n"
      "Examples:\n  godwit jobs\n  godwit jobs verify nyc3 --level content\n"
      "  godwit jobs repair nyc3 --prefix reports/ --delete --dry-run\n"
      "  godwit jobs sync\n  godwit jobs cancel 3");
}

}  // namespace godwit::cli
