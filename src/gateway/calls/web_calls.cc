#include "gateway/calls/web_calls.h"

#include <fmt/format.h>

#include <algorithm>

#include "gateway/calls/version_calls.h"
#include "objects/acl.h"
#include "objects/cors.h"
#include "objects/policy.h"
#include "objects/public_access.h"

namespace godwit::gateway {
namespace {

constexpr std::string_view kRequestMethodHeader = "access-control-request-method";

S3Result<Acl> acl_in_header(const Call& call) {
  const Request& request = call.request;
  // This ACL is not supported, but S3 counts it as public.
  if (call.settings != nullptr && request.headers.find("x-amz-acl") == "authenticated-read")
    GODWIT_CHECK(check_public_acl(call.settings->limits));
  const std::string_view name = request.headers.find("x-amz-acl").value_or("");
  return name.empty() ? Acl::owner_only : parse_canned_acl(name);
}

/// Returns the ACL of a new object or bucket. An ACL that would have no effect is dropped, so that
/// it needs no right, and cannot publish the object later. MinIO ignores the ACLs of all its users.
S3Result<Acl> initial_acl(const Call& call) {
  const AccessLimits limits = call.settings != nullptr ? call.settings->limits : AccessLimits();
  const bool is_ignored = limits.ignores_public_acls || call.signer.imported_policy;
  if (is_ignored && check_public_acl(limits)) return Acl::owner_only;
  return acl_in_header(call);
}

/// Returns the ACL of a PutBucketAcl or PutObjectAcl request.
S3Task<Acl> read_acl(const Call& call) {
  GODWIT_CO_TRY(const Document body, co_await read_document(call));
  if (!call.request.headers.find("x-amz-acl")) co_return parse_acl_document(body.text);
  if (body.text.empty()) co_return acl_in_header(call);
  co_return refuse(kInvalidRequest, "send either x-amz-acl or an <AccessControlPolicy>");
}

S3Task<void> set_bucket_acl(const Call& call, Acl acl) {
  const auto name = acl == Acl::owner_only ? std::nullopt : std::optional(acl_name(acl));
  return call.buckets.set(call.request.bucket, call.id, kAclSetting, name);
}

S3Task<group::ReadResult> find_acl_version(const Call& call, const Object& object) {
  const Context context = object.bucket.operation_context();
  Result<group::ReadResult> read = co_await object.head(context);
  GODWIT_CO_CHECK(co_await describe_version(call, object, read));
  co_return *std::move(read);
}

}  // namespace

bool add_cors_headers(const BucketSettings* settings, const Request& request,
                      http::Headers& response) {
  if (settings == nullptr || !settings->cors) return false;
  // Even without an Origin, or a cache would serve this response to requests that have one.
  response.add("Vary", "Origin, Access-Control-Request-Headers, Access-Control-Request-Method");
  const auto origin = request.headers.find("origin");
  if (!origin) return false;
  const std::string_view method =
      request.headers.find(kRequestMethodHeader).value_or(request.method);
  const std::string_view headers =
      request.headers.find("access-control-request-headers").value_or("");
  const CorsRule* const rule = settings->cors->find(*origin, method, headers);
  if (rule == nullptr) return false;
  const auto add = [&](std::string_view name, std::string_view value) {
    if (!value.empty()) response.add(fmt::format("Access-Control-{}", name), std::string(value));
  };
  const bool is_any_origin = std::ranges::count(rule->origins, "*") > 0;
  add("Allow-Origin", is_any_origin ? "*" : *origin);
  if (!is_any_origin) add("Allow-Credentials", "true");
  add("Allow-Methods", fmt::to_string(fmt::join(rule->methods, ", ")));
  add("Allow-Headers", headers);
  add("Expose-Headers", fmt::to_string(fmt::join(rule->exposed_headers, ", ")));
  if (rule->max_age_seconds) add("Max-Age", std::to_string(*rule->max_age_seconds));
  return true;
}

S3Error preflight_error(const Request& request) {
  if (!request.headers.find("origin") || !request.headers.find(kRequestMethodHeader)) {
    return {kInvalidRequest, "OPTIONS needs the headers Origin and Access-Control-Request-Method"};
  }
  return {S3Code{403, "AccessForbidden"},
          "no CORS rule of the bucket allows this origin, method and headers: see PutBucketCors"};
}

Reply put_policy(const Call& call) {
  GODWIT_CO_CHECK(check_can_grant(call.config.cluster_secret));
  GODWIT_CO_CHECK(co_await serve_setting(call, kPolicySetting));
  co_return call.response(204);
}

Reply get_policy(const Call& call) {
  GODWIT_CO_TRY(http::ServerResponse response, co_await serve_setting(call, kPolicySetting));
  response.headers.set("Content-Type", "application/json");
  response.body.erase(0, kXmlDeclaration.size());
  co_return response;
}

Reply get_policy_status(const Call& call) {
  GODWIT_CO_TRY(const Bucket bucket, co_await call.bucket());
  const bool is_public = bucket.state->settings->is_public();
  co_return call.xml_response(XmlWriter("PolicyStatus").flag("IsPublic", is_public).finish());
}

Reply put_bucket_acl(const Call& call) {
  GODWIT_CO_TRY(const Acl acl, co_await read_acl(call));
  GODWIT_CO_CHECK(co_await set_bucket_acl(call, acl));
  co_return call.response();
}

Reply get_bucket_acl(const Call& call) {
  GODWIT_CO_TRY(const Bucket bucket, co_await call.bucket());
  co_return call.xml_response(acl_document(bucket.state->settings->acl));
}

Reply put_object_acl(const Call& call) {
  GODWIT_CO_TRY(const Object object, co_await resolve_object(call));
  GODWIT_CO_TRY(const Acl acl, co_await read_acl(call));
  GODWIT_CO_TRY(const group::ReadResult version, co_await find_acl_version(call, object));
  const ObjectAcl stored = call.acl_of(object);
  GODWIT_CO_CHECK(co_await stored.set(version, acl));
  co_return call.response();
}

Reply get_object_acl(const Call& call) {
  GODWIT_CO_TRY(const Object object, co_await resolve_object(call));
  GODWIT_CO_TRY(const group::ReadResult version, co_await find_acl_version(call, object));
  const ObjectAcl stored = call.acl_of(object);
  GODWIT_CO_TRY(const Acl acl, co_await stored.get(version));
  co_return call.xml_response(acl_document(acl));
}

Reply create_bucket(const Call& call) {
  const std::string& name = call.request.bucket;
  GODWIT_CO_TRY(const Acl acl, initial_acl(call));
  const bool is_public = acl != Acl::owner_only;
  const auto ownership = call.request.headers.find("x-amz-object-ownership");
  const bool disables_acls = ownership == kOwnerEnforced;
  std::string controls;
  if (ownership) {
    GODWIT_CO_CHECK(co_await call.authorize(iam("PutBucketOwnershipControls"), name, ""));
    GODWIT_CO_TRY(controls, ownership_document(*ownership));
  }
  if (is_public) {
    GODWIT_CO_CHECK(co_await call.authorize(iam("PutBucketAcl"), name, ""));
    GODWIT_CO_CHECK(check_can_grant(call.config.cluster_secret));
    if (disables_acls)
      co_return refuse(kAclConflictsWithOwnership, "BucketOwnerEnforced needs a private ACL");
  }
  GODWIT_CO_TRY(const bool is_new, co_await ensure_bucket(call));
  // Some clients create the bucket before each upload, which must not change an existing bucket.
  if (is_new) {
    if (ownership)
      GODWIT_CO_CHECK(co_await call.buckets.set(name, call.id, kOwnershipSetting, controls));
    if (is_public) GODWIT_CO_CHECK(co_await set_bucket_acl(call, acl));
  } else if (is_public || disables_acls) {
    GODWIT_CO_TRY(const Bucket existing, co_await call.bucket());
    if (is_public && existing.state->settings->acl != acl) {
      co_return refuse(kBucketExists,
                       "the bucket already exists with another ACL: see PutBucketAcl");
    }
    if (disables_acls && !existing.state->settings->limits.disables_acls) {
      co_return refuse(
          kBucketExists,
          "the bucket already exists with ACLs enabled: see PutBucketOwnershipControls");
    }
  }
  http::ServerResponse response = call.response();
  response.headers.add("Location", "/" + name);
  co_return response;
}

S3Task<void> apply_requested_acl(const Call& call, const Object& object, Metadata& metadata) {
  metadata.user.erase(kAclMetadata);
  GODWIT_CO_TRY(const Acl acl, initial_acl(call));
  if (acl == Acl::owner_only) co_return S3Result<void>();
  GODWIT_CO_CHECK(authorize_public_write(call));
  const ObjectAcl stored = call.acl_of(object);
  GODWIT_CO_TRY(metadata.user[kAclMetadata], co_await stored.grant(acl));
  co_return S3Result<void>();
}

}  // namespace godwit::gateway
