#include <algorithm>
#include <utility>

#include "daemon/api.h"
#include "daemon/attention.h"
#include "daemon/service.h"
#include "daemon/shapes.h"
#include "godwit/replication_manager.h"

namespace godwit::daemon {
namespace {

/// Runs the blocking call `ask` on the group named in the path and returns its result as JSON.
template <class F>
Task<Reply> json_reply(Call& call, F ask) {
  GODWIT_CO_TRY(ServedGroup * group, call.service.groups().find(call.path["group"]));
  auto work = [store = group->store.get(), ask] { return ask(*store); };
  auto result = co_await call.service.calls().quick(std::move(work));
  if (!result) co_return std::unexpected(std::move(result).error());
  Reply reply;
  reply.body = shape_of(*result).json();
  co_return reply;
}

Task<Json> json_of(Call& call, const ServedGroup& group) {
  auto ask = [&group, config = group.config]() -> Result<Json> {
    GODWIT_TRY(const GroupStatus status, group.store->status());
    return shape_of(status, *config, group.last_scan_error(), group.drills->last()).json();
  };
  co_return co_await call.service.calls().quick(std::move(ask));
}

Task<Reply> list_groups(Call& call) {
  Reply reply;
  reply.body["groups"] = Json::array();
  for (const auto& [name, group] : call.service.groups().all()) {
    Json json = shape_of_closed(name, group.failure).json();
    if (group.store) {
      GODWIT_CO_TRY(json, co_await json_of(call, group));
    }
    reply.body["groups"].push_back(std::move(json));
  }
  co_return reply;
}

Task<Reply> group_status(Call& call) {
  GODWIT_CO_TRY(ServedGroup * group, call.service.groups().find(call.path["group"]));
  Reply reply;
  GODWIT_CO_TRY(reply.body, co_await json_of(call, *group));
  co_return reply;
}

Task<Reply> group_history(Call& call) {
  GODWIT_CO_TRY(ServedGroup * group, call.service.groups().find(call.path["group"]));
  World& world = call.service.world();
  Reply reply;
  reply.body =
      group->history.tell(count_argument(call, "after", 0), world.wall_now(), world.mono_now());
  co_return reply;
}

Task<Reply> group_metrics(Call& call) {
  co_return co_await json_reply(call, [](ReplicatedStore& store) { return store.metrics(); });
}

Task<Reply> group_replication(Call& call) {
  co_return co_await json_reply(
      call, [](ReplicatedStore& store) { return ReplicationManager(store).status(); });
}

Task<Reply> group_kpis(Call& call) {
  co_return co_await json_reply(
      call, [](ReplicatedStore& store) { return ReplicationManager(store).kpis(); });
}

Task<Reply> group_events(Call& call) {
  GODWIT_CO_TRY(ServedGroup * group, call.service.groups().find(call.path["group"]));
  std::vector<Json> all = group->record->all();
  if (call.argument("writes") != "false") {
    auto work = [store = group->store.get()] { return store->events(); };
    const auto events = co_await call.service.calls().quick(std::move(work));
    if (!events) co_return std::unexpected(events.error());
    for (const Event& event : *events) {
      if (event.type == EventType::write_replicated) all.push_back(shape_of(event).json());
    }
    std::ranges::sort(all, {},
                      [](const Json& event) { return event["number"].get<std::uint64_t>(); });
  }
  const std::uint64_t after = count_argument(call, "after", 0);
  Reply reply;
  reply.body["events"] = Json::array();
  for (const Json& event : all) {
    if (event["number"] > after) reply.body["events"].push_back(event);
  }
  co_return reply;
}

/// Parses the options of a failover, switchover or failback. An empty `to` picks the best target.
Result<MoveOptions> move_options(const Call& call, MoveKind kind) {
  MoveOptions options{
      .kind = kind, .to = field(call, "to"), .dry_run = true, .request_id = call.id};
  const auto dry_run = call.body.find("dry_run");
  if (dry_run != call.body.end()) options.dry_run = dry_run->get<bool>();
  GODWIT_TRY(const auto patience, duration_argument("patience", field(call, "patience")));
  if (patience) options.patience = *patience;
  return options;
}

Task<Reply> move(Call& call, MoveOptions options) {
  GODWIT_CO_TRY(ServedGroup * group, call.service.groups().find(call.path["group"]));
  if (!options.dry_run) {
    const std::array fields{LogField{"to", options.to}, LogField{"request_id", call.id}};
    call.service.log().line(LogLevel::warning, "primary change requested", group->config->name,
                            fields);
  }
  auto work = [store = group->store.get(), options] { return store->move_primary(options); };
  const auto report = co_await call.service.calls().slow(std::move(work));
  if (!report) co_return std::unexpected(report.error());
  Reply reply;
  reply.body = shape_of(*report, options).json();
  co_return reply;
}

Task<Reply> failover(Call& call) {
  GODWIT_CO_TRY(MoveOptions options, move_options(call, MoveKind::failover));
  co_return co_await move(call, std::move(options));
}

Task<Reply> switchover(Call& call) {
  GODWIT_CO_TRY(MoveOptions options, move_options(call, MoveKind::switchover));
  co_return co_await move(call, std::move(options));
}

/// Pauses or resumes automatic failover. See `ReplicatedStore::pause_failover`.
Task<Reply> set_failover(Call& call, Result<void> (ReplicatedStore::*set)()) {
  GODWIT_CO_TRY(ServedGroup * group, call.service.groups().find(call.path["group"]));
  auto work = [store = group->store.get(), set] { return (store->*set)(); };
  GODWIT_CO_CHECK(co_await call.service.calls().slow(std::move(work)));
  Reply reply{.status = 204};
  co_return reply;
}

Task<Reply> pause_failover(Call& call) {
  co_return co_await set_failover(call, &ReplicatedStore::pause_failover);
}

Task<Reply> resume_failover(Call& call) {
  co_return co_await set_failover(call, &ReplicatedStore::resume_failover);
}

/// Health check for load balancers, which read only the status code.
Task<Reply> store_role(Call& call) {
  GODWIT_CO_TRY(ServedGroup * group, call.service.groups().find(call.path["group"]));
  auto ask = [store = group->store.get()] { return store->status(); };
  const auto status = co_await call.service.calls().quick(std::move(ask));
  if (!status) co_return std::unexpected(status.error());
  const std::string role = role_of(*status, call.path["target"]);
  if (role.empty()) {
    co_return fail(Code::not_found, "the group has no store '" + call.path["target"] + "'");
  }
  Reply reply{.status = role == "primary" ? 200U : 503U};
  reply.body = {{"role", role}};
  co_return reply;
}

/// Switches over to the configured primary.
Task<Reply> failback(Call& call) {
  GODWIT_CO_TRY(ServedGroup * group, call.service.groups().find(call.path["group"]));
  GODWIT_CO_TRY(MoveOptions options, move_options(call, MoveKind::switchover));
  options.to = group->config->primary.name;
  co_return co_await move(call, std::move(options));
}

Task<Reply> replicate(Call& call) {
  GODWIT_CO_TRY(ServedGroup * group, call.service.groups().find(call.path["group"]));
  GODWIT_CO_TRY(const Priority rank, word_field(call, "priority", Priority::normal));
  auto work = [store = group->store.get(), key = field(call, "key"), rank]() -> Result<JobStatus> {
    GODWIT_TRY(const ReplicationJob job, ReplicationManager(*store).replicate(key, rank));
    return job.status();
  };
  const auto status = co_await call.service.calls().slow(std::move(work));
  if (!status) co_return std::unexpected(status.error());
  Reply reply{.status = 202};
  reply.body = shape_of(*status).json();
  co_return reply;
}

std::vector<Argument> move_fields(const char* to) {
  std::vector<Argument> fields;
  if (to != nullptr) fields.push_back({.name = "to", .help = to});
  fields.push_back({.name = "dry_run",
                    .type = Type::boolean,
                    .help = "true (default): report the plan without changing anything"});
  fields.push_back({.name = "patience", .help = "timeout for the new primary, such as 30s"});
  return fields;
}

Route move_route(std::string path, Work work, std::string summary, const char* to) {
  return {.method = "POST",
          .path = std::move(path),
          .access = Access::operate,
          .work = work,
          .summary = std::move(summary),
          .answer = "Moved",
          .input = Input::json,
          .fields = move_fields(to)};
}

/// Routes that report or change the primary.
std::vector<Route> primary_routes(const std::string& base) {
  const char* to = "the target to promote (default: the best candidate)";
  return {
      move_route(base + "/failover", failover,
                 "Promotes a target even if the primary is unreachable", to),
      move_route(base + "/switchover", switchover, "Promotes a target after it has caught up", to),
      move_route(base + "/failback", failback, "Switches back to the configured primary", nullptr),
      {.method = "POST",
       .path = base + "/failover/pause",
       .access = Access::operate,
       .work = pause_failover,
       .summary = "Pauses automatic failover"},
      {.method = "POST",
       .path = base + "/failover/resume",
       .access = Access::operate,
       .work = resume_failover,
       .summary = "Resumes automatic failover, if enabled in the config"},
      {.method = "GET",
       .path = "/primary/{group}/{target}",
       .access = Access::open,
       .work = store_role,
       .summary = "Returns 200 if the store accepts writes, otherwise 503; for load balancers",
       .answer = "StoreRole",
       .error_status_with_body = 503}};
}

}  // namespace

std::vector<Route> group_routes() {
  const std::string base = "/api/v1/groups/{group}";
  const Argument key{.name = "key", .required = true, .help = "key of the object on the primary"};
  const Argument priority{.name = "priority", .help = "urgent or normal"};
  const Argument after{
      .name = "after", .type = Type::count, .help = "return only entries with a higher number"};
  const Argument writes{.name = "writes",
                        .type = Type::boolean,
                        .help = "false: omit write_replicated events (one per write)"};
  std::vector<Route> routes = {
      {.method = "GET",
       .path = "/api/v1/groups",
       .work = list_groups,
       .summary = "Lists all groups with their status",
       .answer = "Groups"},
      {.method = "GET",
       .path = base,
       .work = group_status,
       .summary = "Returns the status of a group",
       .answer = "Group"},
      {.method = "GET",
       .path = base + "/metrics",
       .work = group_metrics,
       .summary = "Returns the counters of a group since it was opened",
       .answer = "Metrics"},
      {.method = "GET",
       .path = base + "/replication",
       .work = group_replication,
       .summary = "Returns the queue, workers and lag of all targets combined",
       .answer = "Replication"},
      {.method = "GET",
       .path = base + "/kpis",
       .work = group_kpis,
       .summary = "Returns lag, success rate, queue length and throughput, with their limits",
       .answer = "Kpis"},
      {.method = "GET",
       .path = base + "/history",
       .work = group_history,
       .summary = "Returns lag, queue and throughput per target for the last hour (5 s samples)",
       .answer = "History",
       .query = {after}},
      {.method = "GET",
       .path = base + "/events",
       .work = group_events,
       .summary = "Lists recent events",
       .answer = "Events",
       .query = {after, writes}},
      {.method = "POST",
       .path = base + "/replicate",
       .access = Access::operate,
       .work = replicate,
       .summary = "Replicates an object from the primary to all targets, including external writes",
       .answer = "Requested",
       .input = Input::json,
       .fields = {key, priority}}};
  std::ranges::move(primary_routes(base), std::back_inserter(routes));
  return routes;
}

}  // namespace godwit::daemon
