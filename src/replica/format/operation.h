#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <variant>

#include "base/result.h"
#include "replica/format/key_kind.h"
#include "replica/format/object_lock.h"

namespace godwit::transfer {
struct PrefetchedBody;
}

/// What a client's write does to its key. An operation travels unchanged from the object layer to
/// the decision that makes its entry (replica/decide/decide.h).
namespace godwit::replica {

/// Writes an object, or with WriteParams::imported an older version or a delete marker.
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

/// Gives the current version the identity that it has in an adopted service (decision 67).
/// Errors: not_found if the key has no current version.
struct SetLabel {
  std::string label;  ///< the text of a Label with a `service_id`
};

/// Gives a version another label for its storage class (store/tiers.h).
/// Errors: not_found if there is no such version.
struct SetClass {
  std::string version;  ///< empty: the current version
  std::string storage_class;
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

/// A protection that changes nothing. Like any refused protection, it is answered only once no
/// automatic failover can undo the earlier protections of its key's bucket.
/// Errors: always precondition_failed.
struct ConfirmProtections {};

using Operation = std::variant<Put, Delete, DeleteVersion, SetLock, SetLabel, SetClass,
                               CreateBucket, DeleteBucket, ConfirmProtections>;

/// Returns true if `operation` is one of `Kinds`.
template <class... Kinds>
[[nodiscard]] bool is_any(const Operation& operation) {
  return (std::holds_alternative<Kinds>(operation) || ...);
}

template <class T>
[[nodiscard]] bool is_not_found(const Result<T>& result) {
  return !result && result.error().code() == Code::not_found;
}

}  // namespace godwit::replica
