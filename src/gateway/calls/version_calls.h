#pragma once

#include <string>

#include "gateway/calls/call.h"
#include "objects/versions.h"

/// The operations of versioning and object lock, and their part in other operations.
namespace godwit::gateway {

[[nodiscard]] Reply get_versioning(const Call& call);
[[nodiscard]] Reply put_versioning(const Call& call);
[[nodiscard]] Reply list_object_versions(const Call& call);
[[nodiscard]] Reply get_lock_configuration(const Call& call);
[[nodiscard]] Reply put_lock_configuration(const Call& call);
[[nodiscard]] Reply get_retention(const Call& call);
[[nodiscard]] Reply put_retention(const Call& call);
[[nodiscard]] Reply get_legal_hold(const Call& call);
[[nodiscard]] Reply put_legal_hold(const Call& call);

/// Fails if `read` has failed. Otherwise adds the version's ID and lock to `call.headers`.
/// Errors: NoSuchKey; with a version ID, NoSuchVersion, or MethodNotAllowed for a delete marker.
[[nodiscard]] S3Task<void> describe_version(const Call& call, const Object& object,
                                            const Result<group::ReadResult>& read);
/// Adds the ID of a new version to `call.headers`, unless it is a null version.
void add_version_header(const Call& call, const Receipt& receipt);
/// Like `reply_when_done`, for work that writes `object`. In a versioned bucket, holds back the
/// early response for longer, because that response lacks the version ID.
[[nodiscard]] Reply reply_with_version(const Call& call, const Object& object,
                                       S3Task<std::string> work);
/// Parses the `x-amz-object-lock-` headers of a put.
/// Errors: InvalidArgument; NotImplemented; InvalidRequest if the bucket has no object lock;
/// AccessDenied, also for a retention that undercuts the bucket's default.
[[nodiscard]] S3Task<ObjectLock> requested_lock(const Call& call, const Object& object);
/// Returns `retention`, made at least as long and as strict as the default for an object that is
/// written now. Changes nothing for a client that may undercut the default.
[[nodiscard]] Task<Retention> raise_to_default(const Call& call, const Object& object,
                                               Retention retention);
/// Returns true if the request asks to bypass governance retention for `key`, and may do so.
[[nodiscard]] asio::awaitable<bool> bypasses_governance(const Call& call, const std::string& key);

}  // namespace godwit::gateway
