#include "base/duration.h"
#include "cli/json_fields.h"
#include "cli/service_command.h"
#include "cli/service_view.h"

namespace godwit::cli {
namespace {

constexpr Duration kRedraw = std::chrono::seconds(2);
/// The same while nobody answers: who watches wants to know when that ends.
constexpr Duration kRetry = std::chrono::milliseconds(500);
/// A daemon that hangs is one that does not answer.
constexpr Duration kPatience = std::chrono::seconds(5);

struct ServiceArguments {
  ServiceOptions service;
  std::string action = "list";
  std::string target;
  std::string key;
  std::string keep;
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
  bool force = false;
  bool pause = false;
  bool resume = false;
  bool history = false;
};
using SharedService = std::shared_ptr<ServiceArguments>;

/// Each element in a line of its own.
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

/// The groups, and behind them the PostgreSQL clusters, where none of the groups is chosen.
Task<ServiceJson> ask_all(ServiceClient& client, const std::string& only) {
  GODWIT_CO_TRY(ServiceJson all, co_await client.groups());
  if (!only.empty()) co_return all;
  const ServiceCall call{.path = "/api/v1/postgres"};
  GODWIT_CO_TRY(const ServiceJson answer, co_await client.call(call));
  for (const ServiceJson& cluster : answer["clusters"]) all.push_back(cluster);
  co_return all;
}

/// Once the daemon has answered nothing ends this but Ctrl-C: its silence is shown, and what it
/// said last.
Task<int> watch_status(Session& session, ServiceClient client, std::string only) {
  client.set_patience(kPatience);
  ServiceJson groups;
  std::optional<WallTime> silent_since;
  for (;;) {
    auto told = co_await ask_all(client, only);
    const bool ends = !told && (groups.is_null() || told.error().code() == Code::cancelled);
    if (ends) co_return std::unexpected(std::move(told).error());
    if (session.streams().terminal_width > 0) print(session, "\x1b[H\x1b[2J");
    if (told) {
      silent_since.reset();
      groups = *std::move(told);
      show(session, groups, status_view(groups).text);
    } else {
      if (!silent_since) silent_since = session.world().wall_now();
      const std::string error = told.error().to_string();
      const ServiceJson line{{{"no_answer_since", format_time(*silent_since)}, {"error", error}}};
      show(session, line, silence_view(groups, *silent_since, error));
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

/// The target is a store of the daemon's config.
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
                  .with_hint("godwit status names them"));
}

Task<int> run_targets(Session& session, SharedService a) {
  if (a->action == "list") co_return co_await run_status(session, a);
  GODWIT_CO_CHECK(need_target(*a));
  if (a->action == "add") co_return co_await add_target(session, a);
  if (a->action == "remove" && !a->yes) {
    co_return fail(Error(Code::invalid_argument, "what waits for " + a->target + " is forgotten")
                       .with_hint("say --yes"));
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

/// A target of a group.
struct Place {
  std::string group;
  std::string target;
};

/// Where a listing looks: at the target that is named, else at all of one group, or of each.
Task<std::vector<Place>> places_of(ServiceClient& client, const ServiceArguments& a) {
  std::vector<Place> places;
  if (!a.target.empty()) {
    GODWIT_CO_TRY(std::string group, co_await client.group());
    places.push_back({.group = std::move(group), .target = a.target});
    co_return places;
  }
  GODWIT_CO_TRY(const ServiceJson groups, co_await client.groups());
  for (const ServiceJson& group : groups) {
    for (const ServiceJson& target : list_of(group, "targets")) {
      places.push_back({.group = group.value("name", ""), .target = target.value("name", "")});
    }
  }
  co_return places;
}

Task<int> list_dead_letters(Session& session, ServiceClient& client, SharedService a) {
  GODWIT_CO_TRY(const std::vector<Place> places, co_await places_of(client, *a));
  int exit_code = kDone;
  for (const Place& place : places) {
    const ServiceCall call{.path =
                               target_path(place.group, place.target) + "/dead-letters?limit=1000"};
    GODWIT_CO_TRY(const ServiceJson found, co_await client.call(call));
    for (const ServiceJson& letter : list_of(found, "dead_letters")) {
      exit_code = kDifferences;
      ServiceJson whole{{"group", place.group}, {"target", place.target}};
      whole.update(letter);
      print(session, (wants_json(session) ? whole.dump() : letter_view(whole)) + "\n");
    }
  }
  co_return exit_code;
}

/// Adds those of a target to `all`. The daemon looks at both objects of the first of them only.
Task<void> add_conflicts(ServiceClient& client, const Place& place, ServiceJson& all) {
  const std::string path =
      group_path(place.group, "/conflicts?limit=1000&target=" +
                                  http::uri_encode(place.target, http::Slash::encode));
  std::string last;
  for (const char* sides : {"&sides=true", "&sides=false"}) {
    const ServiceCall call{.path = path + sides};
    GODWIT_CO_TRY(const ServiceJson found, co_await client.call(call));
    const ServiceJson& conflicts = list_of(found, "conflicts");
    if (conflicts.empty()) break;
    for (const ServiceJson& conflict : conflicts) {
      if (conflict.value("key", "") <= last) continue;
      ServiceJson whole{{"group", place.group}, {"target", place.target}};
      whole.update(conflict);
      all.push_back(std::move(whole));
    }
    last = conflicts.back().value("key", "");
  }
  co_return Result<void>();
}

Task<int> list_conflicts(Session& session, ServiceClient& client, SharedService a) {
  GODWIT_CO_TRY(const std::vector<Place> places, co_await places_of(client, *a));
  ServiceJson all = ServiceJson::array();
  for (const Place& place : places) GODWIT_CO_CHECK(co_await add_conflicts(client, place, all));
  if (all.empty()) co_return kDone;
  if (wants_json(session)) {
    print_lines(session, all);
  } else {
    print(session, conflicts_view(all));
  }
  co_return kDifferences;
}

Task<int> run_dead_letters(Session& session, SharedService a) {
  GODWIT_CO_TRY(ServiceClient client, ServiceClient::make(session, a->service));
  if (a->action == "list") co_return co_await list_dead_letters(session, client, a);
  GODWIT_CO_CHECK(need_target(*a));
  GODWIT_CO_TRY(const std::string group, co_await client.group());
  ServiceCall call{.method = "POST",
                   .path = target_path(group, a->target) + "/dead-letters/redrive"};
  if (a->key.empty()) {
    call.body["all"] = true;
  } else {
    call.body["key"] = a->key;
  }
  GODWIT_CO_TRY(const ServiceJson done, co_await client.call(call));
  print(session, std::to_string(done.value("redriven", 0)) + " tried again\n");
  co_return kDone;
}

Task<int> run_conflicts(Session& session, SharedService a) {
  GODWIT_CO_TRY(ServiceClient client, ServiceClient::make(session, a->service));
  if (a->action == "list") co_return co_await list_conflicts(session, client, a);
  GODWIT_CO_CHECK(need_target(*a));
  GODWIT_CO_TRY(const std::string group, co_await client.group());
  ServiceCall call{.method = "POST", .path = group_path(group, "/conflicts/resolve")};
  call.body = {{"target", a->target}, {"key", a->key}, {"keep", a->keep}};
  GODWIT_CO_CHECK(co_await client.call(call));
  co_return kDone;
}

void print_event(Session& session, const std::string& data) {
  const ServiceJson event = ServiceJson::parse(data, nullptr, false);
  const bool plain = wants_json(session) || !event.is_object();
  print(session, (plain ? data : event_view(event)) + "\n");
}

/// Says that nobody answers, and returns when somebody does again.
Task<void> wait_for_answer(Session& session, ServiceClient client, std::string why) {
  const std::string since = format_time(session.world().wall_now());
  const ServiceJson line{{"no_answer_since", since}, {"error", why}};
  print(session,
        (wants_json(session) ? line.dump() : "NO ANSWER  since " + since + ": " + why) + "\n");
  client.set_patience(kPatience);
  for (bool answers = false; !answers;) {
    GODWIT_CO_CHECK(co_await session.context().sleep(kRetry));
    const auto told = co_await client.groups();
    answers = told.has_value();
  }
  if (!wants_json(session)) print(session, "It answers again.\n");
  co_return Result<void>();
}

/// Once the daemon has answered nothing ends this but Ctrl-C, or that nobody reads.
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
    GODWIT_CO_CHECK(co_await wait_for_answer(session, client, ended.error().to_string()));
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

/// Moves of the primary, and why there was none, as far as the daemon remembers.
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
  print(session, verb == "pause" ? "The primary stays where it is until --resume, whatever happens "
                                   "to it.\n"
                                 : "The primary moves by itself again, if the config says so.\n");
  co_return kDone;
}

/// The dry run first, always; then, if it was wanted, the move.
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
  if (a->force) call.body["force"] = true;
  const ServiceCall look{.path = group_path(group, "")};
  GODWIT_CO_TRY(const ServiceJson before, co_await client.call(look));
  const bool wanted = a->yes && !a->dry_run;
  for (const bool dry : {true, false}) {
    call.body["dry_run"] = dry;
    GODWIT_CO_TRY(const ServiceJson report, co_await client.call(call));
    print(session, wants_json(session) ? report.dump() + "\n" : move_view(report, before));
    if (!wanted) break;
  }
  if (!wanted) print(session, wants_json(session) ? "" : "Nothing has changed; --yes does it.\n");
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

void add_views(CLI::App& app, Chosen& chosen) {
  auto a = std::make_shared<ServiceArguments>();
  CLI::App& status =
      add_service_command(app, chosen, a, "status",
                          "how the groups and PostgreSQL clusters of a daemon stand", &run_status);
  status.add_option("GROUP", a->service.group, "this one only");
  status.add_flag("-w,--watch", a->watch,
                  "again every two seconds, until Ctrl-C; also while the daemon is away");
  status.footer(
      "\nExit codes: 0 all is well, 1 something needs attention, 4 nobody could say.\n\n"
      "Examples:\n  godwit status\n  godwit status --watch backups\n"
      "  GODWIT_TOKEN=... godwit status --api https://node:7070 --json");

  a = std::make_shared<ServiceArguments>();
  CLI::App& lag =
      add_service_command(app, chosen, a, "lag", "how far the targets are behind", &run_lag);
  lag.add_option("GROUP", a->service.group, "this one only");
  lag.add_option("--max", a->most, "exit with 1 where a target lags more, such as 5m");
  lag.footer("\nExamples:\n  godwit lag\n  godwit lag --max 5m backups || page-somebody");

  a = std::make_shared<ServiceArguments>();
  CLI::App& queue =
      add_service_command(app, chosen, a, "queue", "what waits for the targets", &run_queue);
  queue.add_option("GROUP", a->service.group, "this one only");
  queue.footer("\nExamples:\n  godwit queue\n  godwit queue --json backups");

  a = std::make_shared<ServiceArguments>();
  CLI::App& events =
      add_service_command(app, chosen, a, "events", "what happened to a group", &run_events);
  add_group_option(events, a, "of this one (default: with --follow all, else the only one)");
  events.add_flag("-f,--follow", a->follow,
                  "from now on, as it happens, until Ctrl-C; also while the daemon is away");
  events.add_flag("--no-writes", a->no_writes,
                  "all but write_replicated, which comes for each write and target");
  events.footer("\nExamples:\n  godwit events --no-writes\n  godwit events --follow --json");
}

void add_orders(CLI::App& app, Chosen& chosen) {
  const char* only = "which (default: the only one)";
  const char* listed = "which (default of list: all, else the only one)";
  auto a = std::make_shared<ServiceArguments>();
  CLI::App& targets = add_service_command(app, chosen, a, "targets",
                                          "pause, resume, add, remove a target", &run_targets);
  add_action(targets, a, {"list", "pause", "resume", "add", "remove"});
  targets.add_option("TARGET", a->target, "which; with add: a store of the daemon's config");
  add_group_option(targets, a, only);
  targets.add_option("--region", a->region, "with add (default: as the config says)");
  targets.add_option("--priority", a->priority,
                     "with add: of those that may become primary the lowest is first");
  targets.add_flag("--read-replica", a->is_read_replica, "with add: it never becomes primary");
  targets.add_flag("--yes", a->yes, "with remove: yes, really");
  targets.footer(
      "\nOne that is added is filled, and is as the config describes it. One that the config does "
      "not\nname is a target until the next start.\n\n"
      "Examples:\n  godwit targets\n  godwit targets pause nyc3 --group backups\n"
      "  godwit targets add fra1 --region eu --priority 2");

  a = std::make_shared<ServiceArguments>();
  CLI::App& letters = add_service_command(app, chosen, a, "dead-letters",
                                          "writes that a target will not get unless somebody acts",
                                          &run_dead_letters);
  add_action(letters, a, {"list", "redrive"});
  letters.add_option("TARGET", a->target, "whose (default of list: of all)");
  letters.add_option("KEY", a->key, "with redrive: this one (default: all but conflicts)");
  add_group_option(letters, a, listed);
  letters.footer(
      "\nExit codes: 1 where `list` finds some.\n\nExamples:\n  godwit dead-letters\n"
      "  godwit dead-letters list nyc3 --group backups\n"
      "  godwit dead-letters redrive nyc3");

  a = std::make_shared<ServiceArguments>();
  CLI::App& conflicts = add_service_command(app, chosen, a, "conflicts",
                                            "conflicts that wait for a person", &run_conflicts);
  add_action(conflicts, a, {"list", "resolve"});
  conflicts.add_option("TARGET", a->target, "where the other object is (default of list: all)");
  conflicts.add_option("KEY", a->key, "with resolve: of both");
  conflicts
      .add_option("--keep", a->keep,
                  "primary or target; the other one is kept under .godwit/rescue/")
      ->check(CLI::IsMember({"primary", "target"}));
  add_group_option(conflicts, a, listed);
  conflicts.footer(
      "\nExit codes: 1 where `list` finds some.\n\nExamples:\n  godwit conflicts\n"
      "  godwit conflicts resolve nyc3 reports/may.csv --keep target");
}

void add_moves(CLI::App& app, Chosen& chosen) {
  struct Move {
    const char* name;
    const char* help;
  };
  for (const Move& move :
       {Move{"failover", "make a target primary though the primary does not answer"},
        Move{"switchover", "make a target primary once it has everything"},
        Move{"failback", "switch back to the primary that the config names"}}) {
    const auto a = std::make_shared<ServiceArguments>();
    a->action = move.name;
    CLI::App& command = add_service_command(app, chosen, a, move.name, move.help, &run_move);
    const std::string name = move.name;
    if (name != "failback") {
      command.add_option("TARGET", a->target, "the new primary (default: the best)");
    }
    if (name == "failover") {
      command.add_flag("--force", a->force,
                       "though older writes may still land at the new primary");
      auto* const pause = command.add_flag(
          "--pause", a->pause, "from now on the primary moves only when somebody asks for it");
      auto* const resume =
          command.add_flag("--resume", a->resume, "from now on it moves by itself again");
      auto* const history =
          command.add_flag("--history", a->history,
                           "when the primary moved, and when it could not; also before the "
                           "daemon's last start");
      pause->excludes(resume)->excludes(history);
      resume->excludes(history);
    }
    add_group_option(command, a, "which (default: the only one)");
    command.add_option("--patience", a->patience, "that it waits for the new primary, such as 30s");
    command.add_flag("--yes", a->yes, "do it; without, only the plan is shown");
    command.add_flag("-n,--dry-run", a->dry_run, "only show the plan, whatever else is said");
    command.footer("\nShows what would happen first, also with --yes.\n\nExamples:\n  godwit " +
                   name + "\n  godwit " + name + " --group backups --yes");
  }
}

}  // namespace

void add_service_commands(CLI::App& app, Chosen& chosen) {
  add_views(app, chosen);
  add_orders(app, chosen);
  add_moves(app, chosen);
}

}  // namespace godwit::cli
