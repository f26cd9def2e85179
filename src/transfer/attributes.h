#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "transfer/incoming.h"
#include "world/world.h"

/// The checksums and part boundaries that S3 clients store with an object (decision 53).
/// Source: docs.aws.amazon.com, Amazon S3 User Guide, "Checking object integrity".
namespace godwit::transfer {

/// The values are stored, so they must not change.
enum class ChecksumKind : std::uint8_t { none, crc32, crc32c, crc64nvme, sha1, sha256 };

/// Maximum size of encoded attributes. They are part of a catalog row and of an HTTP header.
inline constexpr std::size_t kMaxAttributesSize = 16 * kKiB;

/// The metadata that marks an object with server-side encryption (objects/encryption.h). The value,
/// the envelope, starts with the size of the plaintext and a comma, and is otherwise opaque.
inline constexpr const char* kEnvelopeMetadata = "godwit-sse";
/// In a group's listing, this character and the envelope follow the ETag of such an object.
inline constexpr char kBeforeEnvelope = '\t';

/// The decoded form of ObjectInfo::attributes. All digests are raw bytes, and CRCs are big-endian.
struct Attributes {
  struct Part {
    Bytes size = 0;
    std::string digest = {};
    bool operator==(const Part&) const = default;
  };

  ChecksumKind kind = ChecksumKind::none;
  std::string digest = {};
  bool is_composite = false;     ///< `digest` covers the parts' digests instead of the data
  std::uint32_t part_count = 0;  ///< 0 unless the object comes from a multipart upload
  std::vector<Part> parts = {};  ///< either `part_count` parts or none
  std::string request = {};      ///< identifies the conditional request that wrote the object
  std::string envelope = {};     ///< a copy of `kEnvelopeMetadata`, for listings

  /// Returns true if the digest is known only at the end of the body: see Incoming::digest.
  [[nodiscard]] bool awaits_digest() const { return kind != ChecksumKind::none && digest.empty(); }
  /// Returns "" for empty attributes. To stay within `kMaxAttributesSize`, omits first the parts'
  /// digests and then the parts.
  [[nodiscard]] std::string encode() const;
  /// Returns empty attributes if `text` is invalid. Ignores trailing data.
  [[nodiscard]] static Attributes decode(std::string_view text);
  bool operator==(const Attributes&) const = default;
};

/// Returns Attributes::envelope, without decoding the parts.
[[nodiscard]] std::string decode_envelope(std::string_view encoded);

/// Completes encoded attributes that await a digest. REQUIRES: `body` has been read to its end.
[[nodiscard]] std::string with_digest(const std::string& encoded, const Incoming& body);

/// An incremental checksum. The digest of ChecksumKind::none is empty.
class Checksummer {
 public:
  explicit Checksummer(ChecksumKind kind);
  ~Checksummer();
  void update(ByteSpan bytes);
  /// Returns the digest. REQUIRES: no `update` follows.
  [[nodiscard]] const std::string& digest();

 private:
  struct State;
  std::unique_ptr<State> state_;
};

[[nodiscard]] bool is_crc(ChecksumKind kind);
/// Returns the checksum of the parts' digests.
[[nodiscard]] std::string composite_digest(ChecksumKind kind,
                                           std::span<const Attributes::Part> parts);
/// Derives the CRC of the whole data from the parts' CRCs. REQUIRES: `is_crc(kind)`.
[[nodiscard]] std::string combined_crc(ChecksumKind kind, std::span<const Attributes::Part> parts);
/// Derives the CRC-32C of two consecutive pieces of data from their own.
[[nodiscard]] std::uint32_t concatenated_crc32c(std::uint32_t first, std::uint32_t second,
                                                Bytes second_size);

/// Passes a body through, and computes its checksum on the I/O threads.
class ChecksummedBody final : public Body {
 public:
  /// `source` must outlive this object.
  ChecksummedBody(World& world, Body& source, ChecksumKind kind)
      : world_(world), source_(source), kind_(kind), checksum_(kind) {}

  [[nodiscard]] Task<std::size_t> read(MutableByteSpan into) override {
    return kind_ == ChecksumKind::none ? source_.read(into) : read_and_hash(into);
  }
  /// REQUIRES: all bytes have been read.
  [[nodiscard]] const std::string& digest() { return checksum_.digest(); }

 private:
  [[nodiscard]] Task<std::size_t> read_and_hash(MutableByteSpan into);

  World& world_;
  Body& source_;
  ChecksumKind kind_;
  Checksummer checksum_;
};

}  // namespace godwit::transfer
