#include "daemon/api/versions.h"

#include <algorithm>

#include "daemon/common/request.h"
#include "daemon/service/api.h"
#include "daemon/service/forwarding.h"
#include "daemon/service/scopes.h"
#include "daemon/service/service.h"
#include "daemon/service/shapes.h"
#include "node/session/admin.h"

namespace godwit::daemon {
namespace {

constexpr std::uint64_t kMaxSteps = 1000;

Task<Reply> list_versions(Call& call) {
  GODWIT_CO_TRY(const auto versions,
                co_await call_group(call, node::versions, call.argument("key")));
  co_return Reply{.body = {{"versions", JsonValue(versions).json}}};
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

Task<std::optional<objects::Bucket>> find_restored_bucket(objects::Registry& registry,
                                                          const Call& call,
                                                          const std::string& key) {
  const std::string name = registry.config().bucket_of(call.path.at("group"), key);
  GODWIT_CO_TRY(const auto settings, to_result(co_await registry.buckets().settings(name)));
  GODWIT_CO_CHECK(registry.buckets().check_group(name, call.path.at("group")));
  if (!settings || !(settings->encrypts || settings->notifications)) co_return std::nullopt;
  GODWIT_CO_TRY(objects::Bucket bucket, to_result(co_await registry.buckets().find(name, call.id)));
  bucket.context = bucket.context.with_permit(call.exchange.permit());
  co_return bucket;
}

/// Runs Archive::restore or Archive::undelete on the group's thread.
template <auto operation>
Task<RestoreReport> run_restore(node::Session& session, const Call& call,
                                const RestoreOptions& options) {
  const objects::FindBucket find = bucket_finder(call);
  const Context context =
      session.streaming_context({}, call.id).with_permit(call.exchange.permit());
  co_return co_await (session.admin().archive().*operation)(context, options, find);
}

Task<Reply> restore_versions(Call& call) {
  GODWIT_CO_TRY(const RestoreOptions options, restore_options(call));
  GODWIT_CO_TRY(const RestoreReport report,
                co_await call_group(call, run_restore<&node::Archive::restore>, call, options));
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

Task<Reply> deleted_keys_reply(node::Session& session, const Call& call) {
  const DeletedQuery query{
      .prefix = call.argument("prefix"),
      .depth = call.argument("recursive") == "true" ? Depth::all : Depth::level,
      .start_after = call.argument("start_after"),
      .limit = std::clamp<std::uint64_t>(count_argument(call, "limit", 100), 1, kMaxSteps)};
  const Context context = session.context({}, call.id);
  GODWIT_CO_TRY(const auto page, co_await session.admin().archive().list_deleted(context, query));
  co_return Reply{.body = JsonValue(page).json};
}

Task<Reply> list_deleted_keys(Call& call) { return call_group(call, deleted_keys_reply, call); }

Task<Reply> undelete_keys(Call& call) {
  GODWIT_CO_TRY(RestoreOptions options, restore_options(call));
  if (call.body.contains("since")) {
    const WallTime now = call.service.world().wall_now();
    GODWIT_CO_TRY(const WallTime since, parse_past_time(field(call, "since"), now));
    options.at = std::chrono::floor<std::chrono::milliseconds>(since);
  }
  GODWIT_CO_TRY(const RestoreReport report,
                co_await call_group(call, run_restore<&node::Archive::undelete>, call, options));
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
  GODWIT_CO_TRY(const PurgeReport report, co_await call_group(call, node::purge, options));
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
          .scope = shard_by_shard,
          .placement = at_primary,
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
          .scope = shard_by_shard,
          .placement = at_primary,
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
      .scope = shard_by_shard,
      .placement = at_primary,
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

objects::FindBucket bucket_finder(const Call& call) {
  S3Endpoint* const s3 = call.shard->s3();
  if (s3 == nullptr) return {};
  return [s3, &call](const std::string& key) { return s3->call(find_restored_bucket, call, key); };
}

std::vector<Route> version_routes() {
  const std::string group = "/api/v1/groups/{group}";
  return {
      {.method = "GET",
       .path = group + "/versions",
       .handler = list_versions,
       .scope = in_shard_of_key,
       .placement = at_primary,
       .summary = "Lists the current version of a key and the older versions under keep_versions",
       .response = "Versions",
       .query = {{.name = "key", .required = true, .help = "whose"}}},
      {.method = "POST",
       .path = group + "/restore",
       .access = Access::operate,
       .handler = restore_versions,
       .scope = shard_by_shard,
       .placement = at_primary,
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
