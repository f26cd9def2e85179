#pragma once

#include <set>
#include <string>
#include <vector>

#include "primary/commit/executor.h"

namespace godwit::primary {

/// Decides about the leftovers of a former primary: the writes that no other store had copied when
/// its epoch ended. Targets wait for this decision (Applier::is_leftover). A leftover is void if
///
/// - it is tentative, and no other store has it, so that no client was told that it succeeded;
/// - it writes to a bucket that has been deleted or created since;
/// - it brings back a version that has been deleted since, or deletes one that has been locked.
///
/// The primary rolls back a void write by writing its own state of the row again. That state then
/// has the later epoch, so every replica archives the leftover. Any other leftover may have been
/// acknowledged. It takes effect unless its row has changed in a later epoch, and its versions join
/// the key's history. For example:
///
///   epoch 1  A deletes the version v2, so v1 becomes current. A is cut off, and the request fails.
///   epoch 2  B is the primary, and still has v2. A returns.
///            B finds that no target has the delete, and writes v2 again. A copies v2.
///
/// See docs/decisions/0062-rollback.md. Thread safety: engine executor only.
class Rollback {
 public:
  /// All arguments must outlive this object.
  Rollback(const LocalNode& node, PrimaryLease& lease, Takeover& takeover, Executor& executor)
      : node_(node), lease_(lease), takeover_(takeover), executor_(executor) {}

  /// Implements group::Arbiter. Decides about a key and its history together.
  /// Errors: those of the stores; unavailable while the primary does not serve.
  [[nodiscard]] Task<replica::Applied> judge(const Context& context, Member& primary,
                                             replica::Peer& former,
                                             const catalog::FeedEntry& offer);
  /// Finishes each interrupted `judge`, until `context` ends. That call may have added a version to
  /// a history without making the version current, and the former primary may not offer it again.
  /// Cost: a walk of the catalog after a failover or a restart, if a failover was still incomplete.
  [[nodiscard]] asio::awaitable<void> run(Context context);

 private:
  enum class Verdict : std::uint8_t {
    discard,    ///< a later epoch contradicts the write
    roll_back,  ///< the write cannot have been acknowledged
    merge,      ///< another store has the write too
    adopt       ///< the write may have been acknowledged
  };

  [[nodiscard]] Task<std::vector<Verdict>> verdicts_on(const Context& context, Member& primary,
                                                       const replica::Peer& former,
                                                       const std::vector<catalog::FeedEntry>& rows);
  [[nodiscard]] Task<Verdict> verdict_on(const Context& context, Member& primary,
                                         const replica::Peer& former,
                                         const catalog::FeedEntry& row);
  [[nodiscard]] Task<Verdict> ask_others(const Context& context, Member& primary,
                                         const replica::Peer& former,
                                         const catalog::FeedEntry& row);
  [[nodiscard]] Task<bool> lost_its_bucket(const Context& context, const Member& primary,
                                           const catalog::FeedEntry& row);
  [[nodiscard]] Task<replica::Applied> apply_all(const Context& context, Member& primary,
                                                 replica::Peer& former,
                                                 std::vector<catalog::FeedEntry> rows);
  [[nodiscard]] bool may_inherit_unsettled_keys();
  [[nodiscard]] Task<void> settle(const Context& context, Member& primary, std::string key);
  [[nodiscard]] Task<void> settle_interrupted(const Context& context, Member& primary);
  [[nodiscard]] Task<void> settle_all(const Context& context, Member& primary);
  [[nodiscard]] Task<void> undo(const Context& context, Member& primary,
                                const catalog::FeedEntry& row);
  [[nodiscard]] Task<void> write(const Context& context, Member& primary, std::string key,
                                 replica::Operation operation, catalog::Firmness firmness);

  const LocalNode& node_;
  PrimaryLease& lease_;
  Takeover& takeover_;
  Executor& executor_;
  std::set<std::string> unsettled_;  ///< the keys whose history has gained a version in `judge`
};

}  // namespace godwit::primary
