#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>

#include "godwit/object.h"
#include "godwit/version.h"
#include "world/task.h"

/// The attributes of a version that can change after its write. The write stores their first values
/// with the object. A change is a system record, named after the key and the time of the write, so
/// the change moves no data and never applies to a later object. Each attribute has its own record,
/// so that a change of the tags cannot undo a concurrent change of the ACL.
namespace godwit::replica {

enum class Attribute : std::uint8_t { tags, acl };

/// The folder of the records of tags and ACLs.
inline constexpr std::string_view kTagRecords = ".godwit/system/tags/";
/// The user metadata of an object that was written with a public ACL. Front ends hide it.
inline constexpr const char* kAclMetadata = "godwit-acl";

/// Returns the key of the record for `attribute` of the version of `key` from the time `written`.
[[nodiscard]] std::string attribute_key(Attribute attribute, std::string_view key,
                                        HybridTime written);

/// The value of a record of tags or of an ACL.
struct AttributeRecord {
  std::string key;
  std::string version_id;  ///< as clients see it
  /// The tags, or the entry `kAclMetadata` of a public object.
  std::map<std::string, std::string> fields;

  [[nodiscard]] std::string encode() const;
  /// Errors: corrupted.
  [[nodiscard]] static Result<AttributeRecord> decode(std::string_view value);
};

/// Looks up the changed attributes of one version. Errors of all calls: those of `read`; corrupted.
struct VersionAttributes {
  /// Returns the value of a system record, or nullopt if the record is absent.
  std::function<Task<std::optional<std::string>>(std::string record_key)> read;
  std::string key;
  HybridTime written;

  /// Returns `stored`, the metadata of the version's object, with the latest value of `attribute`.
  [[nodiscard]] Task<Metadata> latest(Attribute attribute, Metadata stored) const;
  /// Returns the metadata for a new object with the version's data. Like the result of S3's
  /// CopyObject, that object has the latest tags, and is private.
  [[nodiscard]] Task<Metadata> for_copy(Metadata stored) const;
};

}  // namespace godwit::replica
