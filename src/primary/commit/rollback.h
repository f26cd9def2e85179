#pragma once

#include <string>
#include <vector>

#include "primary/commit/executor.h"

namespace godwit::primary {

/// Keeps a returning store from changing the group's state. A leftover is a change of an earlier
/// epoch that the primary has not seen. Unless the takeover needs that change (Takeover::takes), or
/// no client has made it, the leftover is void. The primary sets the leftover aside for review, and
/// writes its own state of the row again. That state has the later epoch, and so prevails at every
/// replica. For example:
///
///   epoch 1  A deletes `pack-1` and writes `pack-2`. A is cut off before B has either change.
///   epoch 2  B is the primary, and a new backup refers to `pack-1`. A returns.
///            B archives `pack-2`, deletes that absent key, and writes `pack-1` again. A follows.
///
/// Revocations and data keys are never void (catalog::is_add_only), and a void lock that may have
/// been acknowledged is replayed as a new write.
///
/// See docs/decisions/0062-rollback.md. Thread safety: engine executor only.
class Rollback {
 public:
  /// All arguments must outlive this object.
  Rollback(const LocalNode& node, PrimaryLease& lease, Takeover& takeover, Executor& executor)
      : node_(node), lease_(lease), takeover_(takeover), executor_(executor) {}

  /// Implements group::Arbiter. Decides about a key and its history together. Is idempotent.
  /// Errors: those of the stores; unavailable while the primary does not serve.
  [[nodiscard]] Task<replica::Applied> judge(const Context& context, Member& primary,
                                             replica::Peer& peer, const catalog::FeedEntry& offer);

 private:
  using Rows = std::vector<catalog::FeedEntry>;

  [[nodiscard]] Task<bool> fetch_commits(const Context& context, Member& primary,
                                         const replica::Peer& peer, const std::string& key);
  [[nodiscard]] Task<Rows> leftovers_in(const Context& context, const Member& primary,
                                        const replica::Peer& peer, const Rows& rows) const;
  [[nodiscard]] Task<Rows> unwanted(const Context& context, const Member& primary,
                                    const replica::Peer& peer, const Rows& leftovers);
  [[nodiscard]] Task<bool> may_stand_in(const Context& context, const Member& primary,
                                        const Rows& leftovers);
  [[nodiscard]] Task<bool> is_contradicted(const Context& context, const Member& primary,
                                           const catalog::FeedEntry& row);
  [[nodiscard]] bool may_be_acknowledged(const catalog::FeedEntry& row) const;
  [[nodiscard]] bool may_be_lost_protection(const catalog::FeedEntry& row) const;
  [[nodiscard]] Task<void> replay_lock(const Context& context, Member& primary, replica::Peer& peer,
                                       const catalog::FeedEntry& row);
  [[nodiscard]] Task<void> roll_back(const Context& context, Member& primary, replica::Peer& peer,
                                     const Rows& leftovers);
  [[nodiscard]] Task<replica::Applied> apply_all(const Context& context, Member& primary,
                                                 replica::Peer& peer, const Rows& rows);
  [[nodiscard]] Task<void> write(const Context& context, Member& primary, std::string key,
                                 replica::Operation operation, catalog::Firmness firmness);

  const LocalNode& node_;
  PrimaryLease& lease_;
  Takeover& takeover_;
  Executor& executor_;
};

}  // namespace godwit::primary
