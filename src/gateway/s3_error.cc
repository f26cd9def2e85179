#include "gateway/s3_error.h"

namespace godwit::gateway {
namespace {

S3Code s3_code_of(Code code) {
  switch (code) {
    case Code::invalid_argument: return kInvalidRequest;
    case Code::limit_exceeded: return kEntityTooLarge;
    case Code::unsupported: return kNotImplemented;
    case Code::throttled: return kSlowDown;
    case Code::corrupted:
    case Code::internal: return kInternalError;
    // These describe a store, because callers map the errors that concern the client's object.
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

}  // namespace

S3Error::S3Error(const Error& error) : code(s3_code_of(error.code())), message(error.to_string()) {}

}  // namespace godwit::gateway
