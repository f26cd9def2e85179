#pragma once

#include <string>
#include <string_view>

#include "catalog/rows.h"

/// The objects that describe a store's holes (replica/reconcile/holes.h). Their names are hashes,
/// because a store may refuse an object for its key.
namespace godwit::replica {

inline constexpr std::string_view kHoleKeys = ".godwit/holes/";
inline constexpr Bytes kMaxHoleRecordSize = 4 * kMiB;

/// Everything that a new catalog needs to know of a hole.
struct HoleRecord {
  std::string group;  ///< like a stamp, the record is valid only in the group that wrote it
  std::string key;
  catalog::Record state;  ///< its context covers all writes that the hole has replaced
  Bytes size = 0;
  catalog::Hole hole;

  [[nodiscard]] std::string encode() const;
  /// Errors: corrupted.
  [[nodiscard]] static Result<HoleRecord> decode(std::string_view text);
};

/// Returns the key of the HoleRecord of `key`.
[[nodiscard]] std::string hole_record_key(std::string_view key);
[[nodiscard]] bool is_hole_record_key(std::string_view name);
/// Returns the key under which a store keeps the data of the older version `key`, if the store held
/// that version but has refused to move it into the history.
[[nodiscard]] std::string stash_key(std::string_view key);
/// Returns the key of the temporary object that tests whether a store refuses only `key`.
[[nodiscard]] std::string hole_probe_key(std::string_view key);

/// Returns an ID that all copies of the data of `version`, a version of `key`, have in common: the
/// current object, its copy in the history, and each rewrite.
[[nodiscard]] std::string body_id(std::string_view key, const catalog::Version& version);
/// Returns false for a system record or a delete marker, which its row describes completely.
[[nodiscard]] bool has_body(std::string_view key, const catalog::Version& version);

}  // namespace godwit::replica
