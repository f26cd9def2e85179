#pragma once

#include "replica/bodies.h"
#include "replica/catalog.h"
#include "replica/decide/recovery_point.h"

namespace godwit::log {

/// The bodies that a journal's unapplied entries name, with the state of each body.
/// Errors of all calls: the catalog's. Thread safety: engine executor only.
class NamedBodies {
 public:
  enum class State : std::uint8_t { awaited, staged, stored, excused };
  using States = std::map<std::string, State>;  ///< by ID

  /// `catalog` must outlive this object.
  explicit NamedBodies(Catalog& catalog) : catalog_(catalog) {}

  /// Returns the states of the bodies that `entries` name, as far as the applied rows have them.
  /// The result is current until the caller suspends.
  [[nodiscard]] Task<States> look_up(const Context& context,
                                     std::span<const format::Entry* const> entries);
  /// Adds the bodies of `entry`. A new body that `stored` omits has the state `otherwise`.
  void add(const format::Entry& entry, const States& stored, State otherwise);
  /// Forgets the bodies of `piece`, unless an entry after `sequence` names them.
  void forget(const format::Entry& piece, std::uint64_t sequence);

  [[nodiscard]] BodyStatus status_of(const format::Row& row) const;
  [[nodiscard]] bool awaits(const std::string& id) const;
  /// Returns the entry that has created the body, as far as the journal knows. REQUIRES: `awaits`.
  [[nodiscard]] Position origin_of(const std::string& id) const { return named_.at(id).origin; }
  /// Lets the entries be applied without the body `id`, which is then missing.
  void excuse(const std::string& id);
  /// Returns true if an unapplied entry names a body that will be missing.
  [[nodiscard]] bool has_excused() const;

  /// Announces a call of `keep`, if the body `id` still has the state `expected`.
  void mark_staged(const std::string& id, State expected);
  /// Takes a body that `mark_staged` has announced, and drops any other.
  void keep(const std::string& id, StagedBody body);
  /// Returns a body that the catalog does not know yet, or null.
  [[nodiscard]] const StagedBody* find_staged(const std::string& id) const;

  /// Returns true if `pieces` give a role to an obsolete body, which the installer may be
  /// releasing, or a second copy to a known body. That happens after a body's first copy has
  /// failed, for a review item, and after concurrent merges.
  [[nodiscard]] Task<bool> may_revive(const Context& context,
                                      std::span<const Committed* const> pieces);
  /// Sets the places of the staged bodies in `piece`, which is about to be applied.
  void add_locations(Committed& piece) const;
  /// Returns the staged body of `row` if the catalog has taken that body over with `piece`.
  [[nodiscard]] std::optional<StagedBody> release(const format::Row& row, const Committed& piece);

 private:
  struct Named {
    State state = State::awaited;
    std::optional<StagedBody> staged = {};
    Position origin = {};             ///< the earliest known change that names the body
    std::uint64_t last_sequence = 0;  ///< of the last entry that names the body
  };

  Catalog& catalog_;
  std::map<std::string, Named> named_;  ///< by ID
};

}  // namespace godwit::log
