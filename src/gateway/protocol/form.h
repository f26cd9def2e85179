#pragma once

#include <string>

#include "gateway/protocol/request.h"

/// Parses browser uploads (POST Object) and checks their policies. Does no I/O.
/// Sources: RFC 7578; docs.aws.amazon.com, Amazon S3 API Reference, "POST Object", "POST Policy".
namespace godwit::gateway {

inline constexpr S3Code kMalformedPost{400, "MalformedPOSTRequest"};
inline constexpr S3Code kInvalidPolicyDocument{400, "InvalidPolicyDocument"};

/// Returns true if `request` posts an HTML form to a bucket.
[[nodiscard]] bool is_form_upload(const Request& request);

/// The file sizes that a form's policy allows.
struct SizeRange {
  Bytes min = 0;
  Bytes max = 5 * kGiB;
};

/// The part of a multipart/form-data body that precedes the file's data.
struct Form {
  /// Limit on the fields before the file, and on the ignored fields after the file.
  static constexpr Bytes kMaxFieldsSize = 32 * kKiB;

  Query fields;           ///< with lower-case names, and with "${filename}" replaced in the key
  std::string delimiter;  ///< the bytes that end the file
  std::size_t file_offset = 0;

  /// Parses the first bytes of a body. Errors: MalformedPOSTRequest; InvalidArgument without a key.
  [[nodiscard]] static S3Result<Form> parse(std::string_view content_type, std::string_view body);

  /// Returns the value of a field, or "".
  [[nodiscard]] std::string_view field(std::string_view name) const;
  /// Returns true if the form has a policy or any part of a signature.
  [[nodiscard]] bool has_credentials() const;
  /// Checks that the policy has not expired, that all its conditions hold, and that each field has
  /// a condition. Does not check the signature. Errors: InvalidPolicyDocument, AccessDenied.
  [[nodiscard]] S3Result<SizeRange> check_policy(const std::string& bucket, WallTime now) const;
  /// Returns the PutObject request that is equivalent to `post` with this form.
  /// Errors: InvalidArgument, MalformedXML.
  [[nodiscard]] S3Result<Request> to_put(Request post) const;
};

}  // namespace godwit::gateway
