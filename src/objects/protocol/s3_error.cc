#include "objects/protocol/s3_error.h"

#include <fmt/format.h>

#include <cctype>

namespace godwit::objects {
namespace {

S3Code s3_code_of(const Error& error) {
  if (error.code() == Code::not_found && error.reason() == Reason::bucket_deleted)
    return kNoSuchBucket;
  if (error.reason() == Reason::writes_lost) return kAccessDenied;  // No SDK retries this.
  switch (error.code()) {
    case Code::invalid_argument: return kInvalidRequest;
    case Code::limit_exceeded: return kEntityTooLarge;
    case Code::unsupported: return kNotImplemented;
    case Code::throttled: return kSlowDown;
    case Code::corrupted:
    case Code::internal: return kInternalError;
    // Callers map errors about the client's object earlier, so here these mean a store failure.
    case Code::not_found:
    case Code::precondition_failed:
    case Code::permission_denied:
    case Code::no_space:
    case Code::unavailable:
    case Code::timed_out:
    case Code::cancelled: return kUnavailable;
  }
  std::unreachable();
}

/// Returns `text`, or a generic message if `text` would disclose a URL or an absolute path.
std::string redacted(const std::string& text) {
  for (std::size_t at = text.find('/'); at != std::string::npos; at = text.find('/', at + 1)) {
    if (at == 0 || std::isalnum(static_cast<unsigned char>(text[at - 1])) == 0)
      return "the store cannot accept this key or this request";
  }
  return text;
}

/// Returns the text for the client. The messages of stores can name paths, hosts and buckets, so a
/// message is passed on only if it explains what is wrong with the request.
std::string client_message(S3Code code, const Error& error) {
  if (code == kNoSuchKey) return "there is no such object";
  if (code == kNoSuchUpload) return "there is no such upload";
  if (code == kPreconditionFailed) return "a precondition failed";
  const bool is_about_request = code.status < 500 || code == kNotImplemented;
  if (is_about_request) return redacted(error.message());
  const char* const effect =
      error.outcome() == Outcome::not_applied ? "had no effect" : "may have taken effect";
  if (error.reason() == Reason::hole)
    return fmt::format("no reachable store has the object's data, and the request {}", effect);
  return fmt::format("the request failed ({}) and {}: the server's log has the details",
                     to_string(error.code()), effect);
}

}  // namespace

S3Error::S3Error(const Error& error) : S3Error(s3_code_of(error), error) {}

S3Error::S3Error(S3Code s3_code, const Error& error)
    : code(s3_code), message(client_message(s3_code, error)), cause(error) {}

Error S3Error::to_error() const {
  if (cause) return *cause;
  if (code == kQuotaExceeded) return {Code::no_space, message};
  switch (code.status) {
    case 403:
    case 409:
    case 412: return {Code::precondition_failed, message};
    case 404: return {Code::not_found, message};
    case 500: return {Code::internal, message};
    case 501: return {Code::unsupported, message};
    case 503: return {Code::unavailable, message};
    default: return {Code::invalid_argument, message};
  }
}

}  // namespace godwit::objects
