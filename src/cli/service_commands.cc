#include <fmt/format.h>

#include "base/duration.h"
#include "cli/common/json_fields.h"
#include "cli/service_command.h"
#include "cli/service_view.h"

namespace godwit::cli {
namespace {

struct ServiceArguments {
  ServiceOptions service;
  std::string action = "list";
  std::string target;
  std::string with;
  std::string max_lag;
  std::string timeout;
  std::optional<std::uint32_t> priority;
  bool is_read_replica = false;
  bool lag = false;
  bool queue = false;
  bool ready = false;
  bool watch = false;
  bool events = false;
  bool follow = false;
  bool no_writes = false;
  bool yes = false;
  bool dry_run = false;
  bool pause = false;
  bool resume = false;
  bool resume_writes = false;
  bool history = false;
  bool back = false;
};

Task<int> run_lag(Session& session, const ServiceArguments& a) {
  std::optional<Duration> max_lag;
  if (!a.max_lag.empty()) {
    GODWIT_CO_TRY(max_lag, parse_duration(a.max_lag));
  }
  GODWIT_CO_TRY(ServiceClient client, ServiceClient::make(session, a.service));
  GODWIT_CO_TRY(const ServiceJson groups, co_await client.groups());
  print_status(session, groups, lag_view(groups));
  co_return !max_lag || is_lag_within(groups, *max_lag) ? kDone : kDifferences;
}

Task<int> run_queue(Session& session, const ServiceArguments& a) {
  GODWIT_CO_TRY(ServiceClient client, ServiceClient::make(session, a.service));
  GODWIT_CO_TRY(const ServiceJson groups, co_await client.groups());
  print_status(session, groups, queue_view(groups));
  co_return kDone;
}

Task<int> run_events(Session& session, const ServiceArguments& a) {
  GODWIT_CO_TRY(ServiceClient client, ServiceClient::make(session, a.service));
  if (a.follow) {
    const EventFilter filter = a.no_writes ? EventFilter::no_writes : EventFilter::all;
    const EventSource source{client.events_path(filter), client.groups_path()};
    co_return co_await follow_events(session, client, source);
  }
  GODWIT_CO_TRY(const std::string group, co_await client.group());
  const std::string path =
      group_path(group, a.no_writes ? "/events?at=all&writes=false" : "/events?at=all");
  GODWIT_CO_TRY(const ServiceJson found, co_await client.get(path));
  for (const ServiceJson& event : found["events"]) print_event(session, event.dump());
  for (const ServiceJson& store : list_of(found, "unreachable"))
    print_text(session, "The node of " + store.get<std::string>() + " is unreachable.\n");
  co_return kDone;
}

Task<int> run_status(Session& session, const ServiceArguments& a) {
  if (a.events) co_return co_await run_events(session, a);
  if (a.queue) co_return co_await run_queue(session, a);
  if (a.lag || !a.max_lag.empty()) co_return co_await run_lag(session, a);
  GODWIT_CO_TRY(ServiceClient client, ServiceClient::make(session, a.service));
  if (a.ready) co_return co_await show_readiness(session, client);
  const StatusSource source{.fetch = [&client] { return client.groups(); }, .describe = group_view};
  if (a.watch) co_return co_await watch_status(session, client, source);
  co_return co_await show_status(session, source);
}

/// Adds a target, which must be a store in the daemon's config.
Task<int> add_target(Session& session, ServiceClient& client, const std::string& group,
                     const ServiceArguments& a) {
  ServiceCall call{.method = "POST", .path = group_path(group, "/targets")};
  call.body["store"] = a.target;
  if (a.priority) call.body["priority"] = *a.priority;
  if (a.is_read_replica) call.body["is_read_replica"] = true;
  GODWIT_CO_TRY(const ServiceJson done, co_await client.call(call));
  print_result(session, done, done.value("note", "") + "\n");
  co_return kDone;
}

/// Replaces a target's store if --yes is given, and prints the effects.
Task<int> replace_target(Session& session, ServiceClient& client, const std::string& path,
                         const ServiceArguments& a) {
  ServiceCall call{.method = "POST", .path = path + "/replace"};
  if (!a.with.empty()) call.body["with"] = a.with;
  call.body["dry_run"] = !a.yes;
  GODWIT_CO_TRY(const ServiceJson report, co_await client.call(call));
  print_result(session, report, report.value("note", "") + "\n");
  print_text(session, a.yes ? "The replacement has begun; godwit status shows the progress.\n"
                            : "Nothing has changed; add --yes to proceed.\n");
  co_return kDone;
}

Task<int> run_targets(Session& session, const ServiceArguments& a) {
  if (a.action != "replace") GODWIT_CO_CHECK(session.only_for("replace", "--with"));
  if (a.action != "add") GODWIT_CO_CHECK(session.only_for("add", "--priority --read-replica"));
  if (a.action == "list") co_return co_await run_status(session, a);
  if (a.target.empty()) {
    co_return usage_error(fmt::format("'{}' needs a target", a.action),
                          "godwit status lists the targets");
  }
  if (a.action == "remove" && !a.yes) {
    co_return usage_error(fmt::format("removing {} discards its queued writes", a.target),
                          "add --yes to confirm");
  }
  GODWIT_CO_TRY(ServiceClient client, ServiceClient::make(session, a.service));
  GODWIT_CO_TRY(const std::string group, co_await client.group());
  if (a.action == "add") co_return co_await add_target(session, client, group, a);
  ServiceCall call{.method = "POST", .path = group_path(group, "/targets/" + url_encode(a.target))};
  if (a.action == "replace") co_return co_await replace_target(session, client, call.path, a);
  if (a.action == "remove") {
    call.method = "DELETE";
  } else {
    call.path += "/" + a.action;
  }
  GODWIT_CO_CHECK(co_await client.call(call));
  co_return kDone;
}

/// Prints the group's incidents.
Task<int> print_history(Session& session, ServiceClient& client, const std::string& group) {
  GODWIT_CO_TRY(const ServiceJson status, co_await client.get(group_path(group, "")));
  const ServiceJson& incidents = list_of(status, "incidents");
  print_result(session, {{"incidents", incidents}}, history_view(incidents));
  co_return kDone;
}

/// Pauses or resumes automatic failover. `verb` is "pause" or "resume".
Task<int> set_failover(Session& session, ServiceClient& client, const std::string& group,
                       const std::string& verb) {
  const ServiceCall call{.method = "POST", .path = group_path(group, "/failover/" + verb)};
  GODWIT_CO_CHECK(co_await client.call(call));
  print(session, verb == "pause"
                     ? "Automatic failover is paused until --resume, even if the primary fails.\n"
                     : "Automatic failover is resumed, if the configuration enables it.\n");
  co_return kDone;
}

Task<int> resume_writes(Session& session, ServiceClient& client, const std::string& group) {
  const ServiceCall call{.method = "POST", .path = group_path(group, "/failover/resume-writes")};
  GODWIT_CO_CHECK(co_await client.call(call));
  print(session, "Writes are no longer paused.\n");
  co_return kDone;
}

/// Runs a failover, switchover or failback: first as a dry run, then for real if --yes is given.
Task<int> run_move(Session& session, const ServiceArguments& a) {
  GODWIT_CO_TRY(ServiceClient client, ServiceClient::make(session, a.service));
  GODWIT_CO_TRY(const std::string group, co_await client.group());
  if (a.history) co_return co_await print_history(session, client, group);
  if (a.pause) co_return co_await set_failover(session, client, group, "pause");
  if (a.resume) co_return co_await set_failover(session, client, group, "resume");
  if (a.resume_writes) co_return co_await resume_writes(session, client, group);
  ServiceCall call{.method = "POST",
                   .path = group_path(group, a.back ? "/failback" : "/" + a.action)};
  if (!a.target.empty()) call.body["to"] = a.target;
  if (!a.timeout.empty()) call.body["max_wait"] = a.timeout;
  GODWIT_CO_TRY(const ServiceJson before, co_await client.get(group_path(group, "")));
  const std::string primary = text_of(before, "primary");
  const std::string wanted = a.back ? text_of(before, "configured_primary") : a.target;
  const auto is_there = [&](const ServiceJson& shard) {
    return text_of(shard, "primary") == wanted;
  };
  if (a.action == "switchover" && wanted == primary && !before.contains("failback") &&
      std::ranges::all_of(list_of(before, "shards"), is_there) &&
      text_of(before, "primary_health") == "healthy" && !primary.empty()) {
    print_result(session, {{"from", primary}, {"to", primary}},
                 primary + " is the primary already. Nothing has changed.\n");
    co_return kDone;
  }
  const bool is_confirmed = a.yes && !a.dry_run;
  for (const bool dry : {true, false}) {
    call.body["dry_run"] = dry;
    GODWIT_CO_TRY(const ServiceJson report, co_await client.call(call));
    print_result(session, report, move_view(report, before));
    if (!is_confirmed) break;
  }
  if (!is_confirmed) print_text(session, "Nothing has changed; add --yes to proceed.\n");
  co_return kDone;
}

void add_status(CLI::App& app, ChosenCommand& chosen) {
  auto a = std::make_shared<ServiceArguments>();
  CLI::App& status =
      add_service_command(app, chosen, a, "status",
                          "print the health, lag and events of a daemon's groups", &run_status);
  auto* const group =
      status.add_option("GROUP,--group", a->service.group, "group name (default: all groups)");
  auto* const watch =
      status.add_flag("-w,--watch", a->watch,
                      "refresh every two seconds until Ctrl-C, even if the daemon is unreachable");
  auto* const lag = status.add_flag("--lag", a->lag, "print only the lag of each target");
  auto* const max_lag = status.add_option(
      "--max-lag", a->max_lag,
      "like --lag, but exit with 1 if a target is syncing, or its lag is unknown or exceeds this "
      "duration, such as 5m");
  auto* const queue = status.add_flag("--queue", a->queue, "print only the queue of each target");
  auto* const ready = status.add_flag(
      "--ready", a->ready, "exit with 0 if the daemon can serve requests, and otherwise with 1");
  auto* const events = status.add_flag("--events", a->events,
                                       "print the recent events of GROUP, or of the only group");
  status
      .add_flag("-f,--follow", a->follow,
                "with --events: stream new events until Ctrl-C, reconnecting if necessary")
      ->needs(events);
  status
      .add_flag("--no-writes", a->no_writes,
                "with --events: omit write_replicated, which occurs once per write and target")
      ->needs(events);
  events->excludes(ready)->excludes(watch)->excludes(queue)->excludes(lag)->excludes(max_lag);
  ready->excludes(group)->excludes(watch)->excludes(queue)->excludes(lag)->excludes(max_lag);
  watch->excludes(queue)->excludes(lag)->excludes(max_lag);
  queue->excludes(lag)->excludes(max_lag);
  status.footer(R"(
Exit codes: 0 all is well, 1 something needs attention, 4 the status is unavailable.
--lag, --queue and --events exit with 0 even if something needs attention.

Examples:
  godwit status
  godwit status --watch backups
  godwit status --max-lag 5m backups || page-somebody
  godwit status --events --no-writes
  godwit status --events --follow --json
  GODWIT_TOKEN=... godwit status --api https://node:7070 --json)");
}

void add_targets(CLI::App& app, ChosenCommand& chosen) {
  auto a = std::make_shared<ServiceArguments>();
  CLI::App& targets =
      add_service_command(app, chosen, a, "targets",
                          "list, pause, resume, add, remove or replace targets", &run_targets);
  targets.add_option("ACTION", a->action, "list (default), pause, resume, add, remove or replace")
      ->transform(full_action)
      ->check(CLI::IsMember({"list", "pause", "resume", "add", "remove", "replace"}));
  targets.add_option("TARGET", a->target,
                     "target name; with add: a store in the daemon's configuration");
  targets.add_option("--group", a->service.group, "group name (default: the only group)");
  targets.add_option("--priority", a->priority,
                     "with add: failover priority; lower values are preferred");
  targets.add_flag("--read-replica", a->is_read_replica,
                   "with add: never promote this target to primary");
  targets.add_option("--with", a->with,
                     "with replace: a store in the daemon's configuration (default: the same URL)");
  targets.add_flag("--yes", a->yes, "confirm a removal or a replacement");
  targets.footer(
      "\nAn added target receives an initial sync and uses its configured settings. If the "
      "configuration\ndoes not list it as a target, it remains a target only until the daemon "
      "restarts.\n\nreplace fills a new disk or bucket while writes continue. Without --yes, it "
      "only prints the plan.\n\nExamples:\n  godwit targets\n"
      "  godwit targets pause nyc3 --group backups\n"
      "  godwit targets add fra1 --priority 2\n"
      "  godwit targets replace nyc3 --yes\n"
      "  godwit targets replace nyc3 --with ams3 --yes");
}

void add_moves(CLI::App& app, ChosenCommand& chosen) {
  const std::pair<std::string, const char*> moves[] = {
      {"failover", "promote a target while the primary is unreachable"},
      {"switchover", "promote a target after it has caught up, or switch back"}};
  for (const auto& [name, help] : moves) {
    const auto a = std::make_shared<ServiceArguments>();
    a->action = name;
    CLI::App& command = add_service_command(app, chosen, a, name.c_str(), help, &run_move);
    auto* const target =
        command.add_option("TARGET", a->target, "target to promote (default: the best candidate)");
    if (name == "switchover") {
      command.add_flag("--back", a->back, "promote the configured primary")->excludes(target);
    } else {
      auto* const pause = command.add_flag("--pause", a->pause, "pause automatic failover");
      auto* const resume = command.add_flag("--resume", a->resume, "resume automatic failover");
      auto* const history =
          command.add_flag("--history", a->history,
                           "list recent failovers, switchovers and outages, and what they lost");
      pause->excludes(resume)->excludes(history);
      resume->excludes(history);
      command
          .add_flag("--resume-writes", a->resume_writes,
                    "end the pause of writes after a failover that may have lost some")
          ->excludes(pause, resume, history);
    }
    command.add_option("--group", a->service.group, "group name (default: the only group)");
    command.add_option("--max-wait", a->timeout,
                       "maximum time to wait for the new primary, such as 30s");
    command.add_flag("--yes", a->yes, "execute the plan (default: only print it)");
    command.add_flag("-n,--dry-run", a->dry_run, "only print the plan, even with --yes");
    command.footer(
        fmt::format("\nThe plan is always printed first, even with --yes.\n\n"
                    "Examples:\n  godwit {0}\n  godwit {0} --group backups {1} --yes",
                    name, name == "failover" ? "nyc3" : "--back"));
  }
}

}  // namespace

void add_service_commands(CLI::App& app, ChosenCommand& chosen) {
  add_status(app, chosen);
  add_targets(app, chosen);
  add_moves(app, chosen);
}

}  // namespace godwit::cli
