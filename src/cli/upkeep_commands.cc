#include "cli/common/doctor_view.h"
#include "cli/common/json_fields.h"
#include "cli/job_view.h"
#include "cli/service_command.h"
#include "cli/store_doctor.h"

namespace godwit::cli {
namespace {

/// Poll interval for a job's status.
constexpr Duration kPollInterval = std::chrono::milliseconds(200);

struct UpkeepArguments {
  ServiceOptions service;
  std::string action = "list";
  std::string job_or_target;  ///< a job number or a target name
  std::string subject;        ///< of `doctor`: a group or a store
  BenchArguments bench;
  std::string at;
  std::string within;
  std::string prefix;
  std::string level;
  bool remove_extra = false;
  std::optional<std::uint64_t> max_delete;
  bool dry_run = false;
  bool no_probe = false;
  bool is_drill = false;
  bool is_bench = false;
};

/// Returns the URL of a job that is given as NUMBER or NUMBER@STORE.
std::string job_path(const std::string& job) {
  const std::size_t at = job.find('@');
  const std::string path = "/api/v1/jobs/" + url_encode(job.substr(0, at));
  return at == std::string::npos ? path : path + "?at=" + url_encode(job.substr(at + 1));
}

/// Polls a job until it has finished, and returns its final status.
Task<ServiceJson> wait_for_job(Session& session, ServiceClient& client, const std::string& job) {
  StatusLine line(session);
  for (;;) {
    GODWIT_CO_TRY(ServiceJson current, co_await client.get(job_path(job)));
    if (current.value("state", "") != "running") co_return current;
    line.draw(job_line(current, line.width()));
    auto slept = co_await session.context().sleep(kPollInterval);
    if (slept) continue;
    co_return fail(std::move(slept).error().with_hint(
        "the job continues; to stop it, run godwit jobs cancel " + job));
  }
}

/// Starts a job and waits for it to finish.
Task<ServiceJson> run_job(Session& session, ServiceClient& client, const std::string& group,
                          ServiceJson request) {
  const ServiceCall call{
      .method = "POST", .path = group_path(group, "/jobs"), .body = std::move(request)};
  GODWIT_CO_TRY(const ServiceJson started, co_await client.call(call));
  const std::string job = job_name(started);
  co_return co_await wait_for_job(session, client, job);
}

Task<int> run_drill(Session& session, ServiceClient& client, const UpkeepArguments& a) {
  GODWIT_CO_TRY(const std::string group, co_await client.group());
  ServiceJson request{{"kind", "drill"}};
  if (!a.within.empty()) request["timeout"] = a.within;
  GODWIT_CO_TRY(const ServiceJson job,
                co_await run_job(session, client, group, std::move(request)));
  print_result(session, job, drill_view(job));
  co_return exit_code_of_drill(job);
}

Task<int> run_doctor(Session& session, const UpkeepArguments& a) {
  if (!a.is_drill) GODWIT_CO_CHECK(session.only_for("--drill", "--within"));
  if (!a.is_bench) GODWIT_CO_CHECK(session.only_for("--bench", "--size --objects --concurrency"));
  const std::optional<std::string> store = store_named(session, a.subject);
  if (store || a.is_bench) {
    GODWIT_CO_CHECK(session.only_for("a group", "--drill --no-probe --at --api --token-file"));
    if (a.subject.empty())
      co_return usage_error("no store is given", "godwit doctor --bench STORE");
    const std::string location = store.value_or(a.subject);
    if (a.is_bench) co_return co_await run_bench(session, location, a.bench);
    co_return co_await run_store_doctor(session, location);
  }
  ServiceOptions service = a.service;
  if (!a.subject.empty()) service.group = a.subject;
  GODWIT_CO_TRY(ServiceClient client, ServiceClient::make(session, service));
  if (a.is_drill) {
    GODWIT_CO_CHECK(session.only_for("the checks without --drill", "--no-probe --at"));
    co_return co_await run_drill(session, client, a);
  }
  ServiceCall call{.method = a.no_probe ? "GET" : "POST", .path = "/api/v1/doctor"};
  if (!service.group.empty()) call.path += "?group=" + url_encode(service.group);
  if (!a.at.empty()) call.path += (service.group.empty() ? "?at=" : "&at=") + url_encode(a.at);
  auto found = co_await client.call(call);
  if (!found && found.error().code() == Code::permission_denied && !a.no_probe) {
    co_return fail(std::move(found).error().with_hint("with a read token, use --no-probe"));
  }
  if (!found) co_return std::unexpected(std::move(found).error());
  print_result(session, *found, doctor_view(*found));
  co_return exit_code_of_doctor(*found);
}

Task<int> list_jobs(Session& session, ServiceClient& client, const std::string& group) {
  GODWIT_CO_TRY(const ServiceJson found, co_await client.get("/api/v1/jobs"));
  ServiceJson jobs = ServiceJson::array();
  for (const ServiceJson& job : list_of(found, "jobs")) {
    if (group.empty() || text_of(job, "group") == group) jobs.push_back(job);
  }
  print_list(session, jobs, jobs_view(jobs));
  for (const ServiceJson& store : list_of(found, "unreachable")) {
    print_text(session, "The node of " + store.get<std::string>() + " is unreachable.\n");
  }
  co_return kDone;
}

Task<int> cancel_job(ServiceClient& client, const std::string& job) {
  if (job.empty()) co_return usage_error("no job specified", "godwit jobs lists the jobs");
  const ServiceCall call{.method = "DELETE", .path = job_path(job)};
  GODWIT_CO_CHECK(co_await client.call(call));
  co_return kDone;
}

/// Returns one target name per job to start. The name "" stands for a single job for all targets.
Task<std::vector<std::string>> targets_for(ServiceClient& client, const std::string& group,
                                           const UpkeepArguments& a) {
  std::vector<std::string> names{a.job_or_target};
  if (!a.job_or_target.empty()) co_return names;
  GODWIT_CO_TRY(const ServiceJson status, co_await client.get(group_path(group, "")));
  const auto is_remote = [](const ServiceJson& target) { return target.value("remote", false); };
  const bool has_nodes =
      status.value("primary_remote", false) || std::ranges::any_of(status["targets"], is_remote);
  const bool is_sync = a.action == "sync" && !a.dry_run;
  if (is_sync && !has_nodes) co_return names;
  names.clear();
  // The primary's node first imports the objects that other programs wrote.
  if (is_sync && !text_of(status, "primary").empty()) names.push_back(text_of(status, "primary"));
  for (const ServiceJson& target : status["targets"]) names.push_back(target.value("name", ""));
  if (names.empty()) co_return fail(Code::precondition_failed, group + " has no target");
  co_return names;
}

/// Builds the job request. A dry run requests a verify job, which only lists the differences.
ServiceJson job_request(const UpkeepArguments& a, const std::string& target) {
  ServiceJson request{{"kind", a.dry_run ? "verify" : a.action}};
  if (!target.empty()) request["target"] = target;
  if (!a.prefix.empty()) request["prefix"] = a.prefix;
  if (!a.level.empty()) request["level"] = a.level;
  if (!a.within.empty()) request["timeout"] = a.within;
  if (a.remove_extra && !a.dry_run) request["extra"] = "remove";
  if (a.max_delete) request["max_delete"] = *a.max_delete;
  return request;
}

Task<int> run_jobs(Session& session, const UpkeepArguments& a) {
  GODWIT_CO_TRY(ServiceClient client, ServiceClient::make(session, a.service));
  if (a.action == "list" || a.action == "cancel") {
    GODWIT_CO_CHECK(
        session.only_for("a new job", "--prefix --level --within --delete --max-delete --dry-run"));
  }
  if (a.action == "list") co_return co_await list_jobs(session, client, a.service.group);
  if (a.action == "cancel") co_return co_await cancel_job(client, a.job_or_target);
  GODWIT_CO_TRY(const std::string group, co_await client.group());
  GODWIT_CO_TRY(const auto targets, co_await targets_for(client, group, a));
  int worst = kDone;
  for (const std::string& target : targets) {
    ServiceJson request = job_request(a, target);
    GODWIT_CO_TRY(const ServiceJson job,
                  co_await run_job(session, client, group, std::move(request)));
    print_result(session, job, job_view(job));
    worst = worse_of(worst, exit_code_of_job(job));
  }
  if (a.dry_run) print_text(session, "Nothing has changed.\n");
  co_return worst;
}

void add_doctor(CLI::App& app, ChosenCommand& chosen) {
  const auto a = std::make_shared<UpkeepArguments>();
  CLI::App& doctor = add_service_command(
      app, chosen, a, "doctor", "check the setup, test replication, or test and measure a store",
      &run_doctor);
  auto* const subject = doctor.add_option(
      "WHAT", a->subject, "a group, or a store's name or URL (default: all groups)");
  doctor.add_option("--group", a->service.group, "instead of WHAT: group name")->excludes(subject);
  doctor.add_option("--at", a->at, "check the node that serves this store (default: this node)");
  doctor.add_flag("--no-probe", a->no_probe,
                  "skip the access and clock probes of the stores; needs only a read token");
  doctor.add_flag("--drill", a->is_drill,
                  "write, replicate, read back and remove an object (default: in the only group)");
  doctor.add_option("--within", a->within,
                    "with --drill: time limit for replicating the object, and again for its "
                    "removal (default: 5m)");
  doctor.add_flag("--bench", a->is_bench, "measure puts and gets under a store's temporary prefix");
  doctor.add_option("--size", a->bench.size, "with --bench: size of each object")
      ->capture_default_str();
  doctor.add_option("--objects", a->bench.objects, "with --bench: number of objects")
      ->capture_default_str();
  doctor.add_option("--concurrency", a->bench.concurrency, "with --bench: concurrent requests")
      ->capture_default_str();
  doctor.footer(R"(
Checks copies, regions, drills, clocks, disk space, store access, lag, dead letters, conflicts,
failover, tokens, TLS and alerts. Each finding states the problem, its impact and the remedy.

For a store, needs no daemon. Writes and deletes a few small objects below .godwit/, and prints
what the store supports and how godwit adapts. The output has no secrets: add it to bug reports.

A drill writes an object under godwit-drill/, compares it byte for byte in every store, and removes
it, even after a failure. Run a drill monthly; the checks report when it is due.

Exit codes: 0 no findings or only advice, 1 a problem, 3 a warning, 4 the checks could not run.
A drill exits with 1 if a store failed, or else with 3 if a store was paused or unreachable.

Examples:
  godwit doctor
  godwit doctor backups --json
  godwit doctor --drill backups --within 30s || page-somebody
  godwit doctor --bench s3://b --size 1MiB --objects 200
  godwit doctor 's3://photos?endpoint=https://fsn1.your-objectstorage.com'
  godwit doctor 's3://*?endpoint=http://minio:9000'    # the dry run of a migration
  GODWIT_TOKEN=... godwit doctor --no-probe --api https://node:7070)");
}

}  // namespace

void add_upkeep_commands(CLI::App& app, ChosenCommand& chosen) {
  add_doctor(app, chosen);
  const auto a = std::make_shared<UpkeepArguments>();
  CLI::App& jobs = add_service_command(
      app, chosen, a, "jobs", "sync, verify or repair a group's targets; list or cancel jobs",
      &run_jobs);
  const std::vector<std::string> actions{"list", "cancel", "sync", "verify", "repair"};
  jobs.add_option("ACTION", a->action,
                  "list (default), cancel, or the job to start: sync, verify, repair")
      ->transform(full_action)
      ->check(CLI::IsMember(actions));
  jobs.add_option("WHICH", a->job_or_target,
                  "for cancel, a job as listed; otherwise a target (default: each target in turn)");
  jobs.add_option("--group", a->service.group, "group name (default: the only group)");
  jobs.add_option("--prefix", a->prefix, "with verify and repair: only keys with this prefix");
  jobs.add_option(
          "--level", a->level,
          "with verify and repair: what to compare, as in `godwit verify` (default: checksum)")
      ->check(CLI::IsMember({"listing", "checksum", "content"}));
  jobs.add_option("--within", a->within,
                  "time limit for the job (default: 1h); --timeout limits only the wait");
  jobs.add_flag("--delete", a->remove_extra,
                "with repair: delete objects that another tool deleted from the primary, and move "
                "objects that another tool wrote to the target into its conflict archive");
  jobs.add_option("--max-delete", a->max_delete,
                  "with --delete: delete nothing if more objects than this would be deleted "
                  "(default: half of the target's objects)")
      ->check(non_negative());
  jobs.add_flag("-n,--dry-run", a->dry_run, "only report what sync or repair would change");
  jobs.footer(R"(
The daemon compares its targets with the primary while writes continue. `sync` replicates
missing objects and removals, `verify` reports differences, and `repair` fixes them. Ctrl-C
stops waiting but does not cancel the job.

Exit codes: 0 no differences remain, 1 verify found differences, 3 some differences remain,
4 the job failed, 6 verify found no difference but could not prove every object equal.

Examples:
  godwit jobs
  godwit jobs verify nyc3 --level content
  godwit jobs repair nyc3 --prefix reports/ --delete --dry-run
  godwit jobs sync
  godwit jobs cancel 3)");
}

}  // namespace godwit::cli
