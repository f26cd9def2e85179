#pragma once

#include <optional>
#include <string>
#include <vector>

#include "primary/role/primary_lease.h"
#include "primary/role/primary_role.h"

namespace godwit::primary {

/// Brings a promoted or recovered store to the newest complete cut (replica/cut/README.md).
///
///   t=0  The target B has `index` and `pack-1`. It has copied `pack-2` ahead of the next cut, and
///        holds the new `index` and the delete of `pack-1`. `pack-3` is still on the link.
///   t=1  The primary is lost, and B is promoted.
///   t=2  B moves `pack-2` and the new `index` to the review list. Clients see the old state.
///
/// An in-sync target with a newer cut is a *donor*, whose changes the primary copies first. Until
/// the landing ends, a request lands its own keys, and listings wait.
/// Errors of all calls: those of the stores. Thread safety: engine executor only.
class Landing {
 public:
  /// All arguments must outlive this object.
  Landing(ReplicaSet& replicas, PrimaryRole& role, PrimaryLease& lease)
      : replicas_(replicas), role_(role), lease_(lease) {}

  /// Lands each local primary that has a timeline, until `context` ends.
  [[nodiscard]] asio::awaitable<void> run(Context context);
  /// Returns false while the local primary has a timeline, or may still find one in its store.
  [[nodiscard]] bool is_done() const;
  /// Returns true if the primary has set nothing aside, because every row of `store` counts.
  [[nodiscard]] bool relies_on(const replica::Peer& store) const {
    return plan_.epoch == role_.epoch() && plan_.complete == &store;
  }

  /// Lands `key` and its history.
  [[nodiscard]] Task<void> ensure_key(const Context& context, const Member& primary,
                                      const std::string& key);
  /// Lands everything that `write` depends on.
  [[nodiscard]] Task<void> ensure_write(const Context& context, const Member& primary,
                                        const group::ClientWrite& write);
  /// Waits until the keys below `prefix` have landed. Errors: also unavailable after a few seconds.
  [[nodiscard]] Task<void> ensure_range(const Context& context, const Member& primary,
                                        const std::string& prefix);

 private:
  struct Plan {
    std::uint32_t epoch = 0;
    catalog::ReplicaId replica = 0;
    catalog::Timeline own = {};               ///< the primary's last complete cut
    catalog::Timeline newest = {};            ///< `own`, with the cuts of the donors
    std::vector<replica::Peer*> donors = {};  ///< the newest first
    /// A store in which every row counts, and which Takeover merges. No key is then set aside.
    replica::Peer* complete = nullptr;
  };
  enum class Stage : std::uint8_t { planned, landed };

  [[nodiscard]] bool has_plan(const Member& primary) const;
  [[nodiscard]] bool is_available(const replica::Peer& store) const;
  [[nodiscard]] Task<void> until(const Context& context, const Member& primary, Stage stage);
  [[nodiscard]] Task<Plan> make_plan(const Context& context, const Member& primary);
  [[nodiscard]] Task<void> land(const Context& context, Member& primary);
  [[nodiscard]] Task<void> until_copied(const Context& context, const Member& primary,
                                        replica::Peer& donor);
  [[nodiscard]] Task<void> set_aside(const Context& context, const Member& primary,
                                     std::string key);
  [[nodiscard]] Task<void> set_aside_all(const Context& context, const Member& primary);

  ReplicaSet& replicas_;
  PrimaryRole& role_;
  PrimaryLease& lease_;
  Plan plan_;
  std::optional<Error> error_;  ///< of the last attempt
};

}  // namespace godwit::primary
