#include <algorithm>

#include "daemon/api/versions.h"
#include "daemon/service/api.h"
#include "daemon/service/forwarding.h"
#include "daemon/service/scopes.h"
#include "daemon/service/service.h"
#include "daemon/service/shapes.h"
#include "daemon/service/shard_calls.h"
#include "node/session/admin.h"

namespace godwit::daemon {
namespace {

constexpr std::uint64_t kMaxItems = 1000;

std::uint64_t review_limit(const Call& call) {
  return std::clamp<std::uint64_t>(count_argument(call, "limit", 100), 1, kMaxItems);
}

Task<Reply> list_review(Call& call) {
  ReviewQuery query{.store = call.argument("store"),
                    .start_after = call.argument("start_after"),
                    .most = review_limit(call),
                    .prefix = call.argument("prefix")};
  if (const std::string kind = call.argument("kind"); !kind.empty()) {
    GODWIT_CO_TRY(query.kind, parse_review_kind(kind));
  }
  const ShardCalls shards = ShardCalls(call.service).below(query.prefix);
  GODWIT_CO_TRY(ReviewPage page,
                co_await shards.gather<shard_calls::review>(call.path["group"], query));
  page.items.resize(std::min(page.items.size(), query.most));
  co_return Reply{.body = shape_of(page).json()};
}

Task<void> run_resolve(node::Session& session, const Call& call, const std::string& id,
                       ReviewAction action) {
  const Context context = session.streaming_context({}, call.id);
  co_return co_await session.admin().archive().resolve(context, id, action, bucket_finder(call));
}

Task<Reply> resolve_item(Call& call) {
  GODWIT_CO_TRY(const ReviewAction action, parse_review_action(field(call, "action")));
  const std::string id = field(call, "id");
  GODWIT_CO_CHECK(co_await call_group(call, run_resolve, call, id, action));
  call.service.log().record(
      LogLevel::info, "an operator resolved a review item", call.path["group"],
      {{"id", id}, {"action", std::string(to_string(action))}, {"request_id", call.id}});
  co_return Reply{.status = 204};
}

/// Merges the pages of all nodes. An unreachable node's store is listed as skipped.
Task<Reply> merge_review(Call& call, Handler handler) {
  const std::vector<NodeRef> nodes = other_nodes(call);
  const std::string only = call.argument("store");
  if (nodes.empty() || !only.empty()) co_return co_await at_store(call, handler, only);
  GODWIT_CO_TRY(Reply merged, co_await handler(call));
  std::vector<Reply> replies = co_await forward_to_all(call, nodes);
  std::map<std::string, Json> by_id;
  for (const Json& item : merged.body["items"]) by_id.emplace(item.value("id", ""), item);
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    if (replies[i].status != 200) merged.body["skipped"].push_back(nodes[i].store);
    for (const Json& store : replies[i].body["skipped"]) merged.body["skipped"].push_back(store);
    for (const Json& item : replies[i].body["items"]) by_id.emplace(item.value("id", ""), item);
  }
  Json& items = merged.body["items"] = Json::array();
  for (auto& [id, item] : by_id) {
    if (items.size() < review_limit(call)) items.push_back(std::move(item));
  }
  co_return merged;
}

/// Resolves an item at the first node that has archived it, and drops the other nodes' copies.
Task<Reply> at_archives(Call& call, Handler handler) {
  Result<Reply> here = co_await handler(call);
  if (!here && here.error().code() != Code::not_found) co_return here;
  Reply reply = here ? *std::move(here) : error_reply(here.error(), call.id);
  const std::vector<NodeRef> nodes = other_nodes(call);
  for (const NodeRef& node : nodes) {
    const bool is_resolved = reply.status == 204;
    if (is_resolved) call.body["action"] = "drop";
    Reply there = co_await forward_to(call, node);
    if (!is_resolved && there.status != 404) reply = std::move(there);
  }
  co_return reply;
}

/// Resolves an item where it is listed. Its ID is "conflict/NAME", "set_aside/NAME" or
/// "KIND/STORE/KEY".
Task<Reply> at_item(Call& call, Handler handler) {
  const std::string id = field(call, "id");
  if (id.starts_with("conflict/") || id.starts_with("set_aside/"))
    return at_archives(call, handler);
  const std::string rest = id.substr(id.find('/') + 1);
  return at_store(call, handler, rest.substr(0, rest.find('/')));
}

}  // namespace

std::vector<Route> review_routes() {
  const std::string path = "/api/v1/groups/{group}/review";
  return {
      {.method = "GET",
       .path = path,
       .handler = list_review,
       .placement = merge_review,
       .summary = "Lists items that need manual review: conflicts, dead letters, held removals, "
                  "set-aside writes",
       .response = "ReviewPage",
       .query = {{.name = "kind",
                  .help = "conflict, dead_letter, removal, set_aside or no_copy (default: all)"},
                 {.name = "prefix", .help = "only keys with this prefix, such as BUCKET/"},
                 {.name = "store", .help = "only this store (default: all stores)"},
                 {.name = "start_after", .help = "the last id of the previous page"},
                 {.name = "limit", .type = Type::count, .help = "1 to 1000 (default: 100)"}}},
      {.method = "POST",
       .path = path + "/resolve",
       .access = Access::operate,
       .handler = resolve_item,
       .scope = wherever_found,
       .placement = at_item,
       .summary = "Resolves one review item",
       .input = Input::json,
       .fields = {{.name = "id", .required = true, .help = "the item's id in the review list"},
                  {.name = "action",
                   .required = true,
                   .help = "dead letter: retry. Conflict: restore rewrites the losing version, "
                           "drop deletes it. Removal: restore puts the object back, drop removes "
                           "it from all stores. Set-aside write: restore repeats it unless its key "
                           "has changed, overwrite repeats it in any case, drop discards it"}}}};
}

}  // namespace godwit::daemon
