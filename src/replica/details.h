#pragma once

#include <algorithm>

#include "replica/replica.h"

/// Helpers shared by the source files of Replica.
namespace godwit::replica {

/// Maximum number of attempts when a key keeps changing.
inline constexpr int kMaxAttempts = 8;
inline constexpr catalog::Dot kNothing{};
/// The timestamp of unmanaged objects: earlier than any real write. See `time_of_external`.
inline constexpr HybridTime kUnmanagedObjectTime{1};
inline const Fetcher::Source kAnybody{};
inline const catalog::Clock kNoClock{};

inline std::optional<catalog::Version> copy_of(const catalog::Version* version) {
  return version == nullptr ? std::nullopt : std::optional(*version);
}

/// Returns the precondition that the object is still absent, or still has `etag` (if known).
inline transfer::Precondition unchanged(bool is_there, const std::string& etag) {
  if (!is_there) return {.condition = Condition::absent, .etag = {}};
  return {.condition = etag.empty() ? Condition::none : Condition::matches, .etag = etag};
}

/// Returns `time`, raised above the times of the key's versions, which may come from a fast clock.
inline Result<HybridTime> later_than_known(const catalog::Changes& changes, const std::string& key,
                                           HybridTime time) {
  GODWIT_TRY(const catalog::Entry old, catalog::CatalogTables::find(changes, key));
  for (const catalog::Version& each : old.record.versions) {
    time = std::max(time, HybridTime{each.time.value + 1});
  }
  return time;
}

inline std::unexpected<Error> write_in_doubt(const Store& store, const std::string& key) {
  return fail(Error(Code::unavailable, "an earlier write of the key is still in doubt")
                  .at(location_of(store, "put", key)));
}

/// Returns the precondition that the store still holds `there`, or no object if `there` is null.
inline transfer::Precondition precondition_of(const ObjectInfo* there) {
  return unchanged(there != nullptr, there != nullptr ? there->etag : "");
}

/// Returns true if `error` means that `store` can never hold the object under its key.
[[nodiscard]] bool is_refused(const Store& store, const Error& error);

/// The effect that applying an offer would have on a key.
struct Replica::Change {
  std::optional<catalog::Version> before;  ///< the version that the store holds now
  std::optional<catalog::Version> after;   ///< the version that the store should hold
  /// A concurrent version, local or offered, that loses the conflict and must be archived.
  std::optional<catalog::Version> loser;
  bool is_of_peer = false;       ///< a peer wrote `loser`, so that peer reports the conflict
  catalog::StoredObject stored;  ///< the recorded attributes of `before`

  [[nodiscard]] bool is_known() const { return before == after && !loser; }
};

}  // namespace godwit::replica
