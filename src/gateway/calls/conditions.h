#pragma once

#include <optional>

#include "gateway/calls/call.h"

/// Conditional writes, and their retries (decision 53).
namespace godwit::gateway {

/// Converts a write's `If-Match` and `If-None-Match` to a precondition. Every condition except
/// `If-None-Match: *` costs a HEAD. Errors: PreconditionFailed; NoSuchKey for `If-Match`.
[[nodiscard]] S3Task<std::optional<Expected>> write_precondition(const Call& call,
                                                                 const Object& object);

/// Fails with `error`, the result of a write. Replaces PreconditionFailed with
/// ConditionalRequestConflict if the object matches `If-Match` now, which costs a HEAD.
[[nodiscard]] S3Task<void> explain_refusal(const Call& call, const Object& object, S3Error error);

/// The facts that the response to a write reports.
struct WrittenObject {
  Receipt receipt;
  Attributes checksum;
  Bytes size = 0;
};

/// Returns the value for Attributes::request, which is the same for all attempts of one SDK call.
/// Returns "" unless the request is conditional and has an `amz-sdk-invocation-id`.
[[nodiscard]] std::string request_token(const Call& call);

/// Returns the current object if an earlier attempt of this request wrote it, and `error` is the
/// failed precondition that this causes. Otherwise fails with `error`, or with the error of a HEAD.
[[nodiscard]] S3Task<WrittenObject> find_earlier_attempt(const Call& call, const Object& object,
                                                         S3Error error);

}  // namespace godwit::gateway
