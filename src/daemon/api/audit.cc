// The route that searches the audit logs of all nodes.
#include "daemon/common/request.h"
#include "daemon/service/api.h"
#include "daemon/service/dispatcher.h"
#include "daemon/service/service.h"
#include "daemon/service/shapes.h"

namespace godwit::daemon {
namespace {

constexpr Duration kAuditTimeout = std::chrono::seconds(10);

Result<AuditQuery> audit_query_of(const Call& call) {
  using std::chrono::microseconds, std::chrono::milliseconds;
  AuditQuery query{.key = call.argument("key"),
                   .prefix = call.argument("prefix"),
                   .access_key = call.argument("access_key")};
  if (!query.key.empty() && !query.prefix.empty())
    return fail(Code::invalid_argument, "specify either 'key' or 'prefix'");
  query.limit = static_cast<std::uint32_t>(std::clamp<std::uint64_t>(
      count_argument(call, "limit", query.limit), 1, AuditQuery::kMaxLimit));
  if (call.query.contains("kind")) {
    GODWIT_TRY(query.kind, parse_enum<AuditKind>("kind", call.argument("kind")));
  }
  const WallTime now = call.service.world().wall_now();
  if (call.query.contains("since")) {
    GODWIT_TRY(const WallTime since, parse_past_time(call.argument("since"), now));
    query.since = std::chrono::floor<milliseconds>(since);
  }
  if (call.query.contains("until")) {
    GODWIT_TRY(query.before, parse_past_time(call.argument("until"), now));
  }
  const WallTime latest = query.before.value_or(WallTime::max());
  const auto latest_us = static_cast<std::uint64_t>(latest.time_since_epoch() / microseconds(1));
  if (const std::uint64_t before = count_argument(call, "before", latest_us); before < latest_us)
    query.before = WallTime(microseconds(before));
  return query;
}

/// Also answers for a group that is not open, whose records matter most then.
Task<Reply> search_audit_logs(Call& call) {
  if (!call.service.groups().all().contains(call.path.at("group")))
    co_return fail(call.service.groups().find(call.path.at("group")).error());
  GODWIT_CO_TRY(const AuditQuery query, audit_query_of(call));
  const std::vector<OtherNode> others = other_nodes(call);
  const Dispatcher nodes = Dispatcher(call).within(kAuditTimeout);
  NodeCall here{call.service, origin_of(call)};
  const auto ask = [&](std::uint32_t i) {
    return i == 0 ? node_calls::audit(here, query)
                  : nodes.ask_node<node_calls::audit>(others[i - 1], query);
  };
  const auto count = static_cast<std::uint32_t>(others.size()) + 1;
  auto parts = co_await node::ask_each<AuditPage>(call.service.world(), count, ask);
  AuditPage page;
  for (std::uint32_t i = 0; i < count; ++i) {
    const std::string& name = i == 0 ? call.service.config().node.name : others[i - 1].name;
    if (!parts[i]) page.nodes.push_back({.node = name, .error = parts[i].error().to_string()});
    if (parts[i]) page.merge(*std::move(parts[i]), query.limit);
  }
  co_return Reply{.body = shape_of(page).json()};
}

}  // namespace

std::vector<Route> audit_routes() {
  return {
      {.method = "GET",
       .path = "/api/v1/groups/{group}/audit",
       .handler = search_audit_logs,
       .summary = "Lists the changes that all nodes have recorded, newest first",
       .response = "Audit",
       .query = {
           {.name = "key", .help = "only changes of this key, or of a prefix of it"},
           {.name = "prefix", .help = "instead of `key`: of the keys with this prefix"},
           {.name = "access_key", .help = "only by this access key, role or person"},
           {.name = "kind", .help = "write, deletion, admin or refused (default: all but refused)"},
           {.name = "since", .help = "ISO 8601, or an age such as 2h"},
           {.name = "until", .help = "like `since`"},
           {.name = "before", .type = Type::count, .help = "`next` from the previous response"},
           {.name = "limit", .type = Type::count, .help = "1 to 1000 (default: 100)"}}}};
}

}  // namespace godwit::daemon
