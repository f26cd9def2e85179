#pragma once

#include <map>
#include <set>
#include <string>

#include "replica/state/peer.h"

namespace godwit::group {

using StoreNames = std::set<std::string>;

/// This node's view of one store's membership.
struct Seat {
  Standing standing = Standing::in_sync;
  bool is_leaving = false;
  bool is_former = false;  ///< see MemberState
  /// Commits in the group's mode count on the store. Differs from `standing` during a change.
  bool is_counted = true;
};

/// Tells writes which stores they count on. primary::Members keeps the roster of a group with a
/// primary, and node::Membership that of any other group. Thread safety: engine executor only.
struct Roster {
  /// Lets a write go on without the targets that fail it.
  class Keeper {
   public:
    /// Returns true if `target` is not expected to acknowledge a write soon.
    [[nodiscard]] virtual bool is_lost(const replica::Peer& target) const = 0;
    /// Records `targets` as behind, and stops counting on them.
    /// Errors: coordinator errors; unavailable if the primary has failed or has been replaced.
    [[nodiscard]] virtual Task<void> drop(const Context& context, const StoreNames& targets) = 0;

   protected:
    ~Keeper() = default;
  };

  using Seats = std::map<std::string, Seat>;

  /// Returns the seat of `store`. An unlisted store is joining if the roster has a keeper, and
  /// otherwise in sync.
  [[nodiscard]] Seat of(const std::string& store) const {
    const auto found = seats.find(store);
    if (found != seats.end()) return found->second;
    return keeper == nullptr ? Seat() : Seat{.standing = Standing::joining, .is_counted = false};
  }

  Seats seats;  ///< can list stores that are missing from this node's config
  /// Commits need every counted store, because the recorded in-sync set is not known.
  bool requires_all = false;
  /// The primary may yet receive committed writes of an earlier epoch from another store.
  bool is_taking_over = false;
  Keeper* keeper = nullptr;  ///< null without a primary
};

}  // namespace godwit::group
