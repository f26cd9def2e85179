#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "catalog/tables.h"
#include "godwit/object.h"

/// The objects and catalog rows that describe a target's cuts. See replica/cut/README.md.
namespace godwit::replica {

inline constexpr std::string_view kCutKeys = ".godwit/cut/";
inline const std::string kCutRecordKey = ".godwit/cut/record";
/// At a target, the bodies of held changes, and the segments of a long record.
inline const std::string kHeldKeys = ".godwit/cut/held/";
/// At a primary, the replaced bodies that an open cut needs.
inline const std::string kKeptKeys = ".godwit/cut/kept/";
inline constexpr Bytes kMaxCutRecordSize = 64 * kMiB;

/// Returns the key of the body of `write` in `folder`, which is kHeldKeys or kKeptKeys.
[[nodiscard]] std::string body_key(std::string_view folder, const catalog::Dot& write);

/// A change of the primary that a target applies only once its whole cut has arrived.
struct HeldChange {
  catalog::FeedEntry offer;
  catalog::ReplicaId primary = 0;  ///< that sent the change
  std::uint32_t epoch = 0;         ///< in which the change was sent
  bool changes_store = true;       ///< false for the delete of a key that the store lacks

  // A version that has a body sets one of `body`, `staged_etag` and `hole_cause`.
  std::optional<std::string> body = {};
  Metadata metadata = {};                       ///< of `body`
  WallTime modified = {};                       ///< of `body`
  std::optional<std::string> staged_etag = {};  ///< of the object at `body_key`
  std::string hole_cause = {};

  [[nodiscard]] bool has_data() const { return body || staged_etag; }
  [[nodiscard]] std::string encode() const;
  /// Errors: corrupted.
  [[nodiscard]] static Result<HeldChange> decode(std::string_view text);
};

/// The commit point of a cut in the store. With the stamps, it restores the cut without a catalog.
struct CutRecord {
  std::string group;  ///< like a stamp, the record is valid only in the group that wrote it
  std::optional<catalog::Timeline> timeline = {};
  bool is_torn = false;
  std::vector<std::string> changes = {};   ///< each is an encoded HeldChange
  std::vector<std::string> segments = {};  ///< the keys of records that hold further `changes`

  [[nodiscard]] std::string encode() const;
  /// Errors: corrupted.
  [[nodiscard]] static Result<CutRecord> decode(std::string_view text);
};

/// Returns true if `change` reaches a target without waiting for its cut: an access key, a data
/// key, the state of an upload, or another program's object, whose order and earlier bodies no
/// primary knows.
[[nodiscard]] bool overtakes_cuts(const catalog::FeedEntry& change);

/// Returns true if `version` of `key` was written after `timeline`, and may be copied ahead of its
/// cut. A promotion sets exactly such versions aside.
[[nodiscard]] bool is_ahead_of(const catalog::Timeline& timeline, std::string_view key,
                               const catalog::Version& version);

}  // namespace godwit::replica
