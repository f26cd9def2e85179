#include <fmt/format.h>

#include "base/duration.h"
#include "cli/json_fields.h"
#include "cli/service_command.h"
#include "cli/service_view.h"

namespace godwit::cli {
namespace {

constexpr Duration kRedraw = std::chrono::seconds(2);
/// Poll interval while the daemon is unreachable; shorter, to notice recovery quickly.
constexpr Duration kRetry = std::chrono::milliseconds(500);
/// Request timeout, so that a hung daemon is reported as unreachable.
constexpr Duration kRequestTimeout = std::chrono::seconds(5);

struct ServiceArguments {
  ServiceOptions service;
  std::string action = "list";
  std::string target;
  std::string max_lag;
  std::string timeout;
  std::string region;
  std::optional<std::uint32_t> priority;
  bool is_read_replica = false;
  bool lag = false;
  bool queue = false;
  bool ready = false;
  bool watch = false;
  bool follow = false;
  bool no_writes = false;
  bool yes = false;
  bool dry_run = false;
  bool pause = false;
  bool resume = false;
  bool history = false;
};

/// Like `print_list`, but colours the text on a terminal.
void print_status(Session& session, const ServiceJson& groups, const std::string& text) {
  const bool use_colors =
      session.streams().out_is_terminal && !session.world().environment("NO_COLOR");
  print_list(session, groups, use_colors ? colored(text) : text);
}

/// Returns the status of `only_group`, or if that is empty, of all groups and PostgreSQL clusters.
Task<ServiceJson> fetch_status(ServiceClient& client, const std::string& only_group) {
  GODWIT_CO_TRY(ServiceJson all, co_await client.groups());
  if (!only_group.empty()) co_return all;
  GODWIT_CO_TRY(const ServiceJson response, co_await client.get("/api/v1/postgres"));
  for (const ServiceJson& cluster : response["clusters"]) all.push_back(cluster);
  co_return all;
}

/// Redraws the status until Ctrl-C. After the first response, an unreachable daemon is not fatal:
/// the error is displayed with the last known status.
Task<int> watch_status(Session& session, ServiceClient client, std::string only_group) {
  client.set_timeout(kRequestTimeout);
  ServiceJson groups;
  std::optional<WallTime> unreachable_since;
  for (;;) {
    auto response = co_await fetch_status(client, only_group);
    const bool ends = !response && (groups.is_null() || response.error().code() == Code::cancelled);
    if (ends) co_return std::unexpected(std::move(response).error());
    if (session.streams().terminal_width > 0) print(session, "\x1b[H\x1b[2J");
    if (response) {
      unreachable_since.reset();
      groups = *std::move(response);
      print_status(session, groups, status_view(groups).text);
    } else {
      if (!unreachable_since) unreachable_since = session.world().wall_now();
      const std::string error = response.error().to_string();
      const ServiceJson line{
          {{"no_answer_since", format_time(*unreachable_since)}, {"error", error}}};
      print_status(session, line, unreachable_view(groups, *unreachable_since, error));
    }
    GODWIT_CO_CHECK(co_await session.context().sleep(unreachable_since ? kRetry : kRedraw));
  }
}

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

/// Asks /readyz, which needs no token. Any failure exits with 1, as container engines require.
Task<int> run_ready(Session& session, const ServiceArguments& a) {
  GODWIT_CO_TRY(ServiceClient client, ServiceClient::make(session, a.service));
  client.set_timeout(kRequestTimeout);
  const Result<ServiceJson> response = co_await client.get("/readyz");
  const ServiceJson line{{"ready", response.has_value()}};
  print_result(session, line,
               response ? "ready\n" : fmt::format("not ready: {}\n", response.error().to_string()));
  co_return response ? kDone : kDifferences;
}

Task<int> run_status(Session& session, const ServiceArguments& a) {
  if (a.ready) co_return co_await run_ready(session, a);
  if (a.queue) co_return co_await run_queue(session, a);
  if (a.lag || !a.max_lag.empty()) co_return co_await run_lag(session, a);
  GODWIT_CO_TRY(ServiceClient client, ServiceClient::make(session, a.service));
  if (a.watch) co_return co_await watch_status(session, std::move(client), a.service.group);
  GODWIT_CO_TRY(const ServiceJson groups, co_await fetch_status(client, a.service.group));
  const StatusView view = status_view(groups);
  print_status(session, groups, view.text);
  co_return view.attention.empty() ? kDone : kDifferences;
}

/// Adds a target, which must be a store in the daemon's config.
Task<int> add_target(Session& session, ServiceClient& client, const std::string& group,
                     const ServiceArguments& a) {
  ServiceCall call{.method = "POST", .path = group_path(group, "/targets")};
  call.body["store"] = a.target;
  if (!a.region.empty()) call.body["region"] = a.region;
  if (a.priority) call.body["priority"] = *a.priority;
  if (a.is_read_replica) call.body["is_read_replica"] = true;
  GODWIT_CO_TRY(const ServiceJson done, co_await client.call(call));
  print_result(session, done, done.value("note", "") + "\n");
  co_return kDone;
}

Task<int> run_targets(Session& session, const ServiceArguments& a) {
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
  if (a.action == "remove") {
    call.method = "DELETE";
  } else {
    call.path += "/" + a.action;
  }
  GODWIT_CO_CHECK(co_await client.call(call));
  co_return kDone;
}

void print_event(Session& session, const std::string& data) {
  const ServiceJson event = ServiceJson::parse(data, nullptr, false);
  const bool plain = wants_json(session) || !event.is_object();
  print(session, (plain ? data : event_view(event)) + "\n");
}

/// Reports that the daemon is unreachable and waits until it responds again.
Task<void> wait_for_daemon(Session& session, ServiceClient client, std::string cause) {
  const std::string since = format_time(session.world().wall_now());
  const ServiceJson line{{"no_answer_since", since}, {"error", cause}};
  print_result(session, line, fmt::format("NO ANSWER  since {}: {}\n", since, cause));
  client.set_timeout(kRequestTimeout);
  for (;;) {
    GODWIT_CO_CHECK(co_await session.context().sleep(kRetry));
    const auto groups = co_await client.groups();
    if (groups) break;
  }
  print_text(session, "The daemon is reachable again.\n");
  co_return Result<void>();
}

/// Prints events until Ctrl-C or until stdout closes. Reconnects if the daemon goes away.
Task<int> follow_events(Session& session, ServiceClient client, EventFilter filter) {
  const std::function<bool(const std::string&)> on_event = [&session](const std::string& data) {
    print_event(session, data);
    return session.streams().out.good();
  };
  GODWIT_CO_CHECK(co_await client.groups());
  for (;;) {
    const auto ended = co_await client.follow(filter, on_event);
    if (ended) co_return kDone;
    if (ended.error().code() == Code::cancelled) co_return std::unexpected(ended.error());
    GODWIT_CO_CHECK(co_await wait_for_daemon(session, client, ended.error().to_string()));
  }
}

Task<int> run_events(Session& session, const ServiceArguments& a) {
  GODWIT_CO_TRY(ServiceClient client, ServiceClient::make(session, a.service));
  if (a.follow) {
    const EventFilter filter = a.no_writes ? EventFilter::no_writes : EventFilter::all;
    co_return co_await follow_events(session, std::move(client), filter);
  }
  GODWIT_CO_TRY(const std::string group, co_await client.group());
  const std::string path = group_path(group, a.no_writes ? "/events?writes=false" : "/events");
  GODWIT_CO_TRY(const ServiceJson found, co_await client.get(path));
  for (const ServiceJson& event : found["events"]) print_event(session, event.dump());
  co_return kDone;
}

/// Prints the recorded changes of primary and failed failovers.
Task<int> print_moves(Session& session, ServiceClient& client, const std::string& group) {
  const std::string path = group_path(group, "/events?writes=false");
  GODWIT_CO_TRY(const ServiceJson found, co_await client.get(path));
  for (const ServiceJson& event : list_of(found, "events")) {
    if (is_move(event)) print_event(session, event.dump());
  }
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

/// Runs a failover, switchover or failback: first as a dry run, then for real if --yes is given.
Task<int> run_move(Session& session, const ServiceArguments& a) {
  GODWIT_CO_TRY(ServiceClient client, ServiceClient::make(session, a.service));
  GODWIT_CO_TRY(const std::string group, co_await client.group());
  if (a.history) co_return co_await print_moves(session, client, group);
  if (a.pause) co_return co_await set_failover(session, client, group, "pause");
  if (a.resume) co_return co_await set_failover(session, client, group, "resume");
  ServiceCall call{.method = "POST", .path = group_path(group, "/" + a.action)};
  if (!a.target.empty()) call.body["to"] = a.target;
  if (!a.timeout.empty()) call.body["patience"] = a.timeout;
  GODWIT_CO_TRY(const ServiceJson before, co_await client.get(group_path(group, "")));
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
  CLI::App& status = add_service_command(
      app, chosen, a, "status", "print the status of a daemon's groups and PostgreSQL clusters",
      &run_status);
  auto* const group =
      status.add_option("GROUP", a->service.group, "group name (default: all groups)");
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
  ready->excludes(group)->excludes(watch)->excludes(queue)->excludes(lag)->excludes(max_lag);
  watch->excludes(queue)->excludes(lag)->excludes(max_lag);
  queue->excludes(lag)->excludes(max_lag);
  status.footer(R"(
Exit codes: 0 all is well, 1 something needs attention, 4 the status is unavailable.
--lag and --queue exit with 0 even if something needs attention.

Examples:
  godwit status
  godwit status --watch backups
  godwit status --max-lag 5m backups || page-somebody
  GODWIT_TOKEN=... godwit status --api https://node:7070 --json)");
}

void add_events(CLI::App& app, ChosenCommand& chosen) {
  auto a = std::make_shared<ServiceArguments>();
  CLI::App& events =
      add_service_command(app, chosen, a, "events", "print the events of a group", &run_events);
  events.add_option("--group", a->service.group,
                    "group name (default: all groups with --follow, otherwise the only group)");
  events.add_flag("-f,--follow", a->follow,
                  "stream new events until Ctrl-C, reconnecting if necessary");
  events.add_flag("--no-writes", a->no_writes,
                  "omit write_replicated, which occurs once per write and target");
  events.footer("\nExamples:\n  godwit events --no-writes\n  godwit events --follow --json");
}

void add_targets(CLI::App& app, ChosenCommand& chosen) {
  auto a = std::make_shared<ServiceArguments>();
  CLI::App& targets = add_service_command(
      app, chosen, a, "targets", "list, pause, resume, add or remove targets", &run_targets);
  targets.add_option("ACTION", a->action, "list (default), pause, resume, add or remove")
      ->check(CLI::IsMember({"list", "pause", "resume", "add", "remove"}));
  targets.add_option("TARGET", a->target,
                     "target name; with add: a store in the daemon's configuration");
  targets.add_option("--group", a->service.group, "group name (default: the only group)");
  targets.add_option("--region", a->region,
                     "with add: region of the target (default: as configured)");
  targets.add_option("--priority", a->priority,
                     "with add: failover priority; lower values are preferred");
  targets.add_flag("--read-replica", a->is_read_replica,
                   "with add: never promote this target to primary");
  targets.add_flag("--yes", a->yes, "confirm a removal");
  targets.footer(
      "\nAn added target receives an initial sync and uses its configured settings. If the "
      "configuration\ndoes not list it as a target, it remains a target only until the daemon "
      "restarts.\n\nExamples:\n  godwit targets\n"
      "  godwit targets pause nyc3 --group backups\n"
      "  godwit targets add fra1 --region eu --priority 2");
}

void add_moves(CLI::App& app, ChosenCommand& chosen) {
  const std::pair<std::string, const char*> moves[] = {
      {"failover", "promote a target while the primary is unreachable"},
      {"switchover", "promote a target after it has caught up"},
      {"failback", "switch back to the configured primary"}};
  for (const auto& [name, help] : moves) {
    const auto a = std::make_shared<ServiceArguments>();
    a->action = name;
    CLI::App& command = add_service_command(app, chosen, a, name.c_str(), help, &run_move);
    if (name != "failback") {
      command.add_option("TARGET", a->target, "target to promote (default: the best candidate)");
    }
    if (name == "failover") {
      auto* const pause = command.add_flag("--pause", a->pause, "pause automatic failover");
      auto* const resume = command.add_flag("--resume", a->resume, "resume automatic failover");
      auto* const history =
          command.add_flag("--history", a->history,
                           "list completed and failed primary changes, including those before "
                           "the last restart");
      pause->excludes(resume)->excludes(history);
      resume->excludes(history);
    }
    command.add_option("--group", a->service.group, "group name (default: the only group)");
    command.add_option("--patience", a->timeout,
                       "maximum time to wait for the new primary, such as 30s");
    command.add_flag("--yes", a->yes, "execute the plan (default: only print it)");
    command.add_flag("-n,--dry-run", a->dry_run, "only print the plan, even with --yes");
    command.footer(
        fmt::format("\nThe plan is always printed first, even with --yes.\n\n"
                    "Examples:\n  godwit {0}\n  godwit {0} --group backups --yes",
                    name));
  }
}

}  // namespace

void add_service_commands(CLI::App& app, ChosenCommand& chosen) {
  add_status(app, chosen);
  add_events(app, chosen);
  add_targets(app, chosen);
  add_moves(app, chosen);
}

}  // namespace godwit::cli
