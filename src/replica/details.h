#pragma once

#include <algorithm>

#include "replica/replica.h"

/// What the files of the class Replica share.
namespace godwit::replica {

/// What is done with a key that is written all the time begins anew so often.
inline constexpr int kMostTries = 8;
inline constexpr catalog::Dot kNothing{};
/// Before every write: see `time_of_external`.
inline constexpr HybridTime kTimeOfStrays{1};
inline const Fetcher::Source kAnybody{};
inline const catalog::Clock kNoClock{};

inline std::optional<catalog::Version> copy_of(const catalog::Version* version) {
  return version == nullptr ? std::nullopt : std::optional(*version);
}

/// That the store still shows what it did; `etag`: as it has told it, "" if it has not.
inline transfer::Precondition unchanged(bool is_there, const std::string& etag) {
  if (!is_there) return {.condition = Condition::absent, .etag = {}};
  return {.condition = etag.empty() ? Condition::none : Condition::matches, .etag = etag};
}

/// Later than what is replaced, also where that came from a clock that is ahead.
inline Result<HybridTime> later_than_known(const catalog::Changes& changes, const std::string& key,
                                           HybridTime time) {
  GODWIT_TRY(const catalog::Entry old, catalog::CatalogTables::find(changes, key));
  for (const catalog::Version& each : old.record.versions) {
    time = std::max(time, HybridTime{each.time.value + 1});
  }
  return time;
}

inline std::unexpected<Error> write_in_doubt(const Store& store, const std::string& key) {
  return fail(Error(Code::unavailable, "an earlier write of the key may land yet")
                  .at(location_of(store, "put", key)));
}

/// For a store that still shows `there`; null: nothing.
inline transfer::Precondition precondition_of(const ObjectInfo* there) {
  return unchanged(there != nullptr, there != nullptr ? there->etag : "");
}

/// The store can never hold the object, whatever is tried: it has refused it itself.
[[nodiscard]] bool is_refused(const Store& store, const Error& error);

/// What an offer means for a key.
struct Replica::Change {
  std::optional<catalog::Version> before;  ///< what the store shows
  std::optional<catalog::Version> after;   ///< what it should
  /// One of the two sides' that no write has replaced, and that is not shown any more, or never.
  std::optional<catalog::Version> loser;
  bool is_of_peer = false;       ///< a peer has written the loser, and tells of the conflict
  catalog::StoredObject stored;  ///< of `before`

  [[nodiscard]] bool is_known() const { return before == after && !loser; }
};

}  // namespace godwit::replica
