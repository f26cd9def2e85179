// Decides whether a client may perform an action. A Deny in the bucket's policy wins. Otherwise the
// key's rights, the policy or an ACL must allow the action. See decision 54.
#include <fmt/format.h>

#include <algorithm>

#include "gateway/calls/call.h"
#include "objects/lifecycle.h"
#include "objects/policy.h"

namespace godwit::gateway {
namespace {

/// One question of authorization.
struct Attempt {
  const AccessKey& client;
  const ClientOrigin& origin;
  const BucketSettings* settings;  ///< null if the bucket has no record
  Action action;
  const std::string& bucket;
  std::string_view key;
  PolicyTags tags = {};

  [[nodiscard]] bool exceeds_session() const {
    return client.session_policy &&
           !client.session_policy->allows(action, bucket, key, tags, origin);
  }

  [[nodiscard]] bool exceeds_import() const {
    return !import_allows(client, action, bucket, key, tags, origin);
  }

  [[nodiscard]] PolicyEffect decide() const {
    if (exceeds_session() || exceeds_import()) return PolicyEffect::deny;
    const bool has_right = action.right == Right::any ? client.may_somewhere(Right::any, bucket)
                                                      : client.may(action.right, bucket, key);
    // An owner can always repair the policy.
    if (has_right && action.name.ends_with("BucketPolicy")) return PolicyEffect::allow;
    if (settings == nullptr) return has_right ? PolicyEffect::allow : PolicyEffect::none;
    if (settings->is_policy_unreadable) return PolicyEffect::deny;
    const PolicyEffect effect =
        settings->policy ? settings->policy->evaluate(client.id, action, key, tags, origin)
                         : PolicyEffect::none;
    if (effect != PolicyEffect::none) return effect;
    return has_right || bucket_acl_allows(settings->acl, action) ? PolicyEffect::allow : effect;
  }

  [[nodiscard]] bool is_allowed_somewhere() const {
    if (client.may_somewhere(action.right, bucket)) return true;
    return settings != nullptr &&
           (bucket_acl_allows(settings->acl, action) ||
            (settings->policy && settings->policy->allows_somewhere(client.id, action)));
  }

  [[nodiscard]] std::string reason_for_denial() const {
    if (exceeds_session())
      return fmt::format("the session policy does not allow s3:{} here", action.name);
    if (exceeds_import())
      return fmt::format("the key's imported policy does not allow s3:{} here", action.name);
    if (is_anonymous(client))
      return fmt::format("the request is not signed, and s3:{} is not public here", action.name);
    if (settings != nullptr && settings->is_policy_unreadable) {
      return "the bucket's policy cannot be verified with this node's cluster_secret: an owner "
             "must replace or delete the policy";
    }
    if (decide() == PolicyEffect::deny)
      return fmt::format("the bucket's policy denies s3:{}", action.name);
    if (action.right == Right::own) {
      return fmt::format("s3:{} needs the rights read, write, delete and list on all of '{}'",
                         action.name, bucket);
    }
    const char* const scope =
        client.may_somewhere(action.right, bucket) ? " outside its prefixes" : "";
    return fmt::format("the access key '{}' may not {} in '{}'{}", client.id, name_of(action.right),
                       bucket, scope);
  }

