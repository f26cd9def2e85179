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

}  // namespace

S3Error::S3Error(const Error& error) : code(s3_code_of(error.code())), message(error.to_string()) {}

}  // namespace godwit::gateway
