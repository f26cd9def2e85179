#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/integer.h"
#include "base/suggest.h"
#include "daemon/service/api.h"
#include "daemon/service/dispatcher.h"
#include "daemon/service/forwarding.h"
#include "daemon/service/service.h"
#include "daemon/service/shapes.h"

namespace godwit::daemon {
namespace {

Result<JobRequest> job_request_of(const Call& call) {
  JobRequest request{.target = field(call, "target"), .prefix = field(call, "prefix")};
  GODWIT_TRY(request.kind, enum_field(call, "kind", JobKind::verify));
  GODWIT_TRY(request.level, enum_field(call, "level", VerifyLevel::checksum));
  GODWIT_TRY(request.extra, enum_field(call, "extra", Extra::keep));
  if (call.body.contains("max_delete")) {
    request.max_delete = call.body["max_delete"].get<std::uint64_t>();
  }
  GODWIT_TRY(const auto timeout, duration_argument("timeout", field(call, "timeout")));
  const bool is_drill = request.kind == JobKind::drill;
  request.timeout = timeout.value_or(is_drill ? DrillOptions().timeout : request.timeout);
  const bool compares = request.kind == JobKind::verify || request.kind == JobKind::repair;
  if (compares && request.target.empty()) {
    return fail(Code::invalid_argument, "'target' is missing");
  }
  if (!compares && !request.prefix.empty()) {
    return fail(Code::invalid_argument, "'prefix' applies only to verify and repair");
  }
  if (is_drill && !request.target.empty()) {
    return fail(Code::invalid_argument,
                "'target' does not apply to a drill, which tests all stores");
  }
  return request;
}

/// Rejects an unknown target immediately, instead of starting a job that will fail.
Task<void> check_target(const Dispatcher& shards, const ServedGroup& group,
                        const JobRequest& request) {
  const std::string& target = request.target;
  const bool is_per_node = request.kind == JobKind::sync && !group.config->remote_stores().empty();
  if (target.empty() && is_per_node) {
    co_return fail(
        Error(Code::invalid_argument, "'target' is missing")
            .with_hint("with several nodes, start one sync per store, the primary first"));
  }
  if (target.empty()) co_return Result<void>();
  GODWIT_CO_TRY(const GroupStatus status, co_await shards.run<node::calls::node_status>());
  if (is_per_node && target == status.primary) co_return Result<void>();
  std::vector<std::string> names;
  for (const TargetStatus& other : status.targets) names.push_back(other.name);
  if (std::ranges::find(names, target) != names.end()) co_return Result<void>();
  co_return fail(Error(Code::not_found, fmt::format("there is no target '{}'", target))
                     .with_hint(target == status.primary ? "that store is the primary"
                                                         : suggest(target, names)));
}

/// Corrects the advice of a repair that has exceeded one shard's share of `max_delete`.
void explain_shares(RepairReport& report, std::uint32_t shares) {
  if (shares == 1 || !report.error || report.error->code() != Code::limit_exceeded) return;
  report.error =
      Error(*report.error)
          .with_context("in one shard")
          .with_hint(fmt::format(
              "each of {} shards gets an equal share of the limit, so pass --max-delete {}", shares,
              report.found.extra * shares));
}

/// Returns a job. Each node numbers its own jobs, so a forwarded call also learns the job's node.
Result<Json> visible_job(const Call& call, Result<JobView> found) {
  GODWIT_TRY(JobView job, std::move(found));
  if (!call.via_group.empty() && job.request.group != call.via_group)
    return fail(Code::not_found, "there is no such job");
  // A shard forgets its jobs when it moves, and the other shards' results then prove nothing.
  const bool is_partial = job.shards != call.service.config().layout.shards;
  if (is_partial) {
    job.phase = JobPhase::failed;
    job.report = {};
    job.error = "a shard has moved to another node, or has refused the job: run the job again";
  }
  if (job.report.repair)
    explain_shares(
        *job.report.repair,
        node::ShardsOfPrefix::count(job.request.prefix, call.service.config().layout.shards));
  Json json = shape_of(job).json();
  if (is_partial) json["all_well"] = false;
  if (!call.via_group.empty())
    json["at"] = NodeRef{call.via_group, own_store(call.service, call.via_group)}.text();
  return Result<Json>(std::in_place, std::move(json));
}

/// Starts a job with the same number in all shards, each with its share of `max_delete`.
Task<Reply> start_job(Call& call) {
  GODWIT_CO_TRY(ServedGroup * group, find_group(call));
  GODWIT_CO_TRY(JobRequest request, job_request_of(call));
  request.group = group->config->name;
  const Dispatcher shards(call);
  GODWIT_CO_CHECK(co_await check_target(shards, *group, request));
  for (const auto numbers = co_await shards.each<shard_calls::last_job>();
       const auto& last : numbers) {
    if (!last) co_return fail(last.error());
    request.number = std::max(request.number, *last + 1);
  }
  if (request.max_delete)
    *request.max_delete /= node::ShardsOfPrefix::count(request.prefix, shards.count());
  Reply reply{.status = 202};
  GODWIT_CO_TRY(reply.body,
                visible_job(call, co_await shards.run<shard_calls::start_job>(request)));
  reply.headers.set("Location", fmt::format("/api/v1/jobs/{}", request.number));
  co_return reply;
}

Task<Reply> at_job_target(Call& call, Handler handler) {
  GODWIT_CO_TRY(Reply reply, co_await at_store(call, handler, field(call, "target")));
  if (reply.body.contains("at")) {
    reply.headers.set("Location", fmt::format("/api/v1/jobs/{}?at={}", reply.body.value("id", 0),
                                              reply.body.value("at", "")));
  }
  co_return reply;
}

/// Lists this node's jobs, and then those of the other nodes.
Task<Reply> list_jobs(Call& call) {
  std::vector<std::string> groups;
  std::vector<Dispatcher> dispatchers;
  for (const auto& [name, group] : call.service.groups().all()) {
    if (!call.via_group.empty() && name != call.via_group) continue;
    CallOrigin origin = origin_of(call);
    origin.group = groups.emplace_back(name);
    dispatchers.emplace_back(call.service, std::move(origin));
  }
  const auto ask = [&](std::uint32_t i) { return dispatchers[i].run<shard_calls::jobs>(); };
  auto lists = co_await node::ask_each<JobLists>(call.service.world(),
                                                 static_cast<std::uint32_t>(groups.size()), ask);
  std::map<std::string, std::vector<JobView>> by_at;  // "" for this node
  Reply reply{.body = {{"jobs", Json::array()}}};
  for (std::size_t i = 0; i < groups.size(); ++i) {
    GODWIT_CO_TRY(JobLists list, std::move(lists[i]));
    // The jobs of a node that only some shards have reached would appear to have failed.
    for (const std::string& store : std::set(list.unreachable.begin(), list.unreachable.end())) {
      list.by_node.erase(store);
      reply.body["unreachable"].push_back(store);
    }
    for (const auto& [store, jobs] : list.by_node)
      combine(by_at[store.empty() ? "" : NodeRef{groups[i], store}.text()], jobs);
  }
  for (const auto& [at, jobs] : by_at) {
    for (const JobView& job : jobs) {
      GODWIT_CO_TRY(Json json, visible_job(call, job));
      if (!at.empty()) json["at"] = at;
      reply.body["jobs"].push_back(std::move(json));
    }
  }
  co_return reply;
}

Result<std::uint64_t> number_of(const Call& call) {
  const std::string text = call.path.at("job");
  if (const auto number = parse_integer<std::uint64_t>(text)) return *number;
  return fail(Error(Code::not_found, fmt::format("there is no job '{}'", text))
                  .with_hint("use a job number, as listed by godwit jobs"));
}

/// Removes the errors with `code`, unless all results are such errors.
template <class T>
void drop_if_others_remain(std::vector<Result<T>>& results, Code code) {
  const auto has_code = [code](const Result<T>& each) {
    return !each && each.error().code() == code;
  };
  if (!std::ranges::all_of(results, has_code)) std::erase_if(results, has_code);
}

Task<Reply> get_job(Call& call) {
  GODWIT_CO_TRY(const std::uint64_t number, number_of(call));
  auto parts = co_await Dispatcher(call).each<shard_calls::job>(number);
  drop_if_others_remain(parts, Code::not_found);
  GODWIT_CO_TRY(Json body, visible_job(call, node::combined(std::move(parts))));
  co_return Reply{.body = std::move(body)};
}

/// Succeeds if any shard was still running the job.
Task<Reply> cancel_job(Call& call) {
  GODWIT_CO_TRY(const std::uint64_t number, number_of(call));
  GODWIT_CO_CHECK(co_await get_job(call));
  auto results = co_await Dispatcher(call).each<shard_calls::cancel_job>(number);
  drop_if_others_remain(results, Code::not_found);
  drop_if_others_remain(results, Code::precondition_failed);
  GODWIT_CO_CHECK(node::combined(std::move(results)));
  GODWIT_CO_TRY(Reply reply, co_await get_job(call));
  reply.status = 202;
  co_return reply;
}

}  // namespace

std::vector<Route> job_routes() {
  return {
      {.method = "POST",
       .path = "/api/v1/groups/{group}/jobs",
       .access = Access::operate,
       .handler = start_job,
       .placement = at_job_target,
       .summary = "Starts a sync, verify, repair or drill; the Location header has the job's URL",
       .response = "Job",
       .input = Input::json,
       .fields = {{.name = "kind", .required = true, .help = "sync, verify, repair or drill"},
                  {.name = "target",
                   .help = "target name; optional for a sync on a single node (default: all)"},
                  {.name = "prefix", .help = "verify or repair only the keys with this prefix"},
                  {.name = "level", .help = "listing, checksum or content"},
                  {.name = "extra", .help = "how a repair handles extra objects: keep or remove"},
                  {.name = "max_delete",
                   .type = Type::count,
                   .help = "with extra=remove: remove nothing if there are more extra objects "
                           "(default: half of the target's objects)"},
                  {.name = "timeout",
                   .help = "default: 1h; for a drill, the timeout for replicating the object "
                           "and again for its removal (default: 5m)"}}},
      {.method = "GET",
       .path = "/api/v1/jobs",
       .handler = list_jobs,
       .placement = at_this_node,
       .summary = "Lists the jobs of each node, newest first",
       .response = "Jobs"},
      {.method = "GET",
       .path = "/api/v1/jobs/{job}",
       .handler = get_job,
       .placement = at_this_node,
       .summary = "Returns a job with its first 1000 findings",
       .response = "Job"},
      {.method = "DELETE",
       .path = "/api/v1/jobs/{job}",
       .access = Access::operate,
       .handler = cancel_job,
       .placement = at_this_node,
       .summary = "Cancels a job; store operations in flight are completed",
       .response = "Job"}};
}

}  // namespace godwit::daemon
