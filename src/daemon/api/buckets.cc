// The routes for S3 buckets, tags, access keys and presigned links.
#include <fmt/format.h>

#include "base/text.h"
#include "daemon/service/api.h"
#include "daemon/service/dispatcher.h"
#include "daemon/service/scopes.h"
#include "daemon/service/service.h"
#include "daemon/service/shapes.h"
#include "gateway/adoption/bucket_importer.h"
#include "gateway/protocol/presign.h"
#include "http/url.h"
#include "objects/acl.h"
#include "objects/cors.h"
#include "objects/lifecycle.h"
#include "objects/policy.h"
#include "objects/records/import_state.h"
#include "objects/versions.h"

namespace godwit::daemon {
namespace {

using objects::Registry;
using objects::to_result;

constexpr std::array kDocumentSettings{objects::kAclSetting, objects::kCorsSetting,
                                       objects::kLifecycle, objects::kPolicySetting,
                                       objects::kBucketTags};

/// A route handler that runs on the gateway's thread. It must not use `call.service`.
using RegistryHandler = Task<Reply> (*)(Registry&, const Call&);

/// Logs a successful change without its secret.
void log_change(const Call& call, Json state) {
  const http::RequestHead& head = call.exchange.head();
  if (state.is_object()) state.erase("secret");
  call.service.log().record(LogLevel::info, "an operator changed a bucket or an access key", {},
                            {{"method", head.method},
                             {"target", head.target},
                             {"result", dump(state)},
                             {"request_id", call.id}});
}

/// Runs `handler` on the gateway's thread.
template <RegistryHandler handler>
Task<Reply> on_registry(Call& call) {
  GODWIT_CO_TRY(S3Endpoint* const endpoint, call.shard->find_s3());
  GODWIT_CO_TRY(Reply reply, co_await endpoint->call(handler, call));
  if (call.exchange.head().method != "GET") log_change(call, reply.body);
  co_return reply;
}

/// Runs a change of the access keys, and replies once every shard applies the change.
template <RegistryHandler handler>
Task<Reply> on_keys(Call& call) {
  GODWIT_CO_TRY(Reply reply, co_await on_registry<handler>(call));
  const Dispatcher shards = Dispatcher(call).within(kStatusTimeout);
  // The change is committed, so a shard that cannot answer must not fail the request. Such a shard
  // receives the change as another node does.
  if (shards.count() > 1) std::ignore = co_await shards.run<shard_calls::refresh_keys>();
  co_return reply;
}

Task<Reply> list_buckets(Call& call) {
  GODWIT_CO_TRY(const Entries buckets, co_await Dispatcher(call).run<shard_calls::buckets>());
  co_return Reply{.body = {{"buckets", buckets.json()}}};
}

Task<Reply> bucket_reply(Registry& registry, const Call& call, std::string name) {
  GODWIT_CO_TRY(const auto info, to_result(co_await registry.buckets().info(name, call.id)));
  co_return Reply{.body = JsonValue(info).json};
}

Task<Reply> get_bucket(Registry& registry, const Call& call) {
  return bucket_reply(registry, call, call.path.at("bucket"));
}

Task<Reply> create_bucket(Registry& registry, const Call& call) {
  const std::string name = field(call, "name");
  GODWIT_CO_CHECK(
      to_result(co_await registry.buckets().create(name, call.id, {}, field(call, "location"))));
  co_return co_await bucket_reply(registry, call, name);
}

Task<Reply> set_quota(Registry& registry, const Call& call) {
  const auto limit = [&](const char* name) -> std::optional<std::uint64_t> {
    if (!call.body.contains(name)) return std::nullopt;
    return call.body[name].get<std::uint64_t>();
  };
  GODWIT_CO_CHECK(to_result(co_await registry.buckets().set_quota(
      call.path.at("bucket"), call.id, limit("max_objects"), limit("max_bytes"))));
  co_return co_await get_bucket(registry, call);
}

Task<Reply> get_settings(Registry& registry, const Call& call) {
  GODWIT_CO_TRY(const objects::Bucket bucket,
                to_result(co_await registry.buckets().find(call.path.at("bucket"), call.id)));
  GODWIT_CO_TRY(const auto versioning, co_await objects::versioning_of(bucket));
  co_return Reply{.body = shape_of(*bucket.state->settings, versioning).json()};
}

Task<Reply> change_versioning(Registry& registry, const Call& call) {
  using enum objects::Versioning;
  GODWIT_CO_TRY(const objects::Bucket bucket,
                to_result(co_await registry.buckets().find(call.path.at("bucket"), call.id)));
  const objects::Versioning state = call.body.value("enabled", false) ? enabled : suspended;
  GODWIT_CO_CHECK(to_result(co_await objects::set_versioning(bucket, state)));
  co_return co_await get_settings(registry, call);
}

/// Replaces a setting with the request's document, or deletes the setting if there is no document.
Task<Reply> change_setting(Registry& registry, const Call& call) {
  const std::string& name = call.path.at("setting");
  const auto* const setting = std::ranges::find(
      kDocumentSettings, name, [](const auto& each) { return std::string_view(each.field); });
  if (setting == kDocumentSettings.end()) {
    co_return fail(Code::not_found, fmt::format("buckets have no setting '{}'", name));
  }
  std::optional<std::string> document;
  if (call.body.contains("document")) document = field(call, "document");
  GODWIT_CO_CHECK(to_result(
      co_await registry.buckets().set(call.path.at("bucket"), call.id, *setting, document)));
  co_return co_await get_settings(registry, call);
}

/// The current version of an object in a bucket.
struct TaggedVersion {
  objects::Object object;
  group::ReadResult read;
};

/// Finds an object of the request's bucket, at the primary if any.
Task<TaggedVersion> find_tagged(Registry& registry, const Call& call, std::string key) {
  GODWIT_CO_TRY(objects::Bucket bucket,
                to_result(co_await registry.buckets().find(call.path.at("bucket"), call.id)));
  if (bucket.has_primary) bucket.reads.preference = ReadPreference::primary;
  bucket.context = bucket.context.with_permit(call.exchange.permit());
  GODWIT_CO_TRY(std::string full_key, to_result(bucket.key_of(key)));
  const Context context = bucket.operation_context();
  objects::Object object{std::move(bucket), std::move(full_key)};
  GODWIT_CO_TRY(group::ReadResult read, co_await object.head(context));
  co_return TaggedVersion{std::move(object), std::move(read)};
}

Task<Reply> get_object_tags(Registry& registry, const Call& call) {
  GODWIT_CO_TRY(const auto found, co_await find_tagged(registry, call, call.argument("key")));
  GODWIT_CO_TRY(const objects::Tags tags, co_await objects::tags_of(found.object, found.read));
  co_return Reply{.body = {{"tagging", objects::tagging_document(tags)}}};
}

Task<Reply> put_object_tags(Registry& registry, const Call& call) {
  GODWIT_CO_TRY(objects::Tags tags,
                to_result(objects::parse_tagging(field(call, "tagging"), objects::kMaxObjectTags)));
  GODWIT_CO_TRY(const auto found, co_await find_tagged(registry, call, field(call, "key")));
  GODWIT_CO_CHECK(to_result(
      co_await objects::allow_tag_changes(registry.buckets(), call.path.at("bucket"), call.id)));
  GODWIT_CO_CHECK(co_await objects::set_tags(found.object, found.read, std::move(tags)));
  co_return Reply{.status = 204};
}

Task<Reply> change_import(Registry& registry, const Call& call) {
  const std::string& name = call.path.at("bucket");
  if (call.body.contains("abandon") && call.body["abandon"] == true) {
    GODWIT_CO_CHECK(co_await gateway::abandon_import(registry.buckets(), name, call.id));
    co_return co_await get_bucket(registry, call);
  }
  const bool accepts = call.body.contains("accept") && call.body["accept"] == true;
  bool was_imported = false;
  const objects::Buckets::Edit edit = [&](objects::Fields& fields) {
    was_imported = objects::has_import(fields);
    accepts ? objects::accept_losses(fields) : objects::request_import(fields, call.id);
  };
  GODWIT_CO_CHECK(to_result(co_await registry.buckets().edit(name, call.id, edit)));
  if (!was_imported && !accepts) {
    co_return fail(Code::precondition_failed,
                   fmt::format("the bucket '{}' has not been imported from an S3 service", name));
  }
  registry.buckets().import_wanted().notify_all();
  co_return co_await get_bucket(registry, call);
}

Task<Reply> delete_bucket(Registry& registry, const Call& call) {
  GODWIT_CO_CHECK(to_result(co_await registry.buckets().remove(call.path.at("bucket"), call.id)));
  co_return Reply{.status = 204};
}

Task<Reply> list_keys(Registry& registry, const Call& /*call*/) {
  GODWIT_CO_TRY(const auto keys, co_await registry.keys().list());
  co_return Reply{.body = {{"keys", JsonValue(keys).json}}};
}

Task<Reply> create_key(Registry& registry, const Call& call) {
  const std::string secret = field(call, "secret");
  std::shared_ptr<const objects::ImportedPolicy> policy;
  if (call.body.contains("imported_policy")) {
    GODWIT_CO_TRY(policy, to_result(objects::import_policy(field(call, "imported_policy"))));
  }
  GODWIT_CO_TRY(const auto info,
                co_await registry.keys().create(field(call, "name"), secret, policy));
  co_return Reply{.body = shape_of(info, secret.empty() ? info.key.secret : "").json()};
}

template <auto edit>
Task<Reply> edit_rights(Registry& registry, const Call& call) {
  objects::Grant grant{.pattern = field(call, "pattern")};
  for (const std::string rights = field(call, "rights"); const auto name : split(rights, ',')) {
    const auto* const right =
        std::ranges::find(objects::kRights, name, [](auto each) { return objects::name_of(each); });
    if (right == objects::kRights.end()) {
      co_return fail(Code::invalid_argument,
                     fmt::format("'{}' is not one of read, write, delete and list", name));
    }
    grant.rights.push_back(*right);
  }
  GODWIT_CO_TRY(const auto info,
                co_await (registry.keys().*edit)(call.path.at("access_key"), grant));
  co_return Reply{.body = JsonValue(info).json};
}

Task<Reply> revoke_key(Registry& registry, const Call& call) {
  GODWIT_CO_CHECK(co_await registry.keys().revoke(call.path.at("access_key")));
  co_return Reply{.status = 204};
}

Task<Reply> create_link(Call& call) {
  GODWIT_CO_CHECK(find_group(call));
  GODWIT_CO_TRY(S3Endpoint* const endpoint, call.shard->find_s3());
  GODWIT_CO_TRY(const auto lifetime, duration_argument("expires", field(call, "expires")));
  gateway::LinkRequest request{.group = call.path["group"],
                               .key = field(call, "key"),
                               .access_key = field(call, "access_key"),
                               .endpoint = endpoint->address(),
                               .lifetime = lifetime.value_or(std::chrono::hours(1))};
  if (call.body.contains("endpoint")) {
    GODWIT_CO_TRY(const http::Url url, http::parse_url(field(call, "endpoint")));
    if (url.target != "/") co_return fail(Code::invalid_argument, "the endpoint must have no path");
    request.endpoint = url.endpoint;
  }
  GODWIT_CO_TRY(const std::string url, co_await endpoint->call(gateway::presign_get, request));
  co_return Reply{.body = {{"url", url}}};
}

/// Begins with shard 0, whose access keys the other shards then find up to date.
Task<Reply> reencrypt(Call& call) {
  const Reencryption request{call.body.value("discard", false), call.id};
  const Dispatcher shards(call);
  Reencrypted all;
  for (std::uint32_t index = 0; index < shards.count(); ++index) {
    GODWIT_CO_TRY(const Reencrypted part,
                  co_await shards.ask<shard_calls::reencrypt>(index, request));
    combine(all, part);
  }
  Reply reply{.body = {{"changed", all.changed},
                       {"outdated", all.outdated},
                       {"unreadable", all.unreadable}}};
  log_change(call, reply.body);
  co_return reply;
}

template <Scope scope = in_shard_of_bucket>
Route change_route(std::string method, const std::string& path, Handler handler,
                   std::string summary, std::string response = "",
                   std::vector<Argument> fields = {}) {
  return {.method = std::move(method),
          .path = "/api/v1" + path,
          .access = Access::operate,
          .handler = handler,
          .scope = scope,
          .summary = std::move(summary),
          .response = std::move(response),
          .input = fields.empty() ? Input::nothing : Input::json,
          .fields = std::move(fields)};
}

Route link_route() {
  const std::vector<Argument> link = {
      {.name = "key", .required = true, .help = "the object's key in the group"},
      {.name = "expires", .help = "validity period, up to 7d (default: 1h)"},
      {.name = "access_key", .help = "the signing key (default: the first that may read)"},
      {.name = "endpoint", .help = "the S3 endpoint's public URL (default: see /node)"}};
  return change_route<in_shard_of_key>("POST", "/groups/{group}/links", create_link,
                                       "Returns a presigned S3 URL that downloads an object",
                                       "Link", link);
}

}  // namespace

std::vector<Route> bucket_routes() {
  const std::vector<Argument> quota = {
      {.name = "max_objects", .type = Type::count, .help = "0: no limit; absent: unchanged"},
      {.name = "max_bytes", .type = Type::count, .help = "0: no limit; absent: unchanged"}};
  const Argument enabled{
      .name = "enabled", .type = Type::boolean, .required = true, .help = "false: suspend"};
  const Argument document{.name = "document",
                          .required = true,
                          .help = "as in the S3 API; for acl, the name of a canned ACL"};
  const Argument key{.name = "key", .required = true, .help = "the object's key in the bucket"};
  const Argument tagging{.name = "tagging", .required = true, .help = "S3's Tagging document"};
  const Argument accept{.name = "accept",
                        .type = Type::boolean,
                        .help = "true: only accept what was not imported, which ends the warning"};
  const Argument abandon{.name = "abandon",
                         .type = Type::boolean,
                         .help = "true: end an import whose service is lost, and close the bucket"};
  return {{.method = "GET",
           .path = "/api/v1/buckets",
           .handler = list_buckets,
           .summary = "Lists the S3 buckets with their usage",
           .response = "Buckets"},
          {.method = "GET",
           .path = "/api/v1/buckets/{bucket}",
           .handler = on_registry<get_bucket>,
           .scope = in_shard_of_bucket,
           .summary = "Returns the usage and the quota of a bucket",
           .response = "Bucket"},
          {.method = "GET",
           .path = "/api/v1/buckets/{bucket}/settings",
           .handler = on_registry<get_settings>,
           .scope = in_shard_of_bucket,
           .summary = "Returns the S3 settings of a bucket",
           .response = "BucketSettings"},
          {.method = "GET",
           .path = "/api/v1/buckets/{bucket}/object-tags",
           .handler = on_registry<get_object_tags>,
           .scope = in_shard_of_bucket,
           .summary = "Returns the tags of an object",
           .response = "ObjectTags",
           .query = {key}},
          change_route("POST", "/buckets/{bucket}/object-tags", on_registry<put_object_tags>,
                       "Replaces the tags of an object", "", {key, tagging}),
          change_route("POST", "/buckets/{bucket}/settings/{setting}", on_registry<change_setting>,
                       "Replaces the acl, cors, lifecycle, policy or tagging of a bucket",
                       "BucketSettings", {document}),
          change_route(
              "DELETE", "/buckets/{bucket}/settings/{setting}", on_registry<change_setting>,
              "Deletes the acl, cors, lifecycle, policy or tagging of a bucket", "BucketSettings"),
          change_route("POST", "/buckets/{bucket}/versioning", on_registry<change_versioning>,
                       "Enables or suspends S3 versioning", "BucketSettings", {enabled}),
          change_route(
              "POST", "/buckets", on_registry<create_bucket>, "Creates a bucket", "Bucket",
              {{.name = "name", .required = true, .help = "the bucket's name"},
               {.name = "location", .help = "a group in `new_buckets_in` (default: the first)"}}),
          change_route("POST", "/buckets/{bucket}/quota", on_registry<set_quota>,
                       "Changes the quota of a bucket", "Bucket", quota),
          change_route("POST", "/buckets/{bucket}/import", on_registry<change_import>,
                       "Starts another import of a bucket's settings from an adopted S3 service",
                       "Bucket", {accept, abandon}),
          change_route("DELETE", "/buckets/{bucket}", on_registry<delete_bucket>,
                       "Deletes an empty bucket"),
          link_route()};
}

std::vector<Route> key_routes() {
  using objects::AccessKeys;
  const std::vector<Argument> credentials = {
      {.name = "name", .help = "the access key ID (default: generated)"},
      {.name = "secret", .help = "an existing secret to import (default: generated)"},
      {.name = "imported_policy", .help = "MinIO's policies, one per line, which limit the key"}};
  const std::vector<Argument> grant = {
      {.name = "pattern", .required = true, .help = "BUCKET or BUCKET/PREFIX; BUCKET may end in *"},
      {.name = "rights", .required = true, .help = "some of read,write,delete,list"}};
  const Argument discard{
      .name = "discard",
      .type = Type::boolean,
      .help = "true: give up the object ACLs and SSE-S3 objects of a lost secret"};
  return {{.method = "GET",
           .path = "/api/v1/keys",
           .handler = on_registry<list_keys>,
           .scope = in_first_shard,
           .summary = "Lists the S3 access keys, without their secrets",
           .response = "AccessKeys"},
          change_route<in_first_shard>("POST", "/keys", on_keys<create_key>,
                                       "Creates or imports an access key, without rights",
                                       "AccessKey", credentials),
          change_route<in_first_shard>("POST", "/keys/{access_key}/allow",
                                       on_keys<edit_rights<&AccessKeys::allow>>,
                                       "Adds rights to an access key", "AccessKey", grant),
          change_route<in_first_shard>("POST", "/keys/{access_key}/deny",
                                       on_keys<edit_rights<&AccessKeys::deny>>,
                                       "Removes rights from an access key", "AccessKey", grant),
          change_route<in_first_shard>("DELETE", "/keys/{access_key}", on_keys<revoke_key>,
                                       "Revokes an access key"),
          change_route<nullptr>(
              "POST", "/reencrypt", reencrypt,
              "Protects all access keys, policies and ACLs with the first cluster secret",
              "Reencrypted", {discard})};
}

}  // namespace godwit::daemon
