#pragma once

#include <fmt/format.h>

#include <cstdint>
#include <string_view>

#include "base/result.h"
#include "store/etag.h"

// Constructors for common errors, so that all store backends use the same messages.
namespace godwit {

/// Returns the error for an object whose ETag is not the required ETag.
[[nodiscard]] inline std::unexpected<Error> version_mismatch() {
  return fail(Code::precondition_failed, "the object has a different version");
}

/// Returns true if `error` says that a request's condition did not hold. Services also answer with
/// 409 or 412 if an object is immutable, leased or archived.
[[nodiscard]] inline bool is_unmet_condition(const Error& error) {
  const std::string& name = error.service_code();
  return error.code() == Code::precondition_failed &&
         (name.empty() || name == "PreconditionFailed" || name == "ConditionalRequestConflict");
}

[[nodiscard]] inline std::unexpected<Error> no_such_upload() {
  return fail(Code::not_found, "there is no such upload");
}

/// Returns the error for a part that is passed to `Multipart::complete` but is missing or replaced.
[[nodiscard]] inline std::unexpected<Error> part_mismatch(std::uint32_t number) {
  return fail(Code::invalid_argument,
              fmt::format("part {} does not match an uploaded part", number));
}

/// Checks the MD5 of received data against `PutOptions::content_etag`, if that ETag is a plain MD5.
/// Errors: corrupted, retryable.
[[nodiscard]] inline Result<void> check_md5(std::string_view content_etag,
                                            std::string_view md5_hex) {
  const auto expected = ContentEtag::parse(content_etag);
  if (!expected || expected->parts > 0 || expected->md5_hex == md5_hex) return {};
  return fail(
      Error(Code::corrupted, "the received data does not match its checksum").with(Retry::later));
}

}  // namespace godwit
