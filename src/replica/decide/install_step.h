#pragma once

#include <cstdint>

// The decisions of the installer, which makes a store's plain objects match the applied rows.
//
// A body lives under its key's own name, or in a *spare*: a segment, or an object below
// `.godwit/bodies/`. One rule keeps every referenced body safe without a record per install:
//
//   A request may destroy a copy of a referenced body only if another copy is settled.
//
// A name is *settled* if the installer has seen its content, that content is durable, and no
// earlier request can still change it. A request with an unknown outcome unsettles its name, and so
// does a change in a directory that has not been synced. An unclean start unsettles all names. The
// name of a spare is written only once, so a late request never hits a newer spare.
//
// tests/model/log explores these functions exhaustively.
namespace godwit::log {

/// The object under a key's own name, relative to the catalog.
enum class Occupant : std::uint8_t {
  unseen,      ///< the installer has to look
  nothing,     ///< no object
  current,     ///< the body of the key's row
  staged,      ///< the body of a write that is not applied yet
  referenced,  ///< another body that a version, a review item or a pin needs
  obsolete,    ///< a body that the key's row or tombstone has replaced, and that nothing needs
  unknown      ///< another program's object, or a body of godwit that the log does not mention
};

/// The best spare that holds a body.
enum class Spare : std::uint8_t { none, unsettled, settled };

/// All that the installer knows about one key.
struct NameFacts {
  bool has_current = false;  ///< the key's row has a body
  Occupant occupant = Occupant::unseen;
  bool is_settled = false;  ///< applies to the key's own name
  bool is_refused = false;  ///< the store has refused to change it, and no retry is due
  bool is_damaged = false;  ///< The current body awaits its repair, so every copy may be needed.
  Spare of_current = Spare::none;
  Spare of_occupant = Spare::none;
};

enum class InstallStep : std::uint8_t {
  done,
  look,      ///< HEAD the name.
  review,    ///< Adopt, import or archive the occupant. A target sets the occupant aside.
  preserve,  ///< Copy or link the occupant to a new spare, and check which body has arrived.
  fetch,     ///< Record the current body as missing, so that the filler gets it from another store.
  put,       ///< Copy or link a spare to the name, if possible on condition of the occupant.
  remove,    ///< Delete the name, on the same condition.
  settle,    ///< Sync the folders or wait for the late requests, and then look again.
  release    ///< Delete a spare of the current body.
};

/// Returns the next step for one key. The installer has at most one request per key in flight.
[[nodiscard]] constexpr InstallStep next_install_step(const NameFacts& name) {
  using enum InstallStep;
  if (name.occupant == Occupant::unseen) return look;
  if (name.occupant == Occupant::unknown) return review;
  const bool is_empty = name.occupant == Occupant::nothing || name.occupant == Occupant::staged;
  if (name.has_current ? name.occupant == Occupant::current : is_empty) {
    if (!name.is_settled) return settle;
    return name.of_current == Spare::none || name.is_damaged ? done : release;
  }
  if (name.has_current && name.of_current == Spare::none) return fetch;
  if (name.is_refused) return done;
  const bool is_needed = name.occupant == Occupant::referenced || name.occupant == Occupant::staged;
  if (is_needed && name.of_occupant == Spare::none) return preserve;
  if (is_needed && name.of_occupant == Spare::unsettled) return settle;
  return name.has_current ? put : remove;
}

/// Returns true if a program that reads the store directly finds the key's applied state, or if the
/// store has refused the name. Until the name is settled, a late request can still change it.
[[nodiscard]] constexpr bool is_installed(const NameFacts& name) {
  if (name.is_refused) return true;
  if (name.has_current) return name.occupant == Occupant::current;
  return name.occupant == Occupant::nothing || name.occupant == Occupant::staged;
}

/// Returns true if the catalog may forget the key's tombstone and its replaced bodies. Before that,
/// an obsolete object would look like another program's.
/// REQUIRES: the key has no request in flight.
[[nodiscard]] constexpr bool may_forget(const NameFacts& name) {
  return name.is_settled && !name.is_refused && is_installed(name);
}

/// Returns true if a new body may be staged under its key's own name, and so be written only once.
/// Where other programs write, that PUT must also be a conditional create.
[[nodiscard]] constexpr bool may_stage_in_place(const NameFacts& name) {
  return !name.has_current && name.occupant == Occupant::nothing && name.is_settled;
}

}  // namespace godwit::log
