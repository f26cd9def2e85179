#include "gateway/calls/encryption_headers.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>

namespace godwit::gateway {
namespace {

/// The values of the encryption headers, by the rest of their names.
struct EncryptionHeaders {
  std::map<std::string_view, std::string_view> values;

  /// Removes a header, and returns its value or "".
  std::string_view take(std::string_view suffix) {
    const auto node = values.extract(suffix);
    return node ? node.mapped() : "";
  }
};

S3Result<void> apply_customer_key(EncryptionHeaders& headers, const ClientOrigin& origin,
                                  Encryption& encryption) {
  const std::string_view algorithm = headers.take("-customer-algorithm");
  const std::string_view encoded = headers.take("-customer-key");
  const std::string_view digest = headers.take("-customer-key-md5");
  if (algorithm.empty() && encoded.empty() && digest.empty()) return {};
  if (!origin.is_secure)
    return refuse(kInvalidArgument, "a request with a customer key (SSE-C) must use HTTPS");
  const std::string bytes = from_base64(encoded).value_or("");
  if (algorithm.empty() || bytes.size() != coding::kKeySize)
    return refuse(kInvalidArgument, "SSE-C needs an algorithm and a base64-encoded 256-bit key");
  if (algorithm != "AES256") {
    return refuse(S3Code{400, "InvalidEncryptionAlgorithmError"},
                  "the encryption algorithm must be AES256");
  }
  if (digest != to_base64(md5(as_bytes(bytes))))
    return refuse(kInvalidArgument, "the MD5 of the customer key is missing or does not match");
  auto key = std::make_shared<coding::MasterKey>();
  std::ranges::copy(as_bytes(bytes), key->bytes.begin());
  encryption.customer_key = std::move(key);
  return {};
}

}  // namespace

bool has_customer_key(const Request& request) {
  return std::ranges::any_of(request.headers.fields(), [](const http::Headers::Field& field) {
    return field.first.ends_with("-server-side-encryption-customer-key");
  });
}

S3Result<Encryption> parse_encryption_headers(const Request& request, const ClientOrigin& origin,
                                              std::string_view prefix) {
  EncryptionHeaders headers;
  for (const auto& [name, value] : request.headers.fields()) {
    if (name.starts_with(prefix))
      headers.values.emplace(std::string_view(name).substr(prefix.size()), value);
  }
  Encryption encryption;
  if (headers.values.empty()) return encryption;
  GODWIT_CHECK(apply_customer_key(headers, origin, encryption));
  if (const std::string_view algorithm = headers.take(""); !algorithm.empty()) {
    if (encryption.customer_key || request.is_read()) {
      return refuse(kInvalidArgument,
                    fmt::format("{} applies only to a write without a customer key", prefix));
    }
    GODWIT_CHECK(check_encryption_algorithm(algorithm));
    encryption.is_requested = true;
  }
  headers.take("-bucket-key-enabled");  // as in S3, this header affects only SSE-KMS
  for (const auto& [suffix, value] : headers.values) {
    if (value.empty()) continue;
    return refuse(kInvalidArgument,
                  fmt::format("{}{} applies to neither SSE-S3 nor SSE-C", prefix, suffix));
  }
  return encryption;
}

void confirm_encryption(const Call& call) {
  constexpr const char* kDigestHeader = "x-amz-server-side-encryption-customer-key-md5";
  const std::string digest(call.request.headers.find(kDigestHeader).value_or(""));
  const std::string name(digest.empty() ? kEncryptionHeader : kCustomerAlgorithmHeader);
  call.headers.set(name, "AES256");
  if (!digest.empty()) call.headers.set("x-amz-server-side-encryption-customer-key-MD5", digest);
}

void confirm_envelope(const Call& call, std::string_view envelope) {
  if (!envelope.empty() && !Envelope::parse(envelope).value_or(Envelope()).key_id.empty())
    confirm_encryption(call);
}

Task<void> check_read_key(const Call& call, const Object& object, const ObjectInfo& info) {
  GODWIT_CO_CHECK(co_await ObjectKey::open(object.bucket, object.key, envelope_in(info.metadata)));
  confirm_encryption(call);
  co_return Result<void>();
}

Reply put_bucket_encryption(const Call& call) {
  GODWIT_CO_TRY(const Bucket bucket, co_await call.bucket());
  // Refuse a default under which every write would fail.
  GODWIT_CO_CHECK(co_await ObjectKey::create(bucket, bucket.prefix));
  co_return co_await serve_setting(call, kEncryptionSetting);
}

}  // namespace godwit::gateway
