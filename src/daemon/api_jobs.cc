#include <algorithm>
#include <charconv>
#include <utility>

#include "base/suggest.h"
#include "daemon/api.h"
#include "daemon/service.h"
#include "daemon/shapes.h"

namespace godwit::daemon {
namespace {

Result<JobRequest> order_of(const Call& call) {
  JobRequest order{.target = field(call, "target"), .prefix = field(call, "prefix")};
  GODWIT_TRY(order.kind, word_field(call, "kind", JobKind::verify));
  GODWIT_TRY(order.level, word_field(call, "level", VerifyLevel::checksum));
  GODWIT_TRY(order.extra, word_field(call, "extra", Extra::keep));
  if (call.body.contains("max_delete")) {
    order.max_delete = call.body["max_delete"].get<std::uint64_t>();
  }
  GODWIT_TRY(const auto timeout, duration_argument("timeout", field(call, "timeout")));
  const bool is_drill = order.kind == JobKind::drill;
  order.timeout = timeout.value_or(is_drill ? DrillOptions().patience : order.timeout);
  const bool compares = order.kind == JobKind::verify || order.kind == JobKind::repair;
  if (compares && order.target.empty()) {
    return fail(Code::invalid_argument, "'target' is missing");
  }
  if (!compares && !order.prefix.empty()) {
    return fail(Code::invalid_argument, "'prefix' applies only to verify and repair");
  }
  if (is_drill && !order.target.empty()) {
    return fail(Code::invalid_argument,
                "'target' does not apply to a drill, which tests all stores");
  }
  return order;
}

/// Rejects an unknown target immediately, instead of starting a job that will fail.
Task<void> check_target(Call& call, const ServedGroup& group, const std::string& target) {
  if (target.empty()) co_return Result<void>();
  auto ask = [store = group.store.get(), target]() -> Result<void> {
    GODWIT_TRY(const GroupStatus status, store->status());
    std::vector<std::string> names;
    for (const TargetStatus& each : status.targets) names.push_back(each.name);
    if (std::ranges::find(names, target) != names.end()) return {};
    return fail(Error(Code::not_found, "there is no target '" + target + "'")
                    .with_hint(target == status.primary ? "that store is the primary"
                                                        : suggest(target, names)));
  };
  GODWIT_CO_CHECK(co_await call.service.calls().quick(std::move(ask)));
  co_return Result<void>();
}

Task<Reply> start_job(Call& call) {
  GODWIT_CO_TRY(ServedGroup * group, call.service.groups().find(call.path["group"]));
  GODWIT_CO_TRY(JobRequest order, order_of(call));
  GODWIT_CO_CHECK(co_await check_target(call, *group, order.target));
  order.group = group->config->name;
  GODWIT_CO_TRY(const std::uint64_t number, call.service.jobs().start(*group, order));
  Reply reply{.status = 202};
  GODWIT_CO_TRY(reply.body, call.service.jobs().find(number));
  reply.headers.set("Location", "/api/v1/jobs/" + std::to_string(number));
  co_return reply;
}

Task<Reply> list_jobs(Call& call) {
  Reply reply;
  reply.body["jobs"] = call.service.jobs().list();
  co_return reply;
}

Result<std::uint64_t> number_of(const Call& call) {
  const std::string text = call.path.at("job");
  std::uint64_t number = 0;
  const auto read = std::from_chars(text.data(), text.data() + text.size(), number);
  if (read.ec == std::errc() && read.ptr == text.data() + text.size()) return number;
  return fail(Error(Code::not_found, "there is no job '" + text + "'")
                  .with_hint("use a job number, as listed by godwit jobs"));
}

Task<Reply> get_job(Call& call) {
  GODWIT_CO_TRY(const std::uint64_t number, number_of(call));
  Reply reply;
  GODWIT_CO_TRY(reply.body, call.service.jobs().find(number));
  co_return reply;
}

Task<Reply> cancel_job(Call& call) {
  GODWIT_CO_TRY(const std::uint64_t number, number_of(call));
  GODWIT_CO_CHECK(call.service.jobs().cancel(number));
  Reply reply{.status = 202};
  GODWIT_CO_TRY(reply.body, call.service.jobs().find(number));
  co_return reply;
}

}  // namespace

std::vector<Route> job_routes() {
  return {
      {.method = "POST",
       .path = "/api/v1/groups/{group}/jobs",
       .access = Access::operate,
       .work = start_job,
       .summary = "Starts a sync, verify, repair or drill; the Location header has the job's URL",
       .answer = "Job",
       .input = Input::json,
       .fields = {{.name = "kind", .required = true, .help = "sync, verify, repair or drill"},
                  {.name = "target",
                   .help = "target name; optional for a sync (default: all targets)"},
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
       .work = list_jobs,
       .summary = "Lists jobs, newest first",
       .answer = "Jobs"},
      {.method = "GET",
       .path = "/api/v1/jobs/{job}",
       .work = get_job,
       .summary = "Returns a job with its first 1000 findings",
       .answer = "Job"},
      {.method = "DELETE",
       .path = "/api/v1/jobs/{job}",
       .access = Access::operate,
       .work = cancel_job,
       .summary = "Cancels a job; store operations in flight are completed",
       .answer = "Job"}};
}

}  // namespace godwit::daemon
