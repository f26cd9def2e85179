#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "primary/commit/undo_log.h"
#include "primary/role/members.h"

namespace godwit::primary {

/// Writes to the local primary, and commits the writes.
///
/// A write is committed when the mode is satisfied. A protection (ClientWrite::is_protection) needs
/// more in a group whose mode allows a single copy: one target must acknowledge the protection, or
/// else the coordinator must record all targets as behind. An automatic failover therefore never
/// loses a protection, and yet an access key can be revoked while no target is reachable.
/// Thread safety: engine executor only.
class Committer {
 public:
  /// All arguments must outlive this object.
  Committer(const LocalNode& node, Members& members)
      : node_(node), members_(members), commits_(node.group.writes().commits()) {}

  /// Executes `write` and waits for its commit. Errors: those of WritePath::write_to and `commit`.
  [[nodiscard]] Task<Receipt> write(const Context& context, Member& primary,
                                    group::ClientWrite& write);

  /// Commits the current state of `key` and of its history, as for a protection.
  /// Errors: unavailable, timed_out, cancelled; coordinator errors.
  [[nodiscard]] Task<void> commit(const Context& context, const Member& primary,
                                  const std::string& key);

  /// Returns the user keys from `first` to `last` that may have an uncommitted write. Errors:
  /// catalog errors.
  [[nodiscard]] Task<std::vector<std::string>> unconfirmed(const Context& context,
                                                           const Member& primary,
                                                           const std::string& first,
                                                           const std::string& last);

  [[nodiscard]] UndoLog& undos() { return undos_; }

 private:
  struct Unconfirmed {
    std::size_t writers = 0;
    catalog::FeedPosition failed = 0;  ///< the feed's end when the key's last write failed, or 0
  };

  [[nodiscard]] Task<Receipt> replicate(const Context& context, const Member& primary,
                                        const std::string& key);
  [[nodiscard]] Task<void> find_earlier_failures(const Context& context, const Member& primary);
  void forget_committed(const Member& primary);

  const LocalNode& node_;
  Members& members_;
  group::CommitTracker& commits_;
  UndoLog undos_;
  std::map<std::string, Unconfirmed> unconfirmed_;
  std::size_t next_eviction_ = 0;       ///< the size of `unconfirmed_` at which to drop entries
  std::optional<std::uint32_t> epoch_;  ///< in which `find_earlier_failures` has run
};

}  // namespace godwit::primary
