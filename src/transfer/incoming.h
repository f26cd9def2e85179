#pragma once

#include <optional>
#include <string>
#include <vector>

#include "store/store.h"

namespace godwit::transfer {

/// The data of a client's multipart upload, whose parts are already in one store.
struct Uploaded {
  std::string store;  ///< the store's name in the group
  UploadId upload;
  std::vector<PartInfo> parts;

  [[nodiscard]] Bytes size() const;
};

/// The body of a client's write. Its length may be unknown.
struct Incoming {
  Body* body = nullptr;
  std::optional<Bytes> size;  ///< the declared size, if any
  /// Gives the object its MD5 as the ETag, by using a single put if the size allows.
  bool s3_etag = false;
  /// The ETag, if known in advance. If it is an MD5, a mismatch fails the write at the body's end.
  std::string etag = {};
  /// False when memory is short. The body is then streamed in one put and cannot be sent to a
  /// second store.
  bool may_buffer = true;
  const Uploaded* uploaded = nullptr;  ///< replaces `body` if set
};

/// An incoming body whose first bytes have been read into memory.
struct PrefetchedBody {
  Incoming rest;          ///< the unread remainder
  std::string begun;      ///< the bytes read so far
  bool is_whole = false;  ///< `begun` holds the entire body
};

/// Bodies smaller than this are buffered in memory.
inline constexpr Bytes kMaxBufferedBody = 8 * kMiB;

/// Buffers up to `kMaxBufferedBody` bytes of the body, or nothing if the body will be streamed in
/// one put. Errors: the body's error; invalid_argument if a whole body differs from its declared
/// size.
[[nodiscard]] Task<PrefetchedBody> prefetch_body(const Incoming& incoming);

/// Writes a body to `store`: in one put if it is buffered or needs an MD5 ETag, otherwise in parts
/// as it arrives. Buffers a few parts (see `part_of_unknown_body`). A whole body can be put again.
/// Errors: as for Store::put; the body's error; invalid_argument on a size mismatch; limit_exceeded
/// for a large body of unknown length if the store has no multipart uploads.
[[nodiscard]] Task<PutResult> put_body(const Context& context, Store& store, const std::string& key,
                                       PrefetchedBody& body, PutOptions options);

/// Returns the part sizes that a replica's upload must use to get the same ETag as this body, or an
/// empty list if no particular sizes are needed.
[[nodiscard]] std::vector<Bytes> part_sizes_of(const PrefetchedBody& body);

}  // namespace godwit::transfer
