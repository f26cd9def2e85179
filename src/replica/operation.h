#pragma once

#include <optional>
#include <string>
#include <variant>

#include "godwit/object_lock.h"

namespace godwit::transfer {
struct PrefetchedBody;
}

/// What a client's write does to its key. An operation travels unchanged from the object layer to
/// the Writer of the store that executes it.
namespace godwit::replica {

/// Writes an object.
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
/// Errors: precondition_failed if the change would weaken an active retention; invalid_argument if
/// there is no such version, or the bucket has no object lock.
struct SetLock {
  std::string version = {};  ///< empty: the current version
  std::optional<Retention> retention = {};
  std::optional<bool> legal_hold = {};
  bool bypasses_governance = false;
};

/// Writes the key's state again in this epoch, without changing its history. Only the primary
/// itself creates this operation (primary/inherited_versions.h), so it is never forwarded.
struct Rewrite {};

using Operation = std::variant<Put, Delete, DeleteVersion, SetLock, Rewrite>;

/// Returns true if the result of `operation` depends on the key's older versions or their locks.
[[nodiscard]] inline bool needs_history(const Operation& operation) {
  return std::holds_alternative<DeleteVersion>(operation) ||
         std::holds_alternative<SetLock>(operation);
}

}  // namespace godwit::replica
