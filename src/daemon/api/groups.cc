#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "daemon/common/shapes.h"
#include "daemon/monitoring/attention.h"
#include "daemon/resources/s3_endpoint.h"
#include "daemon/service/api.h"
#include "daemon/service/dispatcher.h"
#include "daemon/service/forwarding.h"
#include "daemon/service/scopes.h"
#include "daemon/service/service.h"
#include "daemon/service/shapes.h"
#include "godwit/replication_manager.h"
#include "node/session/admin.h"

namespace godwit::daemon {
namespace {

Json json_of(Service& service, const std::string& name, const GroupView& view) {
  if (!view.status) return shape_of_unopened(name, view.problems).json();
  const GroupConfig& config = *service.groups().all().at(name).config;
  Json json = shape_of(*view.status, config, view.problems, view.incidents, view.last_drill).json();
  if (service.config().layout.is_plain()) return json;
  for (std::uint32_t index = 0; const Result<Observation>& shard : view.shards) {
    const bool is_open = shard && shard->status;
    json["shards"].push_back({{"owner", service.router().addresses().owner_of(index++).node},
                              {"primary", is_open ? shard->status->primary : ""},
                              {"epoch", is_open ? shard->status->epoch : 0}});
  }
  if (view.is_complete) return json;
  for (Json& target : json["targets"]) target["note"] = "unknown while a shard is not served";
  return json;
}

/// Observes the groups concurrently, so that a node that hangs delays the response only once.
Task<Reply> list_groups(Call& call) {
  std::vector<Dispatcher> groups;
  for (CallOrigin origin = origin_of(call); const auto& entry : call.service.groups().all()) {
    origin.group = entry.first;
    groups.emplace_back(call.service, origin);
  }
  const auto observe = [&](std::uint32_t i) { return observe_group(call.service, groups[i]); };
  const auto count = static_cast<std::uint32_t>(groups.size());
  auto views = co_await node::ask_each<GroupView>(call.service.world(), count, observe);
  Reply reply;
  reply.body["groups"] = Json::array();
  for (std::uint32_t i = 0; i < count; ++i) {
    GODWIT_CO_TRY(const GroupView view, std::move(views[i]));
    reply.body["groups"].push_back(json_of(call.service, groups[i].group(), view));
  }
  co_return reply;
}

Task<Reply> group_status(Call& call) {
  GODWIT_CO_CHECK(find_group(call));
  GODWIT_CO_TRY(const GroupView view, co_await observe_group(call.service, Dispatcher(call)));
  if (!view.status) co_return fail(Code::unavailable, view.problems.at(0).message);
  co_return Reply{.body = json_of(call.service, call.path["group"], view)};
}

Task<Reply> group_history(Call& call) {
  GODWIT_CO_CHECK(find_group(call));
  World& world = call.service.world();
  const History& history = call.service.history(call.path["group"]);
  co_return Reply{.body = history.to_json(count_argument(call, "after", 0), world.wall_now(),
                                          world.mono_now())};
}

Task<Reply> group_metrics(Call& call) {
  GODWIT_CO_TRY(const auto counts, co_await Dispatcher(call).run<node::calls::metrics>());
  co_return Reply{.body = shape_of(counts).json()};
}

/// Returns the report that `derive` makes from the group's status and metrics.
template <class Derive>
Task<Reply> derived_reply(Call& call, Derive derive) {
  GODWIT_CO_TRY(const auto status, co_await Dispatcher(call).run<node::calls::node_status>());
  GODWIT_CO_TRY(const auto counts, co_await Dispatcher(call).run<node::calls::metrics>());
  co_return Reply{.body = shape_of(derive(status, counts)).json()};
}

Task<Reply> group_replication(Call& call) {
  auto reply = co_await derived_reply(call, make_replication_status);
  const bool is_closed = !reply && reply.error().code() == Code::precondition_failed;
  co_return is_closed ? Reply{.body = shape_of(ReplicationStatus()).json()} : std::move(reply);
}

Task<Reply> group_kpis(Call& call) {
  return derived_reply(call,
                       [](auto& status, auto& counts) { return make_kpis(status, counts, {}); });
}

Task<Reply> group_events(Call& call) {
  GODWIT_CO_TRY(ServedGroup * group, find_group(call));
  CallOrigin origin = origin_of(call);
  origin.spans_nodes = origin.spans_nodes && call.argument("at") == "all";
  const Dispatcher calls(call.service, origin);
  const node::EventQuery query{.after = count_argument(call, "after", 0),
                               .omits_writes = call.argument("writes") == "false"};
  if (origin.spans_nodes && call.query.contains("after"))
    co_return fail(Code::invalid_argument, "'after' needs one node: each node numbers its events");
  if (query.after > 0 && calls.count() > 1)
    co_return fail(Code::invalid_argument,
                   "'after' does not apply: each shard has its own numbers");
  const bool names_nodes = origin.spans_nodes && !group->config->remote_stores().empty();
  GODWIT_CO_TRY(const node::EventLogs logs, co_await calls.run<node::calls::events>(query));
  Reply reply{.body = {{"events", Json::array()}}};
  for (const auto& [store, event] : logs.timeline()) {
    Json& added = reply.body["events"].emplace_back(JsonValue(event).json);
    if (names_nodes) added["node"] = store.empty() ? own_store(call.service, origin.group) : store;
  }
  if (origin.spans_nodes) reply.body["unreachable"] = logs.unreachable;
  co_return reply;
}

/// Moves the primary to the store `to`, or to the best target if `to` is empty.
Task<Reply> move_primary_to(Call& call, MoveKind kind, std::string to) {
  MoveOptions options{.kind = kind,
                      .to = std::move(to),
                      .dry_run = call.body.value("dry_run", true),
                      .request_id = call.id};
  GODWIT_CO_TRY(const auto timeout, duration_argument("max_wait", field(call, "max_wait")));
  if (timeout) options.patience = *timeout;
  GODWIT_CO_TRY(ServedGroup * group, find_group(call));
  if (!options.dry_run) {
    call.service.log().record(LogLevel::warning, "primary change requested", group->config->name,
                              {{"to", options.to}, {"request_id", call.id}});
  }
  GODWIT_CO_TRY(const MoveReport report,
                co_await Dispatcher(call).run<node::move_primary>(options));
  co_return Reply{.body = shape_of(report, options).json()};
}

Task<Reply> failover(Call& call) {
  return move_primary_to(call, MoveKind::failover, field(call, "to"));
}

Task<Reply> switchover(Call& call) {
  return move_primary_to(call, MoveKind::switchover, field(call, "to"));
}

Task<Reply> pause_failover(Call& call) {
  GODWIT_CO_CHECK(co_await Dispatcher(call).run<node::pause_failover>());
  log_action(call);
  co_return Reply{.status = 204};
}

Task<Reply> resume_failover(Call& call) {
  GODWIT_CO_CHECK(co_await Dispatcher(call).run<node::resume_failover>());
  log_action(call);
  co_return Reply{.status = 204};
}

Task<Reply> resume_writes(Call& call) {
  GODWIT_CO_CHECK(co_await Dispatcher(call).run<node::resume_writes>());
  log_action(call);
  co_return Reply{.status = 204};
}

/// Health check for load balancers, which read only the status code. Succeeds if any shard does.
Task<Reply> store_role(Call& call) {
  const auto statuses =
      co_await Dispatcher(call).within(kHealthTimeout).each<node::calls::node_status>();
  const auto rank = [&call](const Result<GroupStatus>& each) {
    return std::pair(each.has_value(), each && role_of(*each, call.path["target"]) == "primary");
  };
  GODWIT_CO_TRY(const GroupStatus status, std::ranges::max(statuses, {}, rank));
  const std::string role = role_of(status, call.path["target"]);
  if (role.empty()) {
    co_return fail(Code::not_found,
                   fmt::format("the group has no store '{}'", call.path["target"]));
  }
  co_return Reply{.status = role == "primary" ? 200U : 503U, .body = {{"role", role}}};
}

/// Switches over to the configured primary.
Task<Reply> failback(Call& call) {
  GODWIT_CO_TRY(ServedGroup * group, find_group(call));
  co_return co_await move_primary_to(call, MoveKind::switchover, group->config->configured_primary);
}

Task<Reply> replicate(Call& call) {
  GODWIT_CO_TRY(ServedGroup * group, find_group(call));
  GODWIT_CO_TRY(const Priority priority, enum_field(call, "priority", Priority::normal));
  GODWIT_CO_TRY(const std::uint64_t job,
                co_await group->host->call(node::replicate, field(call, "key"), priority));
  const auto job_status = [job](node::Session& session) {
    return session.admin().upkeep().job_status(job);
  };
  GODWIT_CO_TRY(const JobStatus status, co_await group->host->call(job_status));
  co_return Reply{.status = 202, .body = shape_of(status).json()};
}

std::vector<Argument> move_fields(const char* to) {
  std::vector<Argument> fields;
  if (to != nullptr) fields.push_back({.name = "to", .help = to});
  fields.push_back({.name = "dry_run",
                    .type = Type::boolean,
                    .help = "true (default): report the plan without changing anything"});
  fields.push_back({.name = "max_wait", .help = "timeout for the new primary, such as 30s"});
  return fields;
}

Route move_route(std::string path, Handler handler, std::string summary, const char* to) {
  return {.method = "POST",
          .path = std::move(path),
          .access = Access::operate,
          .handler = handler,
          .summary = std::move(summary),
          .response = "Moved",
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
       .handler = pause_failover,
       .summary = "Pauses automatic failover"},
      {.method = "POST",
       .path = base + "/failover/resume",
       .access = Access::operate,
       .handler = resume_failover,
       .summary = "Resumes automatic failover, if enabled in the config"},
      {.method = "POST",
       .path = base + "/failover/resume-writes",
       .access = Access::operate,
       .handler = resume_writes,
       .summary = "Ends the pause of writes after a failover that may have lost some"},
      {.method = "GET",
       .path = "/primary/{group}/{target}",
       .access = Access::open,
       .handler = store_role,
       .summary = "Returns 200 if the store accepts writes, otherwise 503; for load balancers",
       .response = "StoreRole",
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
       .handler = list_groups,
       .summary = "Lists all groups with their status",
       .response = "Groups"},
      {.method = "GET",
       .path = base,
       .handler = group_status,
       .placement = at_this_node,
       .summary = "Returns the status of a group",
       .response = "Group"},
      {.method = "GET",
       .path = base + "/metrics",
       .handler = group_metrics,
       .placement = at_this_node,
       .summary = "Returns the counters of a group since it was opened",
       .response = "Metrics"},
      {.method = "GET",
       .path = base + "/replication",
       .handler = group_replication,
       .placement = at_this_node,
       .summary = "Returns the queue, workers and lag of all targets combined",
       .response = "Replication"},
      {.method = "GET",
       .path = base + "/kpis",
       .handler = group_kpis,
       .placement = at_this_node,
       .summary = "Returns lag, success rate, queue length and throughput, with their limits",
       .response = "Kpis"},
      {.method = "GET",
       .path = base + "/history",
       .handler = group_history,
       .placement = at_this_node,
       .summary = "Returns lag, queue and throughput per target for the last hour (5 s samples)",
       .response = "History",
       .query = {after}},
      {.method = "GET",
       .path = base + "/events",
       .handler = group_events,
       .placement = at_this_node,
       .at_all = at_this_node,
       .summary = "Lists recent events",
       .response = "Events",
       .query = {after, writes}},
      {.method = "POST",
       .path = base + "/replicate",
       .access = Access::operate,
       .handler = replicate,
       .scope = in_shard_of_key,
       .placement = at_primary,
       .summary = "Replicates an object from the primary to all targets, including external writes",
       .response = "Requested",
       .input = Input::json,
       .fields = {key, priority}}};
  std::ranges::move(primary_routes(base), std::back_inserter(routes));
  return routes;
}

}  // namespace godwit::daemon
