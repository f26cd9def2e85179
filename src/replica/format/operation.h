#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <variant>

#include "base/result.h"
#include "catalog/key_kind.h"
#include "replica/format/object_lock.h"

namespace godwit::catalog {
struct Dot;
struct Entry;
}  // namespace godwit::catalog
namespace godwit::transfer {
struct PrefetchedBody;
}

/// What a client's write does to its key. An operation travels unchanged from the object layer to
/// the Writer of the store that executes it.
namespace godwit::replica {

/// Writes an object. A put of a `version_key` adds an imported version or delete marker to the
/// history, and leaves the client's key alone. Its metadata must hold the version's Label, and as
/// kVersionMetadata the time at which the version was replaced.
struct Put {
  transfer::PrefetchedBody* body = nullptr;  ///< must outlive the write
};

/// Deletes the object, which in a bucket with S3 versioning adds a delete marker. Succeeds if the
/// key is absent.
struct Delete {};

/// Deletes one version or delete marker permanently. Succeeds if there is no such version.
/// Errors: precondition_failed if the version is locked.
struct DeleteVersion {
  std::string version;  ///< a version ID, or kNullVersion
  bool bypasses_governance = false;
};

/// Changes the retention or the legal hold of a version.
/// Errors: precondition_failed if the change would weaken an active retention; not_found if there
/// is no such version; invalid_argument if the bucket has no object lock.
struct SetLock {
  std::string version = {};  ///< empty: the current version
  std::optional<Retention> retention = {};
  std::optional<bool> legal_hold = {};
  bool bypasses_governance = false;
};

/// Creates the bucket whose folder is the key, such as "photos/". Needs a group with a primary.
/// Errors: precondition_failed if the bucket exists.
struct CreateBucket {
  bool has_lock = false;  ///< enables versioning and object lock
  /// If not empty, only reserves the name for a bucket in another group; see kPointerField.
  std::string pointer = {};
};

/// Deletes the bucket whose folder is the key, with its settings. Needs a group with a primary.
/// Errors: precondition_failed if the bucket has an object, a version or a delete marker; those of
/// `bucket_has_settings`.
struct DeleteBucket {
  /// The client is no owner, and must not shed settings by deleting and creating the bucket.
  bool must_lack_settings = false;
};

// Only the primary itself creates the remaining operations, so they are never forwarded.

/// Writes the state of the key, or of one older version, again in this epoch. Clients see no
/// change.
struct Rewrite {
  std::string version = {};  ///< empty: the key itself
};

/// Deletes the rows that a committed operation has made invisible (versioned_write.h).
struct Tidy {
  std::string deleted = {};  ///< the ID of the version that the operation deleted, if any
};

/// Takes back the put `write`, which too few stores have accepted, by writing the key's `previous`
/// state again. Errors: precondition_failed if the put has been replaced; Reason::hole if no
/// reachable store has the previous data.
struct Undo {
  const catalog::Dot* write = nullptr;       ///< must outlive the write
  const catalog::Entry* previous = nullptr;  ///< must outlive the write
};

/// Adds a lock that only a returning store holds to a version's lock, which is never weakened (see
/// `tightened_lock`). Errors: not_found if there is no such version in a bucket with object lock;
/// precondition_failed if the version's lock record is damaged.
struct TightenLock {
  std::string version;
  ObjectLock lock;
};

using Operation = std::variant<Put, Delete, DeleteVersion, SetLock, CreateBucket, DeleteBucket,
                               Rewrite, Tidy, Undo, TightenLock>;

/// Returns true if `operation` is one of `Kinds`.
template <class... Kinds>
[[nodiscard]] bool is_any(const Operation& operation) {
  return (std::holds_alternative<Kinds>(operation) || ...);
}

/// Returns true if the result of `operation` depends on the key's older versions or their locks.
[[nodiscard]] inline bool needs_history(const Operation& operation) {
  return is_any<DeleteVersion, SetLock, TightenLock>(operation);
}

template <class T>
[[nodiscard]] bool is_not_found(const Result<T>& result) {
  return !result && result.error().code() == Code::not_found;
}

}  // namespace godwit::replica
