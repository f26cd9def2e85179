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
  std::string most;
  std::string patience;
  std::string region;
  std::optional<std::uint32_t> priority;
  bool is_read_replica = false;
  bool watch = false;
  bool follow = false;
  bool no_writes = false;
  bool yes = false;
  bool dry_run = false;
  bool pause = false;
  bool resume = false;
  bool history = false;
};
using SharedService = std::shared_ptr<ServiceArguments>;

/// Prints each element as one line of JSON.
void print_lines(Session& session, const ServiceJson& list) {
  for (const ServiceJson& each : list) print(session, each.dump() + "\n");
}

bool shows_colors(Session& session) {
  return session.streams().out_is_terminal && !session.world().environment("NO_COLOR");
}

void show(Session& session, const ServiceJson& groups, const std::string& text) {
  if (wants_json(session)) {
    print_lines(session, groups);
  } else {
    print(session, shows_colors(session) ? colored(text) : text);
  }
}

/// Returns the group `only`, or if that is empty, all groups followed by all PostgreSQL clusters.
Task<ServiceJson> ask_all(ServiceClient& client, const std::string& only) {
  GODWIT_CO_TRY(ServiceJson all, co_await client.groups());
  if (!only.empty()) co_return all;
  const ServiceCall call{.path = "/api/v1/postgres"};
  GODWIT_CO_TRY(const ServiceJson answer, co_await client.call(call));
  for (const ServiceJson& cluster : answer["clusters"]) all.push_back(cluster);
  co_return all;
}

/// Redraws the status until Ctrl-C. After the first response, an unreachable daemon is not fatal:
/// the error is displayed with the last known status.
Task<int> watch_status(Session& session, ServiceClient client, std::string only) {
  client.set_patience(kRequestTimeout);
  ServiceJson groups;
  std::optional<WallTime> silent_since;
  for (;;) {
    auto answer = co_await ask_all(client, only);
    const bool ends = !answer && (groups.is_null() || answer.error().code() == Code::cancelled);
    if (ends) co_return std::unexpected(std::move(answer).error());
    if (session.streams().terminal_width > 0) print(session, "\x1b[H\x1b[2J");
    if (answer) {
      silent_since.reset();
      groups = *std::move(answer);
      show(session, groups, status_view(groups).text);
    } else {
      if (!silent_since) silent_since = session.world().wall_now();
      const std::string error = answer.error().to_string();
      const ServiceJson line{{{"no_answer_since", format_time(*silent_since)}, {"error", error}}};
      show(session, line, unreachable_view(groups, *silent_since, error));
    }
    GODWIT_CO_CHECK(co_await session.context().sleep(silent_since ? kRetry : kRedraw));
  }
}

Task<int> run_status(Session& session, SharedService a) {
  GODWIT_CO_TRY(ServiceClient client, ServiceClient::make(session, a->service));
  if (a->watch) co_return co_await watch_status(session, std::move(client), a->service.group);
  GODWIT_CO_TRY(const ServiceJson groups, co_await ask_all(client, a->service.group));
  const StatusView view = status_view(groups);
  show(session, groups, view.text);
  co_return view.attention.empty() ? kDone : kDifferences;
}

Task<int> run_lag(Session& session, SharedService a) {
  Duration most = Duration::max();
  if (!a->most.empty()) {
    GODWIT_CO_TRY(most, parse_duration(a->most));
  }
  GODWIT_CO_TRY(ServiceClient client, ServiceClient::make(session, a->service));
  GODWIT_CO_TRY(const ServiceJson groups, co_await client.groups());
  show(session, groups, lag_view(groups));
  const std::chrono::duration<double, std::milli> longest(longest_lag_ms(groups));
  co_return longest > most ? kDifferences : kDone;
}

Task<int> run_queue(Session& session, SharedService a) {
  GODWIT_CO_TRY(ServiceClient client, ServiceClient::make(session, a->service));
  GODWIT_CO_TRY(const ServiceJson groups, co_await client.groups());
  show(session, groups, queue_view(groups));
  co_return kDone;
}

/// Adds a target, which must be a store in the daemon's config.
Task<int> add_target(Session& session, SharedService a) {
  GODWIT_CO_TRY(ServiceClient client, ServiceClient::make(session, a->service));
  GODWIT_CO_TRY(const std::string group, co_await client.group());
  ServiceCall call{.method = "POST", .path = group_path(group, "/targets")};
  call.body["store"] = a->target;
  if (!a->region.empty()) call.body["region"] = a->region;
  if (a->priority) call.body["priority"] = *a->priority;
  if (a->is_read_replica) call.body["is_read_replica"] = true;
  GODWIT_CO_TRY(const ServiceJson done, co_await client.call(call));
  print(session, (wants_json(session) ? done.dump() : done.value("note", "")) + "\n");
  co_return kDone;
}

