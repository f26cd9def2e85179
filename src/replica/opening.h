#pragma once

#include <set>

#include <memory>

#include "replica/catalog.h"
#include "replica/log/marker.h"
#include "replica/log/run.h"
#include "replica/other_stores.h"

// Opens a store's log for writing, and applies every complete entry of that log.
namespace godwit::log {

/// Adds the keys of the versions that `entry` changes, if `entry` is a client's write at this
/// store.
void add_written_keys(const format::Entry& entry, std::set<std::string>& keys);

/// The origin of the catalog's rows.
enum class CatalogOrigin : std::uint8_t {
  loaded,  ///< the log's last checkpoint
  kept,    ///< the previous process
  ahead    ///< The store has lost a part of the log, which must be rewritten from the catalog.
};

/// The part of a log that the catalog does not have.
struct Remainder {
  struct Piece {
    Place place;
    Committed committed;      ///< with its inline bodies
    bool is_applied = false;  ///< Its bucket is ahead of the others.
  };
  std::vector<Piece> pieces = {};  ///< from the first incomplete entry on
  format::Notes notes = {};
  std::uint64_t last_sequence = 0;  ///< also counts an entry that lacks its last piece
};

/// Returns the history of `tail`, up to the entry with the sequence `last`.
[[nodiscard]] EpochEnds history_of(const Tail& tail,
                                   std::uint64_t last = std::numeric_limits<std::uint64_t>::max());

/// Applies the complete entries of `tail` whose sequence exceeds `applied`. Errors: the catalog's.
[[nodiscard]] Task<Remainder> replay(const Context& context, Catalog& catalog, const Tail& tail,
                                     std::uint64_t applied);

struct OpenedLog {
  std::unique_ptr<Run> run;
  CatalogOrigin origin = CatalogOrigin::loaded;
  Tail tail = {};  ///< empty if the catalog is ahead
  Remainder remainder = {};
};

/// Displaces any other process. Creates a log in a store that has never had one. `has_marker` shows
/// that it has had one. `others` is null in a group of one store. Errors: those of Run::open, and
/// of the catalog; corrupted if the log is damaged or gone, and neither the catalog nor another
/// store can replace it; unavailable if the store has been emptied.
[[nodiscard]] Task<OpenedLog> open_log(const Context& context, LogObjects& objects,
                                       Catalog& catalog, bool has_marker, OtherStores* others);

/// Returns true if no process has written since the last one has closed the log. Changes neither
/// the store nor the catalog. Errors: those of LogReader::read.
[[nodiscard]] Task<bool> is_log_closed(const Context& context, LogObjects& objects,
                                       Catalog& catalog);

}  // namespace godwit::log
