#include "store/coding/encoding_info.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/checksum.h"
#include "base/integer.h"
#include "base/text.h"
#include "store/object.h"
#include "store/shard.h"

namespace godwit::coding {
namespace {

constexpr const char* kCoding = "godwit-coding";
constexpr const char* kSize = "godwit-size";
constexpr const char* kEtag = "godwit-etag";
constexpr const char* kEncryptedField = "godwit-sealed";
constexpr std::string_view kAes = "aes-256-gcm";
/// Stands for an unknown plaintext size in the encrypted "SIZE ETAG" metadata value.
constexpr std::string_view kUnknown = "-";

std::string name_of(const EncodingInfo& encoding) {
  std::string name;
  if (encoding.compression != Compression::none) name = to_string(encoding.compression);
  if (encoding.encryption) name += (name.empty() ? "" : "+") + std::string(kAes);
  return name;
}

std::unexpected<Error> bad_encoding(const std::string& what) {
  return fail(Code::corrupted, "the object's encoding metadata is invalid: " + what);
}

std::optional<std::string> take(Metadata& metadata, const char* name) {
  auto found = metadata.user.extract(name);
  if (!found) return std::nullopt;
  return std::move(found.mapped());
}

Result<void> read_size(std::string_view text, EncodingInfo& encoding) {
  encoding.size = parse_integer<Bytes>(text);
  if (!encoding.size) return bad_encoding("bad size");
  return {};
}

Result<void> read_names(std::string_view names, EncodingInfo& encoding) {
  const std::string_view first = names.substr(0, names.find('+'));
  const std::string_view rest =
      first.size() == names.size() ? std::string_view() : names.substr(first.size() + 1);
  if (first == to_string(Compression::zstd)) encoding.compression = Compression::zstd;
  if (first == to_string(Compression::gzip)) encoding.compression = Compression::gzip;
  if (first == kAes || rest == kAes) encoding.encryption.emplace();
  if (name_of(encoding) == names) return {};
  return fail(Error(Code::unsupported, fmt::format("the body has the unknown encoding '{}'", names))
                  .with_hint("a newer godwit may have written the object"));
}

/// Returns the parameters that encrypt `godwit-sealed`. Each salt must encrypt only one text.
EncryptionParams sealing_params(const EncodingInfo& encoding) {
  EncryptionParams params = *encoding.encryption;
  if (!encoding.copy_nonce.empty())
    params.salt = hmac_sha256(params.salt, as_bytes(encoding.copy_nonce));
  return params;
}

/// Parses "KEYID:BASE64[:NONCE]", where BASE64 holds the salt and the encrypted "SIZE ETAG[
/// ATTRIBUTES]". Adds any attributes to `metadata`.
Result<void> read_encrypted(const std::optional<std::string>& value, const KeyRing* keys,
                            EncodingInfo& encoding, Metadata& metadata) {
  const std::size_t colon = value ? value->find(':') : std::string::npos;
  if (colon == std::string::npos) return bad_encoding("bad key id");
  EncryptionParams& encryption = *encoding.encryption;
  encryption.key_id = value->substr(0, colon);
  if (!check_key_id(encryption.key_id)) return bad_encoding("bad key id");
  std::string_view fields = std::string_view(*value).substr(colon + 1);
  const auto bytes = from_base64(take_until(fields, ':'));
  encoding.copy_nonce = fields;
  if (!bytes || bytes->size() < encryption.salt.size()) return bad_encoding("bad salt");
  std::ranges::copy(as_bytes(*bytes).first(encryption.salt.size()), encryption.salt.begin());
  if (keys == nullptr) {
    return fail(
        Error(Code::permission_denied, fmt::format("the object is encrypted with key '{}', and the "
                                                   "store was opened without a key file",
                                                   encryption.key_id))
            .with_hint("add encryption_key_file = \"FILE\" to the store"));
  }
  GODWIT_TRY(const MasterKey* key, keys->find(encryption.key_id));
  GODWIT_TRY(const std::string text,
             decrypt_text(*key, sealing_params(encoding),
                          as_bytes(*bytes).subspan(encryption.salt.size())));
  if (!text.contains(' ')) return bad_encoding("bad size");
  std::string_view rest = text;
  const std::string_view size = take_until(rest, ' ');
  encoding.etag = take_until(rest, ' ');
  metadata.user.erase(kAttributesMetadata);
  if (!rest.empty()) metadata.user[kAttributesMetadata] = rest;
  return size == kUnknown ? Result<void>() : read_size(size, encoding);
}

std::string encrypted_value(const EncodingInfo& encoding, const MasterKey& key,
                            const std::optional<std::string>& attributes) {
  std::string text = encoding.size ? std::to_string(*encoding.size) : std::string(kUnknown);
  text += " " + encoding.etag;
  if (attributes) text += " " + *attributes;
  const std::string bytes = std::string(as_text(encoding.encryption->salt)) +
                            encrypt_text(key, sealing_params(encoding), text);
  return fmt::format("{}:{}{}{}", encoding.encryption->key_id, to_base64(as_bytes(bytes)),
                     encoding.copy_nonce.empty() ? "" : ":", encoding.copy_nonce);
}

}  // namespace

std::string_view bound_name(std::string_view key) {
  constexpr std::string_view kHistory = "versions/";
  std::string_view name = internal_name(key);
  if (!name.starts_with(kHistory)) return key;
  name.remove_prefix(kHistory.size());
  return name.substr(0, name.rfind("/~"));
}

void write_encoding(const EncodingInfo& encoding, const KeyRing* keys, Metadata& metadata) {
  metadata.user[kCoding] = name_of(encoding);
  if (encoding.encryption) {
    // Like the ETag, the checksums of the plaintext would confirm a guess of the content.
    const auto attributes = take(metadata, kAttributesMetadata);
    metadata.user[kEncryptedField] =
        encrypted_value(encoding, *keys->find(encoding.encryption->key_id).value(), attributes);
    return;
  }
  if (encoding.size) metadata.user[kSize] = std::to_string(*encoding.size);
  if (!encoding.etag.empty()) metadata.user[kEtag] = encoding.etag;
}

void mark_unencoded(std::string_view beginning, Metadata& metadata) {
  if (metadata.user.empty() && compression_of(beginning) != Compression::none)
    metadata.user[kSize] = kUnknown;
}

Result<std::optional<EncodingInfo>> extract_encoding(const KeyRing* keys, Metadata& metadata) {
  const auto coding = take(metadata, kCoding);
  const auto size = take(metadata, kSize);
  const auto etag = take(metadata, kEtag);
  const auto encrypted = take(metadata, kEncryptedField);
  if (!coding) return std::nullopt;
  EncodingInfo encoding;
  GODWIT_CHECK(read_names(*coding, encoding));
  if (encoding.encryption) {
    GODWIT_CHECK(read_encrypted(encrypted, keys, encoding, metadata));
    return encoding;
  }
  if (size) GODWIT_CHECK(read_size(*size, encoding));
  encoding.etag = etag.value_or("");
  return encoding;
}

Result<void> check_not_encoded(const Metadata& metadata) {
  if (!metadata.user.contains(kCoding)) return {};
  return fail(Error(Code::invalid_argument, "the object is already compressed or encrypted")
                  .with_hint("open the source store with its compression or its "
                             "encryption_key_file"));
}

}  // namespace godwit::coding