Result<void> need_target(const ServiceArguments& a) {
  if (!a.target.empty()) return {};
  return fail(Error(Code::invalid_argument, "'" + a.action + "' needs a target")
                  .with_hint("godwit status lists the targets"));
}

Task<int> run_targets(Session& session, SharedService a) {
  if (a->action == "list") co_return co_await run_status(session, a);
  GODWIT_CO_CHECK(need_target(*a));
  if (a->action == "add") co_return co_await add_target(session, a);
  if (a->action == "remove" && !a->yes) {
    co_return fail(
        Error(Code::invalid_argument, "removing " + a->target + " discards its queued writes")
            .with_hint("add --yes to confirm"));
  }
  GODWIT_CO_TRY(ServiceClient client, ServiceClient::make(session, a->service));
  GODWIT_CO_TRY(const std::string group, co_await client.group());
  ServiceCall call{.method = "POST", .path = target_path(group, a->target)};
  if (a->action == "remove") {
    call.method = "DELETE";
  } else {
    call.path += "/" + a->action;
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
Task<void> wait_for_daemon(Session& session, ServiceClient client, std::string why) {
  const std::string since = format_time(session.world().wall_now());
  const ServiceJson line{{"no_answer_since", since}, {"error", why}};
  print(session,
        (wants_json(session) ? line.dump() : "NO ANSWER  since " + since + ": " + why) + "\n");
  client.set_patience(kRequestTimeout);
  for (bool answers = false; !answers;) {
    GODWIT_CO_CHECK(co_await session.context().sleep(kRetry));
    const auto answer = co_await client.groups();
    answers = answer.has_value();
  }
  if (!wants_json(session)) print(session, "The daemon is reachable again.\n");
  co_return Result<void>();
}

/// Prints events until Ctrl-C or until stdout closes. Reconnects if the daemon goes away.
Task<int> follow_events(Session& session, ServiceClient client, Followed followed) {
  const std::function<bool(const std::string&)> take = [&session](const std::string& data) {
    print_event(session, data);
    return session.streams().out.good();
  };
  GODWIT_CO_CHECK(co_await client.groups());
  for (;;) {
    const auto ended = co_await client.follow(followed, take);
    if (ended) co_return kDone;
    if (ended.error().code() == Code::cancelled) co_return std::unexpected(ended.error());
    GODWIT_CO_CHECK(co_await wait_for_daemon(session, client, ended.error().to_string()));
  }
}

Task<int> run_events(Session& session, SharedService a) {
  GODWIT_CO_TRY(ServiceClient client, ServiceClient::make(session, a->service));
  if (a->follow) {
    const Followed followed = a->no_writes ? Followed::no_writes : Followed::all;
    co_return co_await follow_events(session, std::move(client), followed);
  }
  GODWIT_CO_TRY(const std::string group, co_await client.group());
  const ServiceCall call{.path =
                             group_path(group, a->no_writes ? "/events?writes=false" : "/events")};
  GODWIT_CO_TRY(const ServiceJson found, co_await client.call(call));
  for (const ServiceJson& event : found["events"]) print_event(session, event.dump());
  co_return kDone;
}

/// Prints the recorded changes of primary and failed failovers.
Task<int> print_moves(Session& session, ServiceClient& client, const std::string& group) {
  const ServiceCall call{.path = group_path(group, "/events?writes=false")};
  GODWIT_CO_TRY(const ServiceJson found, co_await client.call(call));
  for (const ServiceJson& event : list_of(found, "events")) {
    if (is_move(event)) print_event(session, event.dump());
  }
  co_return kDone;
}

Task<int> set_failover(Session& session, ServiceClient& client, const std::string& group,
                       const std::string& verb) {
  const ServiceCall call{.method = "POST", .path = group_path(group, "/failover/" + verb)};
  GODWIT_CO_CHECK(co_await client.call(call));
  print(session, verb == "pause"
                     ? "Automatic failover is paused until --resume, even if the primary fails.\n"
                     : "Automatic failover is resumed, if the configuration "
                       "enables it.\n");
  co_return kDone;
}

/// Runs a failover, switchover or failback: always a dry run first, then the real move with --yes.
Task<int> run_move(Session& session, SharedService a) {
  GODWIT_CO_TRY(ServiceClient client, ServiceClient::make(session, a->service));
  GODWIT_CO_TRY(const std::string group, co_await client.group());
  if (a->history) co_return co_await print_moves(session, client, group);
  if (a->pause) co_return co_await set_failover(session, client, group, "pause");
  if (a->resume) co_return co_await set_failover(session, client, group, "resume");
  ServiceCall call{.method = "POST", .path = group_path(group, "/" + a->action)};
  call.body["dry_run"] = true;
  if (!a->target.empty()) call.body["to"] = a->target;
  if (!a->patience.empty()) call.body["patience"] = a->patience;
  const ServiceCall look{.path = group_path(group, "")};
  GODWIT_CO_TRY(const ServiceJson before, co_await client.call(look));
  const bool wanted = a->yes && !a->dry_run;
  for (const bool dry : {true, false}) {
    call.body["dry_run"] = dry;
    GODWIT_CO_TRY(const ServiceJson report, co_await client.call(call));
    print(session, wants_json(session) ? report.dump() + "\n" : move_view(report, before));
    if (!wanted) break;
  }
  if (!wanted)
    print(session, wants_json(session) ? "" : "Nothing has changed; add --yes to proceed.\n");
  co_return kDone;
}

void add_group_option(CLI::App& command, const SharedService& a, const char* help) {
  command.add_option("--group", a->service.group, help);
}

void add_action(CLI::App& command, const SharedService& a,
                const std::vector<std::string>& actions) {
  std::string help;
  for (const std::string& action : actions) help += (help.empty() ? "" : ", ") + action;
  command.add_option("ACTION", a->action, help)->check(CLI::IsMember(actions));
}

void add_views(CLI::App& app, ChosenCommand& chosen) {
  auto a = std::make_shared<ServiceArguments>();
  CLI::App& status = add_service_command(
      app, chosen, a, "status", "print the status of a daemon's groups and PostgreSQL clusters",
      &run_status);
  status.add_option("GROUP", a->service.group, "group name (default: all groups)");
  status.add_flag("-w,--watch", a->watch,
                  "refresh every two seconds until Ctrl-C, even if the daemon is unreachable");
  status.footer(
      "\nExit codes: 0 all is well, 1 something needs attention, 4 the status is "
      "unavailable.\n\nExamples:\n  godwit status\n"
      "  godwit status --watch backups\n"
      "  GODWIT_TOKEN=... godwit status --api https://node:7070 --json");

  a = std::make_shared<ServiceArguments>();
  CLI::App& lag = add_service_command(app, chosen, a, "lag",
                                      "print the replication lag of each target", &run_lag);
  lag.add_option("GROUP", a->service.group, "group name (default: all groups)");
  lag.add_option("--max", a->most,
                 "exit with 1 if a target's lag exceeds this duration, such as 5m");
  lag.footer("\nExamples:\n  godwit lag\n  godwit lag --max 5m backups || page-somebody");

  a = std::make_shared<ServiceArguments>();
  CLI::App& queue = add_service_command(app, chosen, a, "queue",
                                        "print the replication queue of each target", &run_queue);
  queue.add_option("GROUP", a->service.group, "group name (default: all groups)");
  queue.footer("\nExamples:\n  godwit queue\n  godwit queue --json backups");

  a = std::make_shared<ServiceArguments>();
  CLI::App& events =
      add_service_command(app, chosen, a, "events", "print the events of a group", &run_events);
  add_group_option(events, a,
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
  add_action(targets, a, {"list", "pause", "resume", "add", "remove"});
  targets.add_option("TARGET", a->target,
                     "target name; with add: a store in the daemon's configuration");
  add_group_option(targets, a, "group name (default: the only group)");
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
  struct Move {
    const char* name;
    const char* help;
  };
  for (const Move& move : {Move{"failover", "promote a target while the primary is unreachable"},
                           Move{"switchover", "promote a target after it has caught up"},
                           Move{"failback", "switch back to the configured primary"}}) {
    const auto a = std::make_shared<ServiceArguments>();
    a->action = move.name;
    CLI::App& command = add_service_command(app, chosen, a, move.name, move.help, &run_move);
    const std::string name = move.name;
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
    add_group_option(command, a, "group name (default: the only group)");
    command.add_option("--patience", a->patience,
                       "maximum time to wait for the new primary, such as 30s");
    command.add_flag("--yes", a->yes, "execute the plan (default: only print it)");
    command.add_flag("-n,--dry-run", a->dry_run, "only print the plan, even with --yes");
    command.footer("\nThe plan is always printed first, even with --yes.\n\nExamples:\n  godwit " +
                   name + "\n  godwit " + name + " --group backups --yes");
  }
}

}  // namespace

void add_service_commands(CLI::App& app, ChosenCommand& chosen) {
  add_views(app, chosen);
  add_targets(app, chosen);
  add_moves(app, chosen);
}

}  // namespace godwit::cli
