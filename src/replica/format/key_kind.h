#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "godwit/units.h"

/// The kinds of keys in a group, and how each kind is treated. Code asks for a property of
/// `kind_of(key)` and never tests a prefix, so a new kind only needs a row in the table.
namespace godwit::replica {

/// The prefix of all keys that are not user objects.
inline constexpr std::string_view kInternalKeys = ".godwit/";
/// The prefix of system records (replica/format/system_record.h).
inline constexpr std::string_view kSystemKeys = ".godwit/system/";
/// An older version has the key kVersionKeys + KEY + kBeforeVersionId + ID.
inline constexpr std::string_view kVersionKeys = ".godwit/versions/";
inline constexpr std::string_view kBeforeVersionId = "/~";

struct KeyKind {
  std::string_view prefix;
  /// Clients own the object: it counts in usage and statistics, and can have older versions.
  bool is_user_data;
  /// The group accepts writes of such keys, and lists them if the listing's prefix has this kind.
  bool is_addressable;
  /// The row holds the value, so the key has no body.
  bool has_value_in_catalog;
  /// The key addresses an older version of another key.
  bool is_in_history;
  /// The key addresses a part of an upload, or an upload's list of parts.
  bool is_part;
};

/// The first row whose prefix matches describes a key. The rows are older versions, system records,
/// the parts of uploads, the objects that are private to one store (such as its log), and user
/// objects.
// clang-format off
inline constexpr std::array<KeyKind, 5> kKeyKinds{{
    // prefix          user   addr.  value  hist.  part
    {kVersionKeys,     false, false, false, true,  false},
    {kSystemKeys,      false, true,  true,  false, false},
    {".godwit/parts/", false, true,  false, false, true},
    {kInternalKeys,    false, false, false, false, false},
    {"",               true,  true,  false, false, false},
}};
// clang-format on

/// Returns the kind of `key`, which may also be a prefix.
[[nodiscard]] constexpr const KeyKind& kind_of(std::string_view key) {
  if (!key.starts_with(kInternalKeys)) return kKeyKinds.back();
  const KeyKind* kind = kKeyKinds.data();
  while (!key.starts_with(kind->prefix)) ++kind;
  return *kind;
}

/// Returns the key of the object that `key` is an older version of, or else `key` itself.
[[nodiscard]] constexpr std::string_view client_key_of(std::string_view key) {
  if (!kind_of(key).is_in_history) return key;
  key.remove_prefix(kVersionKeys.size());
  return key.substr(0, key.rfind(kBeforeVersionId));
}

/// The folders of the records that protect data: access keys, buckets, their versioning,
/// and the keys of server-side encryption.
inline constexpr std::array<std::string_view, 4> kProtectionFolders{"keys/", "buckets/",
                                                                    "versioning/", "data-keys/"};

/// Returns true if a change of `key` must reach a second store in every mode.
[[nodiscard]] constexpr bool is_protection(std::string_view key) {
  if (!kind_of(key).has_value_in_catalog) return false;
  key.remove_prefix(kSystemKeys.size());
  return std::ranges::any_of(kProtectionFolders,
                             [key](auto folder) { return key.starts_with(folder); });
}

/// The prefix of the records that revoke access keys and rights (objects/records/key_record.h).
inline constexpr std::string_view kRevocationKeys = ".godwit/system/keys/.revoked-";

/// Returns true if `key` is a revocation or a data key. Such a record is never deleted, its name
/// determines its meaning, and it depends on no other key. It is therefore
/// merged from any store and any epoch instead of being set aside.
[[nodiscard]] constexpr bool is_add_only(std::string_view key) {
  return key.starts_with(kRevocationKeys) || key.starts_with(".godwit/system/data-keys/");
}

/// The number and total size of user objects.
struct Usage {
  std::uint64_t objects = 0;
  Bytes bytes = 0;

  void add(const Usage& other) {
    objects += other.objects;
    bytes += other.bytes;
  }
  void subtract(const Usage& other) {
    objects -= other.objects;
    bytes -= other.bytes;
  }
  bool operator==(const Usage&) const = default;
};

/// The number of leading characters that the upload IDs of one bucket share.
inline constexpr std::size_t kUploadIdPrefixLength = 8;
/// Returns the prefixes of `key` for which the catalog sums the overhead: those of all older
/// versions and of a first segment's, or those of a bucket's parts and of an upload's.
[[nodiscard]] std::vector<std::string_view> overhead_prefixes(std::string_view key);
/// Returns `key` up to and including its first slash, or "" if `key` has no slash.
[[nodiscard]] inline std::string_view first_segment(std::string_view key) {
  return key.substr(0, key.find('/') + 1);
}
/// Returns a name that sorts by `key`, and then from the newest version to the oldest: the key, a
/// NUL, and `id` with inverted digits. The keys of older versions do not sort this way.
[[nodiscard]] std::string history_name(std::string_view key, std::string_view id);

}  // namespace godwit::replica
