#pragma once

#include <expected>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "world/task.h"

namespace godwit::objects {

/// An S3 error code and its HTTP status.
/// Source: docs.aws.amazon.com, Amazon S3 API Reference, "Error responses".
struct S3Code {
  unsigned status = 0;
  std::string_view name;
  bool operator==(const S3Code&) const = default;
};

inline constexpr S3Code kAccessDenied{403, "AccessDenied"};
inline constexpr S3Code kAuthorizationMalformed{400, "AuthorizationHeaderMalformed"};
inline constexpr S3Code kBadDigest{400, "BadDigest"};
inline constexpr S3Code kBucketExists{409, "BucketAlreadyOwnedByYou"};
inline constexpr S3Code kBucketNotEmpty{409, "BucketNotEmpty"};
inline constexpr S3Code kEntityTooLarge{400, "EntityTooLarge"};
inline constexpr S3Code kEntityTooSmall{400, "EntityTooSmall"};
inline constexpr S3Code kIncompleteBody{400, "IncompleteBody"};
inline constexpr S3Code kInternalError{500, "InternalError"};
inline constexpr S3Code kInvalidAccessKey{403, "InvalidAccessKeyId"};
inline constexpr S3Code kInvalidArgument{400, "InvalidArgument"};
inline constexpr S3Code kInvalidBucketName{400, "InvalidBucketName"};
inline constexpr S3Code kInvalidDigest{400, "InvalidDigest"};
inline constexpr S3Code kInvalidPart{400, "InvalidPart"};
inline constexpr S3Code kInvalidPartOrder{400, "InvalidPartOrder"};
inline constexpr S3Code kInvalidRange{416, "InvalidRange"};
inline constexpr S3Code kInvalidRequest{400, "InvalidRequest"};
inline constexpr S3Code kInvalidUri{400, "InvalidURI"};
inline constexpr S3Code kKeyTooLong{400, "KeyTooLongError"};
inline constexpr S3Code kPresignedUrlMalformed{400, "AuthorizationQueryParametersError"};
inline constexpr S3Code kMalformedXml{400, "MalformedXML"};
inline constexpr S3Code kMetadataTooLarge{400, "MetadataTooLarge"};
inline constexpr S3Code kMissingLength{411, "MissingContentLength"};
inline constexpr S3Code kNoSuchBucket{404, "NoSuchBucket"};
inline constexpr S3Code kNoSuchKey{404, "NoSuchKey"};
inline constexpr S3Code kNoSuchUpload{404, "NoSuchUpload"};
inline constexpr S3Code kNotImplemented{501, "NotImplemented"};
inline constexpr S3Code kPreconditionFailed{412, "PreconditionFailed"};
inline constexpr S3Code kQuotaExceeded{403, "QuotaExceeded"};  ///< as in Ceph RGW
inline constexpr S3Code kRequestTimeout{400, "RequestTimeout"};
inline constexpr S3Code kSha256Mismatch{400, "XAmzContentSHA256Mismatch"};
inline constexpr S3Code kSignatureMismatch{403, "SignatureDoesNotMatch"};
inline constexpr S3Code kSlowDown{503, "SlowDown"};
inline constexpr S3Code kTimeSkewed{403, "RequestTimeTooSkewed"};
inline constexpr S3Code kUnavailable{503, "ServiceUnavailable"};
/// S3 uses 403 for a wrong chunk signature. We use 400 because the fault is in the body.
inline constexpr S3Code kChunkSignatureMismatch{400, "SignatureDoesNotMatch"};

/// An error to return to an S3 client.
struct S3Error {
  S3Error(S3Code s3_code, std::string text) : code(s3_code), message(std::move(text)) {}
  /// Converts an internal error. Errors not caused by the request become retryable 5xx responses.
  /// `message` never names a path or an address; the details go to `cause`.
  S3Error(const Error& error);  // NOLINT(google-explicit-constructor): GODWIT_TRY converts
  S3Error(S3Code s3_code, const Error& error);

  /// Converts back, for an operator, who may see the details.
  [[nodiscard]] Error to_error() const;

  S3Code code;
  std::string message;              ///< for the client
  std::optional<Error> cause = {};  ///< for the server's log; absent if `message` says everything
};

/// A value or an S3 error. `S3Task` is the coroutine form.
template <class T>
using S3Result = std::expected<T, S3Error>;
template <class T>
using S3Task = asio::awaitable<S3Result<T>>;

[[nodiscard]] inline std::unexpected<S3Error> refuse(S3Code code, std::string why) {
  return std::unexpected<S3Error>(std::in_place, code, std::move(why));
}

/// Converts `result` for a front end other than S3.
template <class T>
[[nodiscard]] Result<T> to_result(S3Result<T> result) {
  if (!result) return fail(result.error().to_error());
  if constexpr (std::is_void_v<T>) {
    return {};
  } else {
    return *std::move(result);
  }
}

/// Converts `result`, mapping the error `code` to `s3_code` and other errors by the default rules.
template <class T>
[[nodiscard]] S3Result<T> map_error(Result<T> result, Code code, S3Code s3_code) {
  if (!result && result.error().code() == code) {
    return std::unexpected<S3Error>(std::in_place, s3_code, result.error());
  }
  if (!result) return std::unexpected<S3Error>(result.error());
  if constexpr (std::is_void_v<T>) {
    return {};
  } else {
    return *std::move(result);
  }
}

}  // namespace godwit::objects
