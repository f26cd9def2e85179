#include "base/duration.h"
#include "cli/doctor_view.h"
#include "cli/job_view.h"
#include "cli/service_command.h"
#include "http/url.h"

namespace godwit::cli {
namespace {

/// Poll interval for a job's status.
constexpr Duration kPollInterval = std::chrono::milliseconds(200);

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
    auto slept = co_await session.context().sleep(kPollInterval);
    if (slept) continue;
    co_return fail(std::move(slept).error().with_hint(
        "the job continues; to stop it, run godwit jobs cancel " + job));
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
    co_return fail(std::move(found).error().with_hint("with a read token, use --no-probe"));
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
    co_return fail(
        Error(Code::invalid_argument, "no job specified").with_hint("godwit jobs lists the jobs"));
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
                       .with_hint("use --api to reach the daemon that serves a target"));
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

void add_upkeep_commands(CLI::App& app, ChosenCommand& chosen) {
  auto a = std::make_shared<UpkeepArguments>();
  CLI::App& drill = add_service_command(
      app, chosen, a, "drill", "test a group: write, replicate, read back and remove an object",
      &run_drill);
  drill.add_option("GROUP", a->service.group, "group name (default: the only group)");
  drill.add_option("--within", a->within,
                   "time limit for replicating the object, and again for its removal (default: "
                   "5m)");
  drill.footer(
      "\nWrites an object under godwit-drill/, compares it byte for byte in every store, and "
      "removes it,\neven after a failure. Run a drill monthly; godwit doctor reports when it "
      "is due.\n\nExit codes: 0 every store passed, 1 a store failed, 3 no store failed but a "
      "paused or\nunreachable store was not tested, 4 the drill could not run.\n\n"
      "Examples:\n  godwit drill\n  godwit drill backups --within 30s || page-somebody\n"
      "  godwit drill --json");

  a = std::make_shared<UpkeepArguments>();
  CLI::App& doctor = add_service_command(app, chosen, a, "doctor",
                                         "check a daemon's setup for common problems", &run_doctor);
  doctor.add_option("GROUP", a->service.group, "check only this group or PostgreSQL cluster");
  doctor.add_flag("--no-probe", a->no_probe,
                  "skip the access and clock probes of the stores; needs only a read token");
  doctor.footer(
      "\nChecks copies, regions, drills, clocks, disk space, store access, lag, dead letters, "
      "conflicts,\nfailover, tokens, TLS and alerts. Each finding states the problem, its "
      "impact and the remedy.\n\nExit codes: 0 no findings or only advice, 1 a problem, 3 a "
      "warning, 4 the checks could not run.\n\n"
      "Examples:\n  godwit doctor\n  godwit doctor backups --json\n"
      "  GODWIT_TOKEN=... godwit doctor --no-probe --api https://node:7070");

  a = std::make_shared<UpkeepArguments>();
  CLI::App& jobs = add_service_command(app, chosen, a, "jobs",
                                       "list, start or cancel a daemon's jobs", &run_jobs);
  const std::vector<std::string> actions{"list", "cancel", "sync", "verify", "repair"};
  jobs.add_option("ACTION", a->action, "list, cancel, or the job to start: sync, verify, repair")
      ->check(CLI::IsMember(actions));
  jobs.add_option("WHICH", a->which,
                  "job number for cancel; otherwise a target (default: each target in turn)");
  jobs.add_option("--group", a->service.group, "group name (default: the only group)");
  jobs.add_option("--prefix", a->prefix, "with verify and repair: only keys with this prefix");
  jobs.add_option("--level", a->level,
                  "with verify and repair: comparison level (default: checksum)")
      ->check(CLI::IsMember({"listing", "checksum", "content"}));
  jobs.add_option("--within", a->within,
                  "time limit for the job (default: 1h); --timeout limits only the wait");
  jobs.add_flag("--delete", a->remove_extra,
                "with repair: replicate external deletions on the primary, and move the "
                "target's unmanaged objects to its conflict archive");
  jobs.add_option("--max-delete", a->max_delete,
                  "with --delete: delete nothing if more objects than this would be deleted "
                  "(default: half of the target's objects)");
  jobs.add_flag("-n,--dry-run", a->dry_run, "only report what sync or repair would change");
  jobs.footer(
      "\nThe daemon compares its targets with the primary while writes continue. `sync` "
      "replicates\nmissing objects and removals, `verify` reports differences, and `repair` "
      "fixes them. Ctrl-C\nstops waiting but does not cancel the job.\n\n"
      "Exit codes: 0 no differences remain, 1 verify found differences, 3 some differences "
      "remain,\n4 the job failed, 6 verify found no difference but could not prove every "
      "object equal.\n\nExamples:\n  godwit jobs\n"
      "  godwit jobs verify nyc3 --level content\n"
      "  godwit jobs repair nyc3 --prefix reports/ --delete --dry-run\n"
      "  godwit jobs sync\n  godwit jobs cancel 3");
}

}  // namespace godwit::cli
