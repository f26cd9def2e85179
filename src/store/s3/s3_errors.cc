#include "store/s3/s3_errors.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "base/integer.h"
#include "base/text.h"
#include "store/s3/s3_xml.h"

namespace godwit::s3 {
namespace {

constexpr std::chrono::seconds kMaxRetryDelay{60};

struct ErrorMapping {
  std::string_view code;
  Code error_code;
  std::string_view hint;
};

constexpr std::array<ErrorMapping, 38> kCodes = {{
    {"NoSuchKey", Code::not_found, ""},
    {"NoSuchBucket", Code::not_found, "create the bucket first, or check its name and endpoint"},
    {"NoSuchUpload", Code::not_found, ""},
    {"AccessDenied", Code::permission_denied, "check the permissions of the credentials"},
    {"AllAccessDisabled", Code::permission_denied, ""},
    {"SignatureDoesNotMatch", Code::permission_denied, "check the secret key and the region"},
    {"InvalidAccessKeyId", Code::permission_denied, "check the access key and the endpoint"},
    {"ExpiredToken", Code::permission_denied, "the session has expired: renew the credentials"},
    {"InvalidToken", Code::permission_denied, "renew the credentials"},
    {"InvalidObjectState", Code::unsupported, "the object is archived: restore it first"},
    {"RequestTimeTooSkewed", Code::permission_denied, "correct this machine's clock"},
    {"AuthorizationHeaderMalformed", Code::permission_denied, "check the region"},
    {"PermanentRedirect", Code::invalid_argument,
     "name the bucket's region and endpoint in the URL"},
    {"TemporaryRedirect", Code::unavailable, "name the bucket's region and endpoint in the URL"},
    {"IllegalLocationConstraintException", Code::invalid_argument, "check the region"},
    {"PreconditionFailed", Code::precondition_failed, ""},
    {"ConditionalRequestConflict", Code::precondition_failed, ""},
    {"OperationAborted", Code::throttled, ""},
    {"BucketAlreadyExists", Code::precondition_failed, ""},
    {"BucketAlreadyOwnedByYou", Code::precondition_failed, ""},
    {"BucketNotEmpty", Code::precondition_failed, ""},
    {"SlowDown", Code::throttled, ""},
    {"TooManyRequests", Code::throttled, ""},
    {"RequestLimitExceeded", Code::throttled, ""},
    {"InternalError", Code::unavailable, ""},
    {"ServiceUnavailable", Code::unavailable, ""},
    {"RequestTimeout", Code::unavailable, ""},
    {"BadDigest", Code::corrupted, ""},
    {"InvalidDigest", Code::corrupted, ""},
    {"IncompleteBody", Code::unavailable, ""},
    {"XAmzContentSHA256Mismatch", Code::corrupted, ""},
    {"QuotaExceeded", Code::no_space, "the bucket or user has reached its quota"},
    {"EntityTooLarge", Code::invalid_argument, "the object exceeds the service's size limit"},
    {"EntityTooSmall", Code::invalid_argument, "a part is below the service's minimum size"},
    {"KeyTooLongError", Code::invalid_argument, "a key has at most 1024 bytes"},
    {"InvalidRange", Code::invalid_argument, ""},
    {"NotImplemented", Code::unsupported, ""},
    {"MethodNotAllowed", Code::unsupported, ""},
}};

Code code_of_status(unsigned status) {
  switch (status) {
    case 401:
    case 403: return Code::permission_denied;
    case 404: return Code::not_found;
    case 405:
    case 501: return Code::unsupported;
    case 408:
    case 500:
    case 502:
    case 504: return Code::unavailable;
    case 409:
    case 412: return Code::precondition_failed;
    case 429:
    case 503: return Code::throttled;
    case 507: return Code::no_space;
    default: return Code::invalid_argument;
  }
}

Reason reason_of(const ErrorResponse& failure) {
  if (failure.code == "NoSuchBucket") return Reason::no_such_bucket;
  if (failure.code == "AccessDenied") return Reason::access_denied;
  if (failure.code == "PermanentRedirect") return Reason::wrong_endpoint;
  if (failure.status == 500) return Reason::server_error;
  // Services share no code for a missing checksum, but their messages name the header.
  const bool is_wrong_checksum = failure.code == "BadDigest" || failure.code == "InvalidDigest";
  if (!is_wrong_checksum && lower(failure.message).contains("content-md5"))
    return Reason::checksum_required;
  return Reason::none;
}

/// Parses Retry-After, given in seconds or as a date on the server's clock. Caps the delay, so that
/// a misbehaving service cannot stall a run for hours.
std::optional<std::chrono::milliseconds> retry_after(const http::Headers& headers) {
  const auto value = headers.find("Retry-After");
  if (!value) return std::nullopt;
  std::chrono::seconds pause{};
  if (const auto seconds = parse_integer<std::int64_t>(*value)) {
    pause = std::chrono::seconds(*seconds);
  } else {
    const auto until = parse_http_date(*value);
    const auto now = parse_http_date(headers.find("Date").value_or(""));
    if (!until || !now) return std::nullopt;
    pause = std::chrono::duration_cast<std::chrono::seconds>(*until - *now);
  }
  return std::clamp(pause, std::chrono::seconds(0), kMaxRetryDelay);
}

}  // namespace

Error no_etag() {
  return Error(Code::corrupted, "the response to a copy has no ETag").with(Outcome::unknown);
}

Error etag_mismatch(const std::string& sent, const std::string& stored) {
  return Error(Code::corrupted, fmt::format("the service stored content with the ETag '{}', but "
                                            "the MD5 of the sent data is {}",
                                            stored, sent))
      .with(Retry::later)
      .with(Outcome::unknown)
      .with_hint("if the service's ETags are not MD5s, set etag=opaque in the URL");
}

Error to_error(const ErrorResponse& failure, const http::Headers& headers) {
  const auto row = std::ranges::find(kCodes, failure.code, &ErrorMapping::code);
  const Code code = row != kCodes.end() ? row->error_code : code_of_status(failure.status);
  std::string message = failure.code;
  if (failure.code.empty()) message = fmt::format("the service returned HTTP {}", failure.status);
  if (failure.code.empty() && failure.status == 404) message = "there is no such object";
  if (!failure.message.empty()) message += ": " + failure.message;
  // The request ID lets the provider find the request in its logs.
  if (const auto id = headers.find("x-amz-request-id")) message += fmt::format(" [{}]", *id);
  Error error =
      Error(code, std::move(message)).with(reason_of(failure)).with_service_code(failure.code);
  if (row != kCodes.end() && !row->hint.empty()) {
    error = std::move(error).with_hint(std::string(row->hint));
  }
  if (const auto pause = retry_after(headers)) error = std::move(error).with_retry_after(*pause);
  // A server error may have occurred after the change was applied.
  if (failure.status >= 500 && code == Code::unavailable) {
    error = std::move(error).with(Outcome::unknown);
  }
  if (code == Code::corrupted) error = std::move(error).with(Retry::later);
  return error;
}

}  // namespace godwit::s3
