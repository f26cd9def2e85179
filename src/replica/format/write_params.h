#pragma once

#include <optional>
#include <string>

#include "godwit/operations.h"
#include "replica/format/object_lock.h"

namespace godwit {

/// An older version or a delete marker of an adopted service (decision 67).
struct ImportedVersion {
  std::string label;  ///< the text of a replica::Label with a `service_id`
  WallTime replaced{};
};

/// The parameters of a write inside the engine. This type is unrelated to the public WriteOptions,
/// so that no conversion can drop the members of the S3 layer.
struct WriteParams {
  // These members are as in WriteOptions.
  Metadata metadata;
  std::optional<Expected> expected;
  std::optional<Mode> mode;
  std::string region = {};
  std::optional<WallTime> time = {};
  bool merge = false;
  Priority priority = Priority::normal;
  Receipt* receipt = nullptr;

  /// The lock of the version that a put creates. The default retention is that of the bucket.
  /// Errors: invalid_argument if a lock is given, and the bucket has no object lock.
  ObjectLock lock = {};
  std::string attributes = {};  ///< becomes ObjectInfo::attributes
  /// The bucket that the client addresses, and the bucket's incarnation. The primary rejects the
  /// write if that bucket has been deleted.
  std::string bucket = {};
  std::string incarnation = {};
  std::string subscriptions = {};  ///< the packed group::Subscriptions to notify after the commit
  /// Makes a put add that version to the key's history, and leave the current version alone.
  /// Errors: invalid_argument if another version has the ID.
  std::optional<ImportedVersion> imported = {};
};

/// Converts an application's options. The timeout and the trace belong in the Context.
[[nodiscard]] inline WriteParams write_params(const WriteOptions& options) {
  // Name every member, so that a new member cannot be forgotten.
  const auto& [metadata, expected, mode, region, time, merge, priority, timeout, receipt,
               request_id, traceparent] = options;
  return {metadata, expected, mode, region, time, merge, priority, receipt};
}

}  // namespace godwit
