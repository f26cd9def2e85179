#pragma once

#include <compare>
#include <cstdint>

#include "godwit/version.h"

namespace godwit::catalog {
struct Record;
struct Version;
}  // namespace godwit::catalog

/// The condition under which a set-aside write may be replayed: no client has changed the key
/// without the knowledge of that write. The row's own write ID cannot tell, because godwit also
/// writes rows that change nothing for clients. Such rows name the client's write that they repeat.
///
///   epoch 1  A client writes `index` at 10:00, and again at 10:05. Only the first put is copied.
///   epoch 2  The primary voids the second put by rewriting the first. The origin stays (1, 10:00).
///            The second put is replayed, and the origin becomes (1, 10:05).
///
/// All functions are pure.
namespace godwit::replica {

/// Identifies a client's write of a key, in all copies and replays. Sorts from oldest to newest.
struct Origin {
  std::uint32_t epoch = 0;
  HybridTime time = {};
  auto operator<=>(const Origin&) const = default;
};

[[nodiscard]] Origin origin_of_version(const catalog::Version& version);
/// Returns the last write by which a client has changed the row. The time of a delete is 0. The
/// epoch is 0 if the key is absent, and no client has deleted it after the first epoch.
[[nodiscard]] Origin last_change(const catalog::Record& record);

/// Makes a put or a delete the replay of a set-aside write.
struct Replay {
  Origin origin;
  /// Also fail if the key has no row, because the tombstone of a later delete may be gone.
  bool needs_row = false;
  bool is_forced = false;  ///< replace any row, and archive its object

  /// Returns true if the write may replace `record`, the key's row at the feed position `position`.
  [[nodiscard]] bool may_replace(const catalog::Record& record, std::uint64_t position) const {
    return is_forced || (last_change(record) < origin && (position != 0 || !needs_row));
  }
};

}  // namespace godwit::replica
