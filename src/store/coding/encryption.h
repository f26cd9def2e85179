#pragma once

#include <array>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/bytes.h"

/// Authenticated encryption of bodies.
///
/// An encrypted body is a header of `kEncryptionHeaderSize` bytes (magic, key ID, salt) followed by
/// 64 KiB chunks, each encrypted with AES-256-GCM (NIST SP 800-38D). Every body has its own key,
/// derived with HKDF-SHA256 (RFC 5869) from the master key and a unique 32-byte salt. A chunk
/// consists of the nonce prefix, the ciphertext and the tag. The nonce is the prefix, the chunk
/// number and a last-chunk flag. This is the STREAM construction (Hoang, Reyhanitabar, Rogaway,
/// Vizár: Online Authenticated-Encryption and its Nonce-Reuse Misuse-Resistance, 2015), segmented
/// as in Tink's AES-GCM-HKDF streaming. It detects modified, reordered, missing and truncated
/// chunks, and allows decrypting any chunk on its own.
///
/// Each process picks its own random prefix for a body. A process that resumes an interrupted
/// upload therefore reuses no nonce, even if the data has changed.
namespace godwit::coding {

inline constexpr std::size_t kKeySize = 32;
using KeyBytes = std::array<std::byte, kKeySize>;
using Salt = std::array<std::byte, 32>;
using NoncePrefix = std::array<std::byte, 7>;

/// Replaces the second half of a random `salt` with the first 16 bytes of the SHA-256 of its first
/// half and `name`. Keys are derived from the salt, so nobody can bind a ciphertext to another
/// name.
void bind_salt(Salt& salt, std::string_view name);
/// Returns true if `bind_salt` has bound `salt` to `name`.
[[nodiscard]] bool is_bound_to(const Salt& salt, std::string_view name);

/// A master key and its ID. The key is wiped on destruction.
struct MasterKey {
  std::string id;
  KeyBytes bytes{};

  MasterKey() = default;
  MasterKey(const MasterKey&) = default;
  MasterKey& operator=(const MasterKey&) = default;
  ~MasterKey();
};

/// Identifies a body's encryption key: the master key's ID and the salt.
struct EncryptionParams {
  std::string key_id;  ///< at most kMaxKeyIdLength bytes
  Salt salt{};
};
inline constexpr std::size_t kMaxKeyIdLength = 32;

inline constexpr Bytes kChunkSize = 64 * kKiB;
inline constexpr Bytes kTagSize = 16;
/// Encryption overhead per chunk.
inline constexpr Bytes kChunkOverhead = sizeof(NoncePrefix) + kTagSize;
inline constexpr Bytes kEncryptedChunkSize = kChunkSize + kChunkOverhead;
inline constexpr Bytes kEncryptionHeaderSize = 8 + kMaxKeyIdLength + sizeof(Salt);

/// Returns the number of chunks for `size` bytes. Only the last chunk may be short, and an empty
/// body has one empty chunk.
[[nodiscard]] constexpr std::uint64_t chunks_of(Bytes size) {
  return size == 0 ? 1 : size / kChunkSize + (size % kChunkSize == 0 ? 0 : 1);
}
/// Returns the decrypted size of an encrypted body. Errors: corrupted for an impossible size.
[[nodiscard]] Result<Bytes> decrypted_size(Bytes encrypted);

[[nodiscard]] std::string encryption_header(const EncryptionParams& encryption);
/// Parses the first `kEncryptionHeaderSize` bytes of a body. Returns nullopt for any other bytes.
[[nodiscard]] std::optional<EncryptionParams> parse_encryption_header(std::string_view header);

/// The position of a chunk in its body.
struct ChunkPosition {
  std::uint64_t number = 0;  ///< from 0 to below 2^32, which covers 256 TiB
  bool last = false;
};

/// Encrypts and decrypts the chunks of one body. Not thread-safe.
class ChunkCipher {
 public:
  ChunkCipher(const MasterKey& key, const EncryptionParams& encryption);
  ChunkCipher(ChunkCipher&&) noexcept;
  ~ChunkCipher();

  /// Encrypts a chunk and appends it to `encrypted`.
  /// REQUIRES: the combination of `prefix` and `position` was never used before.
  void encrypt(const NoncePrefix& prefix, ChunkPosition position, ByteSpan plain,
               std::string& encrypted);
  /// Decrypts a chunk and appends it to `plain`. Errors: corrupted, with nothing appended.
  [[nodiscard]] Result<void> decrypt(ChunkPosition position, ByteSpan encrypted,
                                     std::string& plain);

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

/// Encrypts a short text that accompanies a body, under a separate key derived from the same salt.
/// The nonce is fixed, so each salt must encrypt only one text.
[[nodiscard]] std::string encrypt_text(const MasterKey& key, const EncryptionParams& encryption,
                                       std::string_view text);
/// Decrypts the output of `encrypt_text`. Errors: corrupted.
[[nodiscard]] Result<std::string> decrypt_text(const MasterKey& key,
                                               const EncryptionParams& encryption,
                                               ByteSpan encrypted);

}  // namespace godwit::coding
