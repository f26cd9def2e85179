#pragma once

#include <cstdint>

#include "replica/state/replica_core.h"

/// Explains a missing marker object in a store that other programs write to. A mirror tool such as
/// `rsync --delete` removes the marker on every run, but so does emptying or restoring the store.
namespace godwit::replica {

/// How a store's objects relate to its catalog. Objects that godwit wrote after the last marker
/// object are not counted, because godwit also writes to an emptied store.
struct Survey {
  std::uint64_t present = 0;    ///< objects that predate the marker or that another program wrote
  std::uint64_t missing = 0;    ///< objects that the catalog lists but the store lacks
  std::uint64_t backdated = 0;  ///< changed objects that are not newer than the catalog's version
  std::uint64_t replaced = 0;   ///< godwit's own writes that a later write had already replaced
};

/// What a comparison does with the differences between a store and its catalog.
enum class Remedy : std::uint8_t {
  refill,          ///< the store may have lost data: restore the objects that the catalog lists
  import_changes,  ///< a mirror tool ran: the differences are ordinary external changes
  hold_removals    ///< either is possible: import writes, and put the deletes on the review list
};

/// Chooses the remedy for a store that has lost its marker object. Pure.
[[nodiscard]] Remedy remedy_for(const Survey& survey);

/// The change feed positions that separate old catalog rows from recent rows.
struct SurveyBounds {
  catalog::FeedPosition marked = 0;  ///< the end of the feed when the last marker was written
  catalog::FeedPosition lost = 0;    ///< the end of the feed when the marker was found missing
};

/// Compares the store with its catalog, and changes neither. Errors: store and catalog errors.
/// Cost: one LIST per page, and a HEAD of each object that differs or is recent.
[[nodiscard]] Task<Survey> survey_store(const Context& context, const ReplicaCore& core,
                                        SurveyBounds bounds);

}  // namespace godwit::replica
