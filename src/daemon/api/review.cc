#include <algorithm>

#include "daemon/service/api.h"
#include "daemon/service/dispatcher.h"
#include "daemon/service/forwarding.h"
#include "daemon/service/service.h"
#include "daemon/service/shapes.h"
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
  GODWIT_CO_TRY(const ReviewPage page, co_await Dispatcher(call).run<node::review>(query));
  co_return Reply{.body = shape_of(page).json()};
}

Task<Reply> resolve_item(Call& call) {
  GODWIT_CO_TRY(const ReviewAction action, parse_review_action(field(call, "action")));
  const std::string id = field(call, "id");
  GODWIT_CO_CHECK(co_await Dispatcher(call).run<node::calls::resolve>(id, action));
  call.service.log().record(
      LogLevel::info, "an operator resolved a review item", call.path["group"],
      {{"id", id}, {"action", std::string(to_string(action))}, {"request_id", call.id}});
  co_return Reply{.status = 204};
}

}  // namespace

std::vector<Route> review_routes() {
  const std::string path = "/api/v1/groups/{group}/review";
  return {
      {.method = "GET",
       .path = path,
       .handler = list_review,
       .placement = at_this_node,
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
       .placement = at_this_node,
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
