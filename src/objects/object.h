#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "objects/bucket.h"

namespace godwit::objects {

/// A single byte range from a `Range` header (RFC 9110 §14.1.2).
struct RequestedRange {
  std::optional<Bytes> first;  ///< absent for a suffix range (the last `size` bytes)
  Bytes size = 0;

  /// Clamps the range to an object of `object` bytes. Returns nullopt if it is unsatisfiable.
  [[nodiscard]] std::optional<ByteRange> within(Bytes object) const;
};
/// Parses a `Range` header. Returns nullopt for invalid or multiple ranges; the whole object is
/// then sent, as in S3.
[[nodiscard]] std::optional<RequestedRange> parse_range(std::string_view text);

/// The object that a client's request addresses. Every front end reads and writes through this
/// type. Errors: those of `GroupInterface`. Thread safety: event loop thread only.
struct Object {
  Bucket bucket;
  std::string key;  ///< from `Bucket::key_of`, so valid and with the bucket's prefix
  /// The version to read or delete (versions.h). Empty: the current version. Reads of a delete
  /// marker fail with not_found.
  std::string version_id = {};
  bool bypasses_governance = false;  ///< a delete of the version overrides a governance retention

  /// Returns the object's attributes, with a null body. Needs no customer key: see `reveal`.
  [[nodiscard]] Task<group::ReadResult> head(const Context& context) const;
  /// Opens the object or a range of it. The body is null if the range is unsatisfiable. A suffix
  /// range costs an extra HEAD, since stores need an offset. Decrypts an encrypted object.
  /// Errors: also those of `ObjectKey::open`.
  [[nodiscard]] Task<group::ReadResult> open(const Context& context,
                                             std::optional<RequestedRange> range) const;
  /// Names `range`, or else all, of the version that `head` has `found`, as the source of a copy.
  /// Returns nullopt if that version is encrypted, or does not have the range.
  [[nodiscard]] std::optional<transfer::Origin> origin_of(const group::ReadResult& found,
                                                          std::optional<ByteRange> range) const;
  /// Writes the object, encrypted if `bucket.encrypts()`. Fails with QuotaExceeded before reading a
  /// body that exceeds the quota.
  [[nodiscard]] S3Task<Receipt> put(const Context& context, const transfer::Incoming& body,
                                    const WriteParams& options) const;
  /// Deletes the object, which in a versioned bucket adds a delete marker. With a `version_id`,
  /// deletes that version or marker permanently, or fails with AccessDenied if it is locked.
  /// Succeeds if the object or the version does not exist.
  [[nodiscard]] S3Task<Receipt> remove(const Context& context, const WriteParams& options) const;
};

}  // namespace godwit::objects
