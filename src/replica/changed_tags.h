#pragma once

#include <fmt/format.h>

#include <map>
#include <string>

#include "base/checksum.h"
#include "base/packing.h"
#include "base/result.h"
#include "godwit/version.h"

namespace godwit::replica {

inline constexpr std::string_view kTagRecords = ".godwit/system/tags/";
/// The user metadata of an object that was written with a public ACL. Front ends hide it.
inline constexpr const char* kAclMetadata = "godwit-acl";
/// A changed ACL is stored like changed tags, under their record's key plus this suffix. Its only
/// entry, if any, replaces `kAclMetadata`.
inline constexpr const char* kAclRecordSuffix = ".acl";

/// The system record that overrides the tags in the metadata of one version. Like a lock record, it
/// is named after the key and the time of the write, so it never applies to a later object.
struct ChangedTags {
  std::string key;
  std::string version_id;  ///< as clients see it
  std::map<std::string, std::string> tags;

  [[nodiscard]] static std::string record_key(std::string_view object_key, HybridTime written) {
    const Sha256Digest hash = sha256(as_bytes(object_key));
    return fmt::format("{}{}-{:016x}", kTagRecords, to_hex(hash), written.value);
  }

  [[nodiscard]] std::string encode() const {
    Packer packer;
    packer.add(key);
    packer.add(version_id);
    packer.add(tags);
    return packer.take();
  }
  /// Ignores trailing bytes, so that a later release can add fields. Errors: corrupted.
  [[nodiscard]] static Result<ChangedTags> decode(std::string_view value) {
    Unpacker unpacker(value);
    ChangedTags record{unpacker.text(), unpacker.text(), unpacker.pairs()};
    if (unpacker.is_broken()) return fail(Code::corrupted, "the record of tags is malformed");
    return record;
  }
};

}  // namespace godwit::replica
