#pragma once

#include <memory>
#include <span>
#include <string>

#include "base/checksum.h"
#include "store/coding/encryption.h"
#include "transfer/attributes.h"

/// The stored form of an encrypted object: a sequence of parts, each encrypted on its own, so that
/// a store can join the parts without a key. A part consists of the chunks of
/// store/coding/encryption.h, whose nonce prefix starts with the part's number. Three bytes before
/// each chunk hold its last-chunk flag and its size, so a reader needs no list of the parts.
namespace godwit::objects {

/// Returns the stored size of a part of `size` bytes. An empty part stays empty.
[[nodiscard]] Bytes encrypted_size(Bytes size);

/// Encrypts one part while it is read. Reads the plaintext to its end, where a client's body is
/// verified, before it returns the last chunk.
class EncryptingBody final : public Body {
 public:
  /// REQUIRES: `plain.size` is set, and `plain.body` outlives this object.
  EncryptingBody(World& world, const coding::MasterKey& key, std::uint32_t part,
                 transfer::Incoming plain);

  [[nodiscard]] Task<std::size_t> read(MutableByteSpan into) override;
  /// Describes this body for a write.
  [[nodiscard]] transfer::Incoming incoming();
  /// Returns the plaintext's MD5 in hexadecimal. Call once, at the end of the body.
  [[nodiscard]] std::string md5() { return to_hex(md5_.finish()); }

 private:
  void encrypt(ByteSpan bytes);

  World& world_;
  coding::ChunkCipher cipher_;
  coding::NoncePrefix prefix_{};
  transfer::Incoming plain_;
  Bytes left_ = *plain_.size;
  std::uint64_t chunk_ = 0;
  bool has_ended_ = false;
  Md5 md5_;
  std::string buffer_;
  std::string_view unread_;  ///< of `buffer_`
};

/// The stored bytes that hold a range of the plaintext.
struct EncryptedRange {
  std::optional<ByteRange> stored = {};  ///< absent: from the start of the object
  std::uint64_t first_chunk = 0;         ///< within its part
  Bytes skip = 0;                        ///< decrypted bytes before the range
  Bytes size = 0;
  bool ends_with_source = false;  ///< no stored bytes follow the range's last chunk
};
/// Locates `range` in an object of `size` bytes. Unless the sizes of `parts` add up to `size`, the
/// object is read from its start. REQUIRES: `range` lies within the object.
[[nodiscard]] EncryptedRange locate_encrypted(ByteRange range, Bytes size,
                                              std::span<const transfer::Attributes::Part> parts);

/// Returns the plaintext of `range`, given its `stored` bytes. Only authenticated bytes are
/// returned. Errors of the body: those of `stored`; corrupted.
[[nodiscard]] std::unique_ptr<Body> decrypt_body(const coding::MasterKey& key,
                                                 std::unique_ptr<Body> stored,
                                                 const EncryptedRange& range);

}  // namespace godwit::objects
