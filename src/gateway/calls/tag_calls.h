#pragma once

#include "gateway/calls/call.h"
#include "objects/lifecycle.h"

/// The S3 operations on tags and lifecycle rules.
namespace godwit::gateway {

[[nodiscard]] Reply get_tags(const Call& call);
[[nodiscard]] Reply put_tags(const Call& call);  ///< also DeleteObjectTagging
[[nodiscard]] Reply get_lifecycle(const Call& call);
[[nodiscard]] Reply put_lifecycle(const Call& call);

/// Adds `x-amz-expiration` to `call.headers` if a lifecycle rule will expire `object`, unless a
/// version ID addresses the object. Does no I/O.
void add_expiration_header(const Call& call, const Object& object, WallTime written, Bytes size,
                           const Tags& tags);

}  // namespace godwit::gateway
