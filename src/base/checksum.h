#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/bytes.h"

namespace godwit {

using Md5Digest = std::array<std::byte, 16>;
using Sha256Digest = std::array<std::byte, 32>;
using Xxh128Digest = std::array<std::byte, 16>;

/// Incremental MD5 (RFC 1321), the hash behind S3 ETags. Not for security.
/// Costs about 1.6 CPU-seconds per GiB, so avoid hashing data whose MD5 is known from an ETag.
class Md5 {
 public:
  /// MD5 block size in bytes.
  static constexpr std::size_t kBlock = 64;

  Md5();
  /// Resumes hashing from a saved `state()` that covers the first `hashed` bytes.
  Md5(const Md5Digest& state, Bytes hashed);
  Md5(Md5&&) noexcept;
  Md5& operator=(Md5&&) noexcept;
  ~Md5();
  void update(ByteSpan bytes);
  /// Returns the intermediate state. Requires that the input so far is a multiple of `kBlock`.
  [[nodiscard]] Md5Digest state() const;
  /// Returns the digest and resets the hasher.
  [[nodiscard]] Md5Digest finish();

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

/// Incremental XXH3-128, for content comparisons where no other system needs the hash.
/// Costs about 0.05 CPU-s per GiB.
class Xxh128 {
 public:
  Xxh128();
  Xxh128(Xxh128&&) noexcept;
  Xxh128& operator=(Xxh128&&) noexcept;
  ~Xxh128();
  void update(ByteSpan bytes);
  [[nodiscard]] Xxh128Digest finish();

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

/// An incremental SHA-1 or SHA-256 (FIPS 180-4).
class Sha {
 public:
  enum class Kind : std::uint8_t { sha1, sha256 };

  explicit Sha(Kind kind);
  Sha(Sha&&) noexcept;
  Sha& operator=(Sha&&) noexcept;
  ~Sha();
  void update(ByteSpan bytes);
  /// Returns the raw digest bytes and resets the hasher.
  [[nodiscard]] std::string finish();

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

[[nodiscard]] Md5Digest md5(ByteSpan bytes);
[[nodiscard]] Sha256Digest sha256(ByteSpan bytes);
/// Computes HMAC-SHA256 (RFC 2104) with one key, whose two blocks are hashed only once.
/// Thread-safe.
class HmacSha256 {
 public:
  explicit HmacSha256(ByteSpan key);
  [[nodiscard]] Sha256Digest of(ByteSpan message) const;

 private:
  struct Pads;
  std::shared_ptr<const Pads> pads_;
};
/// Computes one HMAC-SHA256.
[[nodiscard]] Sha256Digest hmac_sha256(ByteSpan key, ByteSpan message);
/// Computes HMAC-SHA1, for legacy protocols.
[[nodiscard]] std::array<std::byte, 20> hmac_sha1(ByteSpan key, ByteSpan message);

/// Compares two secrets in constant time. An empty `secret` never matches.
[[nodiscard]] bool is_same_secret(std::string_view given, std::string_view secret);

/// Encodes as lower-case hexadecimal.
[[nodiscard]] std::string to_hex(ByteSpan bytes);
/// Decodes the result of `to_hex`. Returns nullopt for any other text.
[[nodiscard]] std::optional<std::string> from_hex(std::string_view hex);
/// Decodes an MD5 digest. REQUIRES: `hex` consists of 32 hexadecimal digits.
[[nodiscard]] Md5Digest md5_from_hex(std::string_view hex);
/// Returns the value of a hexadecimal digit (either case), or -1 for any other character.
[[nodiscard]] int hex_value(char digit);
/// Encodes as padded base64 (RFC 4648 §4).
[[nodiscard]] std::string to_base64(ByteSpan bytes);
/// Decodes canonical padded base64. Returns nullopt for any other input.
[[nodiscard]] std::optional<std::string> from_base64(std::string_view text);

}  // namespace godwit
