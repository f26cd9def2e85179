#pragma once

#include "gateway/calls/call.h"
#include "objects/encryption.h"

/// The HTTP side of server-side encryption. objects/encryption.h does the work.
namespace godwit::gateway {

inline constexpr std::string_view kEncryptionHeader = "x-amz-server-side-encryption";
inline constexpr std::string_view kSourceEncryptionHeader =
    "x-amz-copy-source-server-side-encryption";
inline constexpr std::string_view kCustomerAlgorithmHeader =
    "x-amz-server-side-encryption-customer-algorithm";

/// Returns true if the request has a customer's key for its object or for its source.
[[nodiscard]] bool has_customer_key(const Request& request);
/// Parses the headers that start with `prefix`, which is one of the
/// first two names above. Errors: InvalidArgument, also for a customer's key without TLS;
/// InvalidEncryptionAlgorithmError; NotImplemented.
[[nodiscard]] S3Result<Encryption> parse_encryption_headers(const Request& request,
                                                            const ClientOrigin& origin,
                                                            std::string_view prefix);
/// Adds the response headers that confirm the encryption of the request's object.
void confirm_encryption(const Call& call);
/// Calls `confirm_encryption` for an object or a part that has the `envelope` of SSE-S3.
void confirm_envelope(const Call& call, std::string_view envelope);

/// Returns true if a read of `object` must call `check_read_key`.
[[nodiscard]] inline bool involves_key(const Bucket& bucket, const ObjectInfo& object) {
  return bucket.encryption.customer_key || !envelope_in(object.metadata).empty();
}
/// Checks that the request can decrypt `object`, and confirms the encryption. Call before the
/// response reveals anything about the object. Errors: see `ObjectKey::open`.
[[nodiscard]] Task<void> check_read_key(const Call& call, const Object& object,
                                        const ObjectInfo& info);

[[nodiscard]] Reply put_bucket_encryption(const Call& call);

}  // namespace godwit::gateway