  [[nodiscard]] S3Result<void> check() const {
    if (decide() == PolicyEffect::allow) return {};
    return refuse(kAccessDenied, reason_for_denial());
  }
};

Attempt attempt_of(const Call& call, Action action, std::string_view key) {
  return {call.signer, call.origin, call.settings, action, call.request.bucket, key};
}

/// Returns true if the object's ACL or tags can allow a request that nothing else allows.
bool depends_on_object(const Call& call, const Route& route, Action action) {
  if (call.settings == nullptr) return false;
  const bool is_plain_read = route.handler == &get_object && action.name == "GetObject";
  return (is_plain_read && call.settings->admits_anonymous()) ||
         (call.settings->policy &&
          call.settings->policy->needs_object_tags(call.signer.id, action));
}

/// Returns the tags that a write gives to its object. A copy may take them from its source instead.
Tags requested_tags(const Request& request) {
  if (request.headers.find("x-amz-copy-source") || request.query.contains("uploadId")) return {};
  const Query tags =
      parse_query(request.headers.find("x-amz-tagging").value_or("")).value_or(Query());
  return {tags.begin(), tags.end()};
}

/// Returns PolicyTags::encryption.
std::optional<Tags> requested_encryption(const Request& request, const Route& route) {
  if (route.action.name != "PutObject") return Tags();  // the headers encrypt nothing there
  if (route.selector == "uploadId") return std::nullopt;
  Tags headers;
  for (const std::string_view name : kEncryptionConditions) {
    const std::string_view value = request.headers.find(name).value_or("");
    if (!value.empty()) headers.emplace(name, value);
  }
  return headers;
}

S3Task<void> authorize_by_object(Call& call, const Attempt& attempt) {
  GODWIT_CO_TRY(const Object object, co_await resolve_object(call));
  const Context context = object.bucket.operation_context();
  Result<group::ReadResult> head = co_await object.head(context);
  if (!head && head.error().code() == Code::not_found) {
    // Only a client that may list the key may learn that the key is absent.
    if (!attempt_of(call, iam("ListBucket"), attempt.key).check()) co_return attempt.check();
  }
  GODWIT_CO_TRY(const auto found, map_error(std::move(head), Code::not_found, kNoSuchKey));
  GODWIT_CO_CHECK(co_await authorize_by_version(call, attempt.action, object, found));
  call.authorized_version = found.version;
  co_return S3Result<void>();
}

bool overrides_response(const Request& request) {
  return std::ranges::any_of(request.query, [](const auto& parameter) {
    return parameter.first.starts_with("response-");
  });
}

S3Result<void> check_not_publishing(const Call& call, const Tags& tags) {
  const bool has_policy = call.settings != nullptr && call.settings->policy;
  if (!has_policy || !call.settings->policy->publishes_by_tag(call.request.key, tags)) return {};
  return refuse(kAccessDenied,
                "the bucket's policy publishes objects with this tag: setting the tag needs an "
                "owner, or an Allow of s3:PutObjectTagging");
}

/// Returns true if a lifecycle rule selects the request's object by `tags`, whatever its size.
bool expires_by_tag(const Call& call, const Tags& tags) {
  if (call.settings == nullptr || !call.settings->lifecycle) return false;
  return std::ranges::any_of(call.settings->lifecycle->rules, [&](const LifecycleRule& rule) {
    return !rule.filter.tags.empty() && call.request.key.starts_with(rule.filter.prefix) &&
           std::ranges::includes(tags, rule.filter.tags);
  });
}

}  // namespace

S3Task<void> Call::authorize(Action action, const std::string& bucket_name,
                             std::string_view key) const {
  GODWIT_CO_TRY(const auto current, co_await buckets.settings_in_force(bucket_name, id));
  const Attempt attempt{signer, origin, current.get(), action, bucket_name, key};
  co_return attempt.check();
}

S3Task<void> authorize_route(Call& call, const Route& route) {
  const Request& request = call.request;
  if (route.level == Route::Level::service && !is_anonymous(call.signer)) {
    const Attempt listing = attempt_of(call, route.action, "");
    co_return listing.exceeds_session() ? listing.check() : S3Result<void>();
  }
  // A link could otherwise make any public object a web page.
  if (is_anonymous(call.signer) && overrides_response(request)) {
    co_return refuse(kInvalidRequest, "the response-* parameters need a signed request");
  }
  const Action action = route.action.on_version(request.parameter("versionId").value_or(""));
  const bool is_listing = action.right == Right::list;
  const std::string_view key = is_listing ? request.parameter("prefix").value_or("") : request.key;
  Attempt attempt = attempt_of(call, action, key);
  if (call.signer.session_policy || call.signer.imported_policy ||
      (call.settings != nullptr && call.settings->policy))
    attempt.tags.encryption = requested_encryption(request, route);
  if (action.name == "PutObject" && request.headers.find("x-amz-tagging")) {
    const Attempt tagging = attempt_of(call, iam("PutObjectTagging").implied(), key);
    if (tagging.decide() == PolicyEffect::deny) co_return tagging.check();
    attempt.tags.requested = requested_tags(request);
  }
  const PolicyEffect effect = attempt.decide();
  const bool handler_checks =
      route.name == "DeleteObjects" ||
      (route.name == "CreateBucket" && !attempt.exceeds_session() && !attempt.exceeds_import());
  if (effect == PolicyEffect::allow || (handler_checks && attempt.is_allowed_somewhere())) {
    co_return S3Result<void>();
  }
  if (effect == PolicyEffect::none && depends_on_object(call, route, action)) {
    co_return co_await authorize_by_object(call, attempt);
  }
  co_return attempt.check();
}

bool may_read_locally(const Call& call, const Route& route, const objects::AccessKeys& keys) {
  const Request& request = call.request;
  const bool is_listing = route.name == "ListObjects";
  const bool is_plain_read = route.handler == &get_object && !request.parameter("versionId");
  if (!is_listing && !is_plain_read) return false;
  if (keys.is_recent() && call.buckets.is_recent(request.bucket)) return true;
  const std::string_view key = is_listing ? request.parameter("prefix").value_or("") : request.key;
  return keys.is_configured(call.signer.id) &&
         call.signer.may(route.action.right, request.bucket, key);
}

S3Task<void> authorize_by_version(const Call& call, Action action, const Object& object,
                                  const group::ReadResult& read) {
  Attempt attempt = attempt_of(call, action.on_version(object.version_id), call.request.key);
  if (attempt.action.name == "GetObject" && call.settings->has_public_objects) {
    const ObjectAcl stored = call.acl_of(object);
    GODWIT_CO_TRY(const Acl acl, co_await stored.get(read));
    if (acl == Acl::public_read) co_return S3Result<void>();
  }
  const auto& policy = call.settings->policy;
  if (policy && policy->needs_object_tags(call.signer.id, attempt.action)) {
    GODWIT_CO_TRY(attempt.tags.existing, co_await tags_of(object, read));
  }
  co_return attempt.check();
}

S3Result<void> authorize_public_write(const Call& call) {
  const Attempt attempt = attempt_of(call, iam("PutObjectAcl"), call.request.key);
  const bool is_open = call.settings != nullptr && call.settings->acl == Acl::public_read_write;
  return is_open && attempt.decide() != PolicyEffect::deny ? S3Result<void>() : attempt.check();
}

bool has_owner_grant(const Call& call, Action action) {
  action.right = Right::own;
  return attempt_of(call, action, call.request.key).decide() == PolicyEffect::allow;
}

S3Result<void> authorize_new_tags(const Call& call, const Tags& tags) {
  if (tags.empty() || has_owner_grant(call, iam("PutObjectTagging"))) return {};
  return check_not_publishing(call, tags);
}

S3Result<void> authorize_tag_change(const Call& call, const Tags& tags) {
  const std::string_view version = call.request.parameter("versionId").value_or("");
  const Action action =
      call.request.method == "PUT" ? iam("PutObjectTagging") : iam("DeleteObjectTagging");
  if (call.authorized_version || has_owner_grant(call, action.on_version(version))) return {};
  // A tag can open the object to the client, now or under a later policy, and can expire it.
  const auto check = [&](Action needed) {
    return attempt_of(call, needed.on_version(version), call.request.key).check();
  };
  GODWIT_CHECK(check(iam("GetObject")));
  if (expires_by_tag(call, tags)) GODWIT_CHECK(check(iam("DeleteObject")));
  return check_not_publishing(call, tags);
}

}  // namespace godwit::gateway
