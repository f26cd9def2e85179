#pragma once

#include <optional>
#include <string>

#include "godwit/object.h"
#include "store/coding/frames.h"
#include "store/coding/key_file.h"

namespace godwit::coding {

/// A body's encoding, stored in the object's user metadata. `godwit-coding` is "zstd",
/// "aes-256-gcm", "gzip+aes-256-gcm" or similar. `godwit-size` and `godwit-etag` describe the
/// plaintext, if known when the put started. For an encrypted body, these two values are encrypted
/// in `godwit-sealed` ("KEYID:BASE64" of salt and ciphertext), because a visible MD5 would
/// let an attacker confirm a guess of the content.
struct EncodingInfo {
  Compression compression = Compression::none;
  std::optional<EncryptionParams> encryption;
  std::optional<Bytes> size;
  std::string etag;  ///< empty if unknown
  /// Random text that follows another colon in the `godwit-sealed` of a copy. A copy has the salt
  /// of its source, so this text varies the field's key, and binds the copy to its new name.
  std::string copy_nonce = {};
};

/// Returns the key under which the object at `key` is normally first encrypted: for an older
/// version, the client's key, and otherwise `key` itself.
[[nodiscard]] std::string_view bound_name(std::string_view key);

/// Adds `encoding` to `metadata`. `keys` must contain the key named by `encoding.encryption`.
void write_encoding(const EncodingInfo& encoding, const KeyRing* keys, Metadata& metadata);

/// Marks a body that is stored unchanged, if the body begins like a compressed body and `metadata`
/// has no user fields. A reader would otherwise take it for a body that has lost its metadata.
void mark_unencoded(std::string_view beginning, Metadata& metadata);

/// Removes the encoding fields from `metadata` and returns them, or nullopt if the body is not
/// encoded. Errors: unsupported for an unknown encoding; permission_denied without the key;
/// corrupted if a field is malformed.
[[nodiscard]] Result<std::optional<EncodingInfo>> extract_encoding(const KeyRing* keys,
                                                                   Metadata& metadata);

/// Fails with invalid_argument if a new object's `metadata` already has encoding fields, because
/// readers would try to decode the body.
[[nodiscard]] Result<void> check_not_encoded(const Metadata& metadata);

}  // namespace godwit::coding
