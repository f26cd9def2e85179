#pragma once

#include "gateway/calls/call.h"

/// CORS, and the operations on policies and ACLs.
namespace godwit::gateway {

/// Adds the CORS headers for `request` to `response`. Returns true if a rule allows the request.
/// `settings` may be null.
bool add_cors_headers(const BucketSettings* settings, const Request& request,
                      http::Headers& response);
/// Returns the error for an OPTIONS request that no rule allows.
[[nodiscard]] S3Error preflight_error(const Request& request);

[[nodiscard]] Reply put_policy(const Call& call);
[[nodiscard]] Reply get_policy(const Call& call);
[[nodiscard]] Reply get_policy_status(const Call& call);
[[nodiscard]] Reply put_bucket_acl(const Call& call);
[[nodiscard]] Reply get_bucket_acl(const Call& call);
[[nodiscard]] Reply put_object_acl(const Call& call);
[[nodiscard]] Reply get_object_acl(const Call& call);
/// Serves CreateBucket, and applies its `x-amz-acl` and `x-amz-object-ownership`.
[[nodiscard]] Reply create_bucket(const Call& call);

/// Authorizes the `x-amz-acl` of a write, and replaces the ACL in the new object's `metadata`.
[[nodiscard]] S3Task<void> apply_requested_acl(const Call& call, const Object& object,
                                               Metadata& metadata);

}  // namespace godwit::gateway
