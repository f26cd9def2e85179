#include <algorithm>

#include "daemon/common/request.h"
#include "daemon/service/api.h"
#include "daemon/service/dispatcher.h"
#include "daemon/service/forwarding.h"
#include "daemon/service/scopes.h"
#include "daemon/service/service.h"
#include "daemon/service/shapes.h"
#include "node/session/admin.h"

namespace godwit::daemon {
namespace {

constexpr std::uint64_t kMaxSteps = 1000;

Task<Reply> list_versions(Call& call) {
  const std::string key = call.argument("key");
  GODWIT_CO_TRY(const auto list, co_await Dispatcher(call).run<node::calls::list_versions>(key));
  Reply reply{.body = {{"versions", JsonValue(list.versions).json}}};
  if (!list.unreachable.empty()) reply.body["unreachable"] = list.unreachable;
  co_return reply;
}

Result<RestoreOptions> restore_options(const Call& call) {
  const bool is_prefix = call.body.contains("prefix");
  if (is_prefix == call.body.contains("key")) {
    return fail(Code::invalid_argument, "specify either 'key' or 'prefix'");
  }
  RestoreOptions options{
      .key = field(call, is_prefix ? "prefix" : "key"),
      .is_prefix = is_prefix,
      .version = field(call, "version"),
      .remove_newer = call.body.value("remove_newer", false),
      .dry_run = call.body.value("dry_run", true),
      .start_after = field(call, "start_after"),
      .most = std::clamp<std::uint64_t>(call.body.value("limit", kMaxSteps), 1, kMaxSteps)};
  if (call.body.contains("at")) {
    GODWIT_TRY(options.at, parse_past_time(field(call, "at"), call.service.world().wall_now()));
  }
  return options;
}

Task<Reply> restore_versions(Call& call) {
  GODWIT_CO_TRY(const RestoreOptions options, restore_options(call));
  GODWIT_CO_TRY(const RestoreReport report,
                co_await Dispatcher(call).run<node::calls::restore>(options));
  if (!options.dry_run) {
    call.service.log().record(LogLevel::info, "an operator restored older versions",
                              call.path["group"],
                              {{options.is_prefix ? "prefix" : "key", options.key},
                               {"steps", report.steps.size()},
                               {"request_id", call.id}});
  }
  co_return Reply{.body = shape_of(report, options).json()};
}

Task<Reply> locations_reply(node::Session& session, const Call& call) {
  const Context context = session.context({}, call.id);
  const std::string key = call.argument("key");
  GODWIT_CO_TRY(const auto found, co_await session.admin().upkeep().locate(context, key));
  co_return Reply{.body = {{"locations", JsonValue(found).json}}};
}

Task<Reply> list_locations(Call& call) { return call_group(call, locations_reply, call); }

Task<Reply> list_deleted_keys(Call& call) {
  const DeletedQuery query{
      .prefix = call.argument("prefix"),
      .depth = call.argument("recursive") == "true" ? Depth::all : Depth::level,
      .start_after = call.argument("start_after"),
      .limit = std::clamp<std::uint64_t>(count_argument(call, "limit", 100), 1, kMaxSteps)};
  GODWIT_CO_TRY(const auto page, co_await Dispatcher(call).run<node::calls::list_deleted>(query));
  co_return Reply{.body = JsonValue(page).json};
}

Task<Reply> undelete_keys(Call& call) {
  GODWIT_CO_TRY(RestoreOptions options, restore_options(call));
  if (call.body.contains("since")) {
    const WallTime now = call.service.world().wall_now();
    GODWIT_CO_TRY(const WallTime since, parse_past_time(field(call, "since"), now));
    options.at = std::chrono::floor<std::chrono::milliseconds>(since);
  }
  GODWIT_CO_TRY(const RestoreReport report,
                co_await Dispatcher(call).run<node::calls::undelete>(options));
  if (!options.dry_run) {
    call.service.log().record(
        LogLevel::info, "an operator restored deleted objects", call.path["group"],
        {{"prefix", options.key}, {"steps", report.steps.size()}, {"request_id", call.id}});
  }
  co_return Reply{.body = shape_of(report, options).json()};
}

Task<Reply> purge_versions(Call& call) {
  PurgeOptions options{.prefix = field(call, "prefix"),
                       .dry_run = call.body.value("dry_run", true),
                       .start_after = field(call, "start_after")};
  GODWIT_CO_TRY(options.before,
                parse_past_time(field(call, "before"), call.service.world().wall_now()));
  GODWIT_CO_TRY(const PurgeReport report, co_await Dispatcher(call).run<node::purge>(options));
  if (!options.dry_run && report.versions > 0) {
    call.service.log().record(
        LogLevel::warning, "an operator purged older versions", call.path["group"],
        {{"prefix", options.prefix}, {"versions", report.versions}, {"request_id", call.id}});
  }
  co_return Reply{.body = shape_of(report, options).json()};
}

Route deleted_route(const std::string& group) {
  return {.method = "GET",
          .path = group + "/deleted",
          .handler = list_deleted_keys,
          .placement = at_this_node,
          .summary = "Lists the deleted objects that can be restored; repeat until `next` is empty",
          .response = "Deleted",
          .query = {{.name = "prefix", .help = "only keys with this prefix"},
                    {.name = "recursive",
                     .type = Type::boolean,
                     .help = "true: list the keys in subfolders, instead of the subfolders"},
                    {.name = "start_after", .help = "`next` from the previous response"},
                    {.name = "limit", .type = Type::count, .help = "1 to 1000 (default: 100)"}}};
}

Route undelete_route(const std::string& group) {
  return {.method = "POST",
          .path = group + "/undelete",
          .access = Access::operate,
          .handler = undelete_keys,
          .placement = at_this_node,
          .summary = "Restores deleted objects and overwrites none; repeat until `next` is empty",
          .response = "Restored",
          .input = Input::json,
          .fields = {{.name = "prefix", .required = true, .help = "\"\" for all keys"},
                     {.name = "since",
                      .help = "only keys deleted since this time: ISO 8601, or an age such as 2h"},
                     {.name = "dry_run",
                      .type = Type::boolean,
                      .help = "true (default): report the plan without changing anything"},
                     {.name = "start_after", .help = "`next` from the previous response"},
                     {.name = "limit", .type = Type::count, .help = "1 to 1000 (default: 1000)"}}};
}

Route purge_route(const std::string& group) {
  return {
      .method = "POST",
      .path = group + "/purge",
      .access = Access::operate,
      .handler = purge_versions,
      .placement = at_this_node,
      .summary = "Permanently deletes older versions; repeat until `next` is empty",
      .response = "Purged",
      .input = Input::json,
      .fields = {{.name = "before",
                  .required = true,
                  .help = "delete versions replaced by this time: ISO 8601, or an age such as 7d"},
                 {.name = "prefix", .help = "only versions of keys with this prefix"},
                 {.name = "dry_run",
                  .type = Type::boolean,
                  .help = "true (default): count the versions without deleting them"},
                 {.name = "start_after", .help = "`next` from the previous response"}}};
}

}  // namespace

std::vector<Route> version_routes() {
  const std::string group = "/api/v1/groups/{group}";
  return {
      {.method = "GET",
       .path = group + "/versions",
       .handler = list_versions,
       .placement = at_this_node,
       .summary = "Lists the current version of a key and the older versions under keep_versions",
       .response = "Versions",
       .query = {{.name = "key", .required = true, .help = "whose"}}},
      {.method = "POST",
       .path = group + "/restore",
       .access = Access::operate,
       .handler = restore_versions,
       .placement = at_this_node,
       .summary = "Restores older versions as new writes; repeat until `next` is empty",
       .response = "Restored",
       .input = Input::json,
       .fields =
           {{.name = "key", .help = "the key to restore"},
            {.name = "prefix",
             .help = "instead of `key`: all keys with this prefix; \"\" for all keys"},
            {.name = "at",
             .help =
                 "time to restore to: ISO 8601 (UTC unless a zone is given), or an age such as 2h"},
            {.name = "version", .help = "instead of `at`, for one key: the version id"},
            {.name = "remove_newer",
             .type = Type::boolean,
             .help = "true: remove keys that did not exist at that time"},
            {.name = "dry_run",
             .type = Type::boolean,
             .help = "true (default): report the plan without changing anything"},
            {.name = "start_after", .help = "`next` from the previous response"},
            {.name = "limit",
             .type = Type::count,
             .help = "maximum steps per request, 1 to 1000 (default: 1000)"}}},
      {.method = "GET",
       .path = group + "/locations",
       .handler = list_locations,
       .scope = in_shard_of_key,
       .summary = "Asks every store whether it holds the current version of a key",
       .response = "Locations",
       .query = {{.name = "key", .required = true, .help = "the object's key"}}},
      deleted_route(group),
      undelete_route(group),
      purge_route(group)};
}

}  // namespace godwit::daemon
