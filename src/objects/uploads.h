#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "objects/object.h"
#include "transfer/attributes.h"
#include "world/failure_log.h"
#include "world/key_locks.h"
#include "world/signal.h"

namespace godwit::objects {

/// A request to complete a multipart upload.
struct Completion {
  std::vector<PartInfo> parts;     ///< numbers and ETags, in ascending order
  std::optional<Bytes> size = {};  ///< the object's size, if the client has declared it
  /// Returns the write's precondition. May be null. Not called for a repeated completion.
  std::function<S3Task<std::optional<Expected>>()> precondition = {};
  // The checksums that the client expects, of the object and of each part by its number.
  transfer::Attributes checksum = {};
  std::map<std::uint32_t, transfer::Attributes> part_checksums = {};
  std::optional<bool> is_composite = {};  ///< the type of checksum, if the client has named it
  /// Returns the object's retention, given the one with which the upload was created. May be null.
  /// Not called for an upload without a retention, which gets the bucket's default.
  std::function<Task<Retention>(Retention)> final_retention = {};
};

/// The result of a completion.
struct CompletedUpload {
  Receipt receipt;
  transfer::Attributes checksum;
};

/// The parts of an open upload, ordered by number.
struct UploadParts {
  std::vector<transfer::UploadedPart> parts;
  transfer::Attributes checksum;  ///< the kind and type with which the upload was created
};

/// Multipart uploads (decision 48). Each step is an ordinary write of the group, so a part is as
/// durable as an object, and any node can continue an upload.
///
/// All keys include the bucket's prefix. An upload ID is valid only together with its key.
/// Errors of all calls: those of the group; NoSuchUpload if the upload is not open.
/// Sizes, ETags and checksums describe the plaintext. The parts of an upload with a customer's key
/// need that key, as does the completion if a part has a checksum.
/// Use only on the event loop thread. Await `stop` before closing the groups.
class Uploads {
 public:
  /// Both arguments must outlive this object.
  Uploads(World& world, LogSink& log) : world_(world), failures_(world, log) {}

  /// Starts an upload, and returns its ID. Uses the metadata, lock and attributes in `options`.
  [[nodiscard]] S3Task<std::string> create(const Bucket& bucket, const std::string& key,
                                           const WriteParams& options);
  /// Stores or replaces a part. `verified` is the kind of `body.digest`. If the upload has another
  /// kind of checksum, computes that checksum instead. REQUIRES: `body.size` is set, and
  /// `body.etag` is empty or an MD5 that the body verifies at its end. Calls `on_received`, if set,
  /// when the whole part has arrived. The write can still fail.
  [[nodiscard]] S3Task<transfer::UploadedPart> put_part(
      const Bucket& bucket, const UploadId& upload, std::uint32_t number, transfer::Incoming body,
      transfer::ChecksumKind verified = transfer::ChecksumKind::none,
      std::function<void(const transfer::UploadedPart&)> on_received = {});
  /// Like `put_part`, for a range of an object in the same group. Additional errors: unsupported if
  /// the caller has to pass the bytes instead, as for an upload with encryption or checksums.
  [[nodiscard]] S3Task<transfer::UploadedPart> copy_part(const Bucket& bucket,
                                                         const UploadId& upload,
                                                         std::uint32_t number,
                                                         const transfer::Origin& origin);
  /// Creates the object. For at least an hour, a repetition with the same
  /// parts returns the same ETag and label, and changes nothing. Additional errors, all of which
  /// leave the upload open: InvalidPart, EntityTooSmall, InvalidRequest (wrong size),
  /// BadDigest, PreconditionFailed, QuotaExceeded.
  [[nodiscard]] S3Task<CompletedUpload> complete(const Bucket& bucket, const UploadId& upload,
                                                 const Completion& request);
  /// Ends the upload. Its parts are deleted in the background.
  [[nodiscard]] S3Task<void> abort(const Bucket& bucket, const UploadId& upload);
  [[nodiscard]] static S3Task<UploadParts> parts(const Bucket& bucket, const UploadId& upload);
  /// Returns the open uploads whose keys start with `prefix`. Reads all uploads of the bucket.
  [[nodiscard]] static S3Task<std::vector<UploadId>> list(const Bucket& bucket, std::string prefix);

  /// Stops the background deletes, and leaves the rest to UploadTable::sweep.
  [[nodiscard]] asio::awaitable<void> stop();

 private:
  [[nodiscard]] S3Task<void> record_part(const Bucket& bucket, const UploadId& upload,
                                         std::uint32_t number, std::string described);
  void release_parts(const Bucket& bucket, const std::string& id);
  [[nodiscard]] asio::awaitable<void> release_when_spent(Bucket bucket, std::string id);

  World& world_;
  FailureLog failures_;
  KeyLocks closing_{world_};  ///< serializes the completions and aborts of each upload
  CancelSource stopped_;
  TaskGroup releases_{world_.executor()};
};

}  // namespace godwit::objects
