#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "store/store.h"

namespace godwit::transfer {

/// A part of a client's multipart upload.
struct UploadedPart {
  std::uint32_t number = 0;
  Bytes size = 0;
  std::string etag = {};    ///< the MD5 of the data
  std::uint64_t token = 0;  ///< random; distinguishes the attempts to upload the part
  WallTime modified{};
  std::string attributes = {};  ///< the checksum, as encoded Attributes; only in the part's record
};

/// The parts from which a completion creates its object. The parts are objects of the group.
struct Uploaded {
  std::string id;
  std::uint64_t token = 0;  ///< random; distinguishes the attempts to complete the upload
  std::string etag = {};    ///< the object's ETag
  std::vector<UploadedPart> parts = {};

  [[nodiscard]] Bytes size() const;
};

/// The source of a copy within one group. Each store takes the bytes from its own copy of the
/// source, so none travels between sites. A group that cannot do so fails with unsupported.
struct Origin {
  std::string key;         ///< as for a read, so perhaps the key of an older version
  std::uint64_t time = 0;  ///< of the expected version
  std::string etag;        ///< likewise
  ByteRange range;
  std::string body_id = {};  ///< replaces the first three members once the primary has set it
};

/// The body of a client's write. Its length may be unknown.
struct Incoming {
  Body* body = nullptr;
  std::optional<Bytes> size;  ///< the declared size, if any
  /// If true, the object's ETag must be its MD5, so the body is sent in one PUT if the size allows.
  bool s3_etag = false;
  /// The ETag, if known in advance. If the ETag is an MD5, a body with another MD5 fails the write.
  std::string etag = {};
  /// False when memory is short. The body is then streamed in one put and cannot be sent to a
  /// second store.
  bool may_buffer = true;
  const Uploaded* uploaded = nullptr;  ///< if set, the data comes from here, not from `body`
  std::optional<Origin> origin = {};   ///< likewise
  /// If not empty, `body` is sent in parts of these sizes (see `part_sizes_of`), so that the object
  /// gets the ETag of a multipart upload with the same parts. Requires `size` and `s3_etag`.
  std::vector<Bytes> part_sizes = {};
  /// If set, makes reads of `body` fail, so that a slow client cannot delay a cancellation.
  std::function<void()> interrupt = {};
  /// Returns the checksum that the write's Attributes await, once `body` has been read to its end.
  std::function<std::string()> digest = {};
  /// If set, returns the write's final encoded Attributes, once `body` has been read to its end.
  /// Their envelope replaces the preliminary one in the write's metadata.
  std::function<std::string()> seal = {};
};

/// An incoming body whose first bytes have been read into memory.
struct PrefetchedBody {
  Incoming rest;          ///< the unread remainder
  std::string begun;      ///< the bytes read so far
  bool is_whole = false;  ///< `begun` holds the entire body

  /// Returns true if bytes remain in `rest.body`, which can be read only once.
  [[nodiscard]] bool is_stream() const { return !is_whole && rest.body != nullptr; }
};

/// Bodies smaller than this are buffered in memory.
inline constexpr Bytes kMaxBufferedBody = 8 * kMiB;

/// Buffers up to `kMaxBufferedBody` bytes of the body, or nothing if the body will be streamed in
/// one put. Errors: the body's error; invalid_argument if a whole body differs from its declared
/// size.
[[nodiscard]] Task<PrefetchedBody> prefetch_body(const Incoming& incoming);

/// Writes a body to `store`: in one PUT if buffered or if the ETag must be an MD5, otherwise in
/// parts as the data arrives, buffering a few parts. A fully buffered body can be written again.
/// REQUIRES: `body.rest` has neither `uploaded` nor an `origin`.
/// Errors: as for Store::put; the body's error; invalid_argument on a size mismatch; limit_exceeded
/// for a large body of unknown length if the store does not support multipart uploads.
[[nodiscard]] Task<PutResult> put_body(const Context& context, Store& store, const std::string& key,
                                       PrefetchedBody& body, PutOptions options);

/// Returns the part sizes that a replica's upload must use to get the same ETag as this body, or an
/// empty list if no particular sizes are needed.
[[nodiscard]] std::vector<Bytes> part_sizes_of(const PrefetchedBody& body);

}  // namespace godwit::transfer
