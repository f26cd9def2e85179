#include <algorithm>
#include <utility>

#include "daemon/common/process_metrics.h"
#include "daemon/common/serve.h"
#include "daemon/monitoring/attention.h"
#include "daemon/monitoring/metrics_text.h"
#include "daemon/service/api.h"
#include "daemon/service/dispatcher.h"
#include "daemon/service/forwarding.h"
#include "daemon/service/scopes.h"
#include "daemon/service/service.h"
#include "node/calls/combine_rules.h"

namespace godwit::daemon {
namespace {

Task<Reply> healthz(Call&) { co_return alive_reply(); }

/// Returns a group's word in /readyz, given those of its shards. Any open shard suffices, because
/// a load balancer would otherwise drop all nodes for one shard.
std::string readiness_word(Service& service, const std::set<std::string>& of_shards) {
  if (service.router().addresses().owners.is_cut_off()) return "cut_off";
  const bool is_starting = service.has_fixed_shards() && of_shards.contains("starting");
  if (!is_starting && !of_shards.contains("open")) return *of_shards.begin();
  if (!service.is_ready()) return "opening";
  if (is_starting) return "starting";
  return of_shards.size() == 1 ? "open" : "some_shards";
}

Task<Reply> readyz(Call& call) {
  Service& service = call.service;
  const auto shards =
      co_await Dispatcher(service).within(kHealthTimeout).each<shard_calls::readiness>();
  bool ready = service.is_ready();
  Json groups = Json::object();
  for (const auto& [name, group] : service.groups().all()) {
    std::set<std::string> words;
    for (const auto& shard : shards)
      words.insert(shard && shard->contains(name) ? shard->at(name) : "opening");
    const std::string word = readiness_word(service, words);
    ready = ready && (word == "open" || word == "some_shards" || group.failure);
    groups[name] = word;
  }
  Json body{{"ready", ready}, {"groups", std::move(groups)}};
  co_return Reply{.status = ready ? 200U : 503U, .body = std::move(body)};
}

Task<Reply> role(Call& call) {
  const auto access = granted_access(call.service, call.exchange.head());
  const auto& s3 = call.service.config().s3;
  const std::string new_buckets_in = s3 ? s3->gateway.new_buckets_in : "";
  co_return Reply{.body = {{"role", access == Access::operate ? "operate" : "read"},
                           {"s3", s3.has_value()},
                           {"new_buckets_in", new_buckets_in}}};
}

/// Adds the requests that a shard's gateway has served to `all`.
Task<void> add_s3_metrics(ServedShard& shard, gateway::RequestMetrics& all) {
  using namespace combining;
  using T = gateway::RequestMetrics;
  if (!shard.is_open() || shard.s3() == nullptr) co_return Result<void>();
  GODWIT_CO_TRY(const T part, co_await shard.s3()->metrics());
  by_rules(all, part, per_key(kSum)(&T::requests, &T::durations, &T::stages, &T::expired),
           per_key(fieldwise(kSum(&T::Traffic::received, &T::Traffic::sent)))(&T::traffic),
           per_key(fieldwise(kSum(&T::Events::waiting, &T::Events::dropped)))(&T::events));
  co_return Result<void>();
}

Json s3_traffic_json(const http::Endpoint& address, const gateway::RequestMetrics& counts) {
  std::uint64_t requests = 0;
  std::uint64_t server_errors = 0;
  for (const auto& [labels, count] : counts.requests) {
    const auto& [operation, bucket, status] = labels;
    requests += count;
    if (status >= 500) server_errors += count;
  }
  gateway::RequestMetrics::Traffic total;
  for (const auto& [bucket, traffic] : counts.traffic) {
    total.received += traffic.received;
    total.sent += traffic.sent;
  }
  return {{"url", address.to_string()},
          {"requests", requests},
          {"server_errors", server_errors},
          {"received_bytes", total.received},
          {"sent_bytes", total.sent}};
}

Task<Reply> describe_node(Call& call) {
  Service& service = call.service;
  Json body{{"disks", Json::array()}};
  for (const NodeState node = service.node_state(); const DiskUse& disk : node.disks) {
    body["disks"].push_back({{"group", disk.group},
                             {"store", disk.store},
                             {"free_bytes", disk.space.free},
                             {"total_bytes", disk.space.total}});
  }
  if (const auto& s3 = service.config().s3; s3 && service.is_ready()) {
    gateway::RequestMetrics counts;
    for (const auto shards = service.shards(); const auto& shard : shards)
      GODWIT_CO_CHECK(co_await add_s3_metrics(*shard, counts));
    const auto routed = service.router().ports().s3;
    body["s3"] = s3_traffic_json(
        routed ? client_address(*s3, *routed) : service.shard(0)->s3()->address(), counts);
  }
  co_return Reply{.body = std::move(body)};
}

/// Returns the labels of a shard's series. Shards that move between nodes keep series of their own,
/// because a total would fall when one leaves, and Prometheus would take that for a restart.
std::string labels_of(const Service& service, const ServedShard& shard) {
  return service.has_fixed_shards() ? "" : fmt::format(",shard=\"{}\"", shard.shard().index);
}

/// Adds the series of this node's shards, so that a sum over all nodes counts each shard once.
Task<void> add_series(Service& service, const GroupView& view,
                      std::vector<GroupMetricsInput>& groups) {
  std::map<std::string, GroupMetricsInput> by_labels;
  for (const auto shards = service.shards(); const auto& shard : shards) {
    const Result<Observation>& seen = view.shards[shard->shard().index];
    if (!seen || !seen->status) continue;
    GODWIT_CO_TRY(ServedGroup* const served, shard->groups().find(seen->status->name));
    const auto counts = co_await served->host->metrics();
    if (!counts && !shard->is_open()) continue;
    if (!counts) co_return fail(counts.error());
    const std::string labels = labels_of(service, *shard);
    const auto [entry, is_new] = by_labels.try_emplace(
        labels, GroupMetricsInput{labels.empty() ? *view.status : *seen->status, *counts,
                                  view.last_drill, labels});
    if (!is_new) combine(entry->second.metrics, *counts);
  }
  for (auto& [labels, group] : by_labels) groups.push_back(std::move(group));
  co_return Result<void>();
}

Task<Reply> metrics(Call& call) {
  Service& service = call.service;
  service.record_scrape();
  GODWIT_CO_TRY(const Reply readiness, co_await readyz(call));
  ProcessMetricsInput process{.ready = readiness.status == 200,
                              .connections = service.connections(),
                              .node = service.node_state(),
                              .traces_exported = service.span_counts().exported,
                              .traces_dropped = service.span_counts().dropped};
  process.open_shards.resize(service.config().layout.shards);
  for (const auto shards = service.shards(); const auto& shard : shards) {
    process.open_shards[shard->shard().index] = shard->is_open();
    process.ready = process.ready && shard->groups().all_open();
    process.jobs_running = std::max(process.jobs_running, shard->jobs().running());
    NodeState state = co_await shard->state();
    process.node.unreadable_records += state.unreadable_records;
    process.node.other_secrets.merge(state.other_secrets);
    GODWIT_CO_CHECK(co_await add_s3_metrics(*shard, process.s3[labels_of(service, *shard)]));
  }
  if (service.config().layout.is_plain()) process.open_shards.clear();
  std::vector<GroupMetricsInput> groups;
  for (const auto& [name, group] : service.groups().all()) {
    GODWIT_CO_TRY(const GroupView view,
                  co_await observe_group(service, Dispatcher(service, {name})));
    std::ranges::copy(view.problems, std::back_inserter(process.problems));
    process.incidents[name] = view.incidents;
    GODWIT_CO_CHECK(co_await add_series(service, view, groups));
  }
  std::string text = metrics_text(groups, process, service.config().api.metrics_alias);
  co_return co_await send_text(call, kMetricsMediaType, std::move(text));
}

Task<Reply> send_openapi(Call& call) { return send_text(call, "application/json", openapi()); }

/// Passes a group's new events to `subscription`, whichever nodes own its shards.
asio::awaitable<void> poll_events(Service& service, Context context, std::string group,
                                  Subscription& subscription) {
  const auto start = static_cast<std::uint64_t>(context.world().wall_now().time_since_epoch() /
                                                std::chrono::microseconds(1));
  std::vector<std::uint64_t> last(service.config().layout.shards,
                                  start);  // numbers follow the time
  node::EventMerger merger;
  while (co_await context.sleep(std::chrono::milliseconds(500))) {
    const Dispatcher shards = Dispatcher(service, {group}, context.cancel()).within(kStatusTimeout);
    const auto ask = [&](std::uint32_t index) {
      return shards.ask<node::calls::new_events>(index, last[index]);
    };
    const auto parts =
        co_await node::ask_each<std::vector<Event>>(context.world(), shards.count(), ask);
    std::vector<std::vector<Event>> by_shard(parts.size());
    for (std::size_t index = 0; index < parts.size(); ++index) {
      if (!parts[index] || parts[index]->empty()) continue;  // the status reports a silent shard
      by_shard[index] = *parts[index];
      last[index] = by_shard[index].back().number;
    }
    for (const Event& event : merger.merge(by_shard)) subscription.push(group, event);
  }
}

/// Serves live events as server-sent events.
Task<Reply> follow_events(Call& call) {
  const std::string group = call.argument("group");
  if (!group.empty()) GODWIT_CO_CHECK(call.service.groups().find(group));
  const bool writes = call.argument("writes") != "false";
  const EventFilter filter{.group = group, .writes = writes ? Writes::all : Writes::none};
  Service& service = call.service;
  if (service.has_fixed_shards()) co_return co_await stream_events(service, call, filter);
  Subscription subscription(filter);
  CancelSource ended;
  const Context context = Context(service.world()).with_cancel(ended.token());
  TaskGroup polls(service.world().executor());
  for (const auto& [name, served] : service.groups().all()) {
    if (group.empty() || group == name)
      polls.spawn(poll_events(service, context, name, subscription));
  }
  Result<Reply> reply = co_await stream_subscription(service.world(), call, subscription);
  ended.cancel();
  co_await polls.join();
  co_return reply;
}

Task<Reply> reload(Call& call) {
  if (const std::string at = call.argument("at");
      !call.service.has_fixed_shards() && !at.empty() && at != "all")
    co_return fail(Code::invalid_argument,
                   "'at' names a store with several nodes: use 'all', or one node's own API");
  co_return co_await reload_reply(call.service, call);
}

/// Only an open shard has links to the node that `at` names.
Task<Reply> where_reloaded(Call& call, const Route& route) {
  const std::string at = call.argument("at");
  const bool needs_owner = !at.empty() && at != "all" && call.service.shards().empty();
  return needs_owner ? in_first_shard(call, route) : in_this_process(call, route);
}

/// Adds the reload of the node `name` to `all`, with each key as "NAME: KEY".
void add_reload_of(const std::string& name, Result<ReloadReport> report, ReloadReport& all) {
  if (!report) return all.refused.push_back({name, report.error().message()});
  const std::string prefix = name + ": ";
  for (const std::string& key : report->applied) all.applied.push_back(prefix + key);
  for (const std::string& note : report->notes) all.notes.push_back(prefix + note);
  for (ReloadReport::Refused& refused : report->refused) {
    refused.key.insert(0, prefix);
    all.refused.push_back(std::move(refused));
  }
}

/// Reloads this node, and then the other nodes that its config lists both before and afterwards.
Task<Reply> reload_all(Call& call, Handler /*handler*/) {
  const ReloadMode mode = reload_mode_of(call);
  const std::vector<OtherNode> before = other_nodes(call);
  GODWIT_CO_TRY(ReloadReport all, co_await call.service.reload(mode));
  const Dispatcher nodes(call);
  for (const std::vector<OtherNode> after = other_nodes(call); const OtherNode& other : after) {
    if (std::ranges::count(before, other) == 0) continue;
    add_reload_of(other.name, co_await nodes.ask_node<node_calls::reload>(other, mode), all);
  }
  co_return reload_reply(all, mode);
}

}  // namespace

std::vector<Route> system_routes() {
  const Argument group{.name = "group", .help = "only events of this group"};
  const Argument writes{.name = "writes",
                        .type = Type::boolean,
                        .help = "false: omit write_replicated events (one per write)"};
  const Argument dry_run{.name = "dry_run",
                         .type = Type::boolean,
                         .help = "true: report the changes without applying them"};
  return {{.method = "GET",
           .path = "/healthz",
           .access = Access::open,
           .handler = healthz,
           .summary = "Liveness check: responds while the process is running",
           .response = "Alive"},
          {.method = "GET",
           .path = "/readyz",
           .access = Access::open,
           .handler = readyz,
           .summary = "Returns 200 if this node can serve each group, otherwise 503",
           .response = "Readiness",
           .error_status_with_body = 503},
          {.method = "GET",
           .path = "/api/v1/role",
           .handler = role,
           .summary = "Returns the role of the caller's token: read or operate",
           .response = "Role"},
          {.method = "GET",
           .path = "/api/v1/node",
           .handler = describe_node,
           .summary = "Returns this node's disk space, and the URL and traffic of its S3 endpoint",
           .response = "Node"},
          {.method = "GET",
           .path = "/metrics",
           .access = Access::metrics,
           .handler = metrics,
           .summary = "Returns all metrics in the Prometheus text format",
           .response = "text/plain"},
          {.method = "GET",
           .path = "/api/v1/openapi.json",
           .access = Access::open,
           .handler = send_openapi,
           .summary = "Returns this OpenAPI document",
           .response = "object"},
          {.method = "GET",
           .path = "/api/v1/events",
           .handler = follow_events,
           .summary = "Streams events as server-sent events",
           .response = "text/event-stream",
           .query = {group, writes}},
          {.method = "POST",
           .path = "/api/v1/reload",
           .access = Access::operate,
           .handler = reload,
           .scope = where_reloaded,
           .placement = at_this_node,
           .at_all = reload_all,
           .summary = "Reloads the config and reports which changes were applied or refused",
           .response = "Reloaded",
           .query = {dry_run}}};
}

}  // namespace godwit::daemon
