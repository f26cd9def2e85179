#pragma once

#include <map>
#include <string>

#include "primary/commit/commit_gate.h"

namespace godwit::primary {

/// Keeps a key usable when too few stores accept its put and writes may not degrade (decision
/// 0075).
///
///   t=0  The primary stores k=2. The target refuses it, and asks the primary, where k is
///        *undecided*. The target therefore records no hole, and keeps k=1.
///   t=1  The put fails. Every target confirms that it lacks k=2, and will not apply it
///        (replica::Withdrawals). The primary copies k=1 from the target, and writes it again.
///   t=2  The target finds that it has this data already, and acknowledges. Reads return k=1.
///
/// A key is undecided from the start of a put until the put is committed or undone. Only a put that
/// this process has seen fail is undone, so no acknowledged write ever is. The failed put stands,
/// and a refusing target records a hole, after a restart, if another target has the put or does not
/// respond, or if no store has the previous data. Thread safety: engine executor only.
class RefusedWrites {
 public:
  /// `histories` are the locks of Executor::lock_history. All arguments must outlive this object.
  RefusedWrites(const LocalNode& node, const PrimaryLease& lease, Committer& committer,
                KeyLocks& histories)
      : node_(node), lease_(lease), committer_(committer), histories_(histories) {}

  /// Calls Committer::write, and undoes a put that fails with Reason::key_rejected.
  /// REQUIRES: if the key has versions, its history is locked.
  [[nodiscard]] Task<Receipt> write(const Context& context, Member& primary,
                                    group::ClientWrite& write);
  /// Decides about the failed puts that `write` has left undecided, until `context` ends.
  [[nodiscard]] asio::awaitable<void> run(Context context);

 private:
  struct Undecided {
    Member* primary = nullptr;
    std::uint32_t epoch = 0;
    std::size_t users = 0;  ///< puts in flight, and the call that is deciding
    std::map<catalog::Dot, catalog::Entry> failed = {};  ///< the row that each failed put replaced
    bool is_refused = false;
    int attempts = 0;  ///< that have lacked a target's promise, or the previous data
  };

  [[nodiscard]] Task<Receipt> put(const Context& context, Member& primary,
                                  group::ClientWrite& write);
  [[nodiscard]] Task<void> decide_later(const Context& context, const std::string& key);
  [[nodiscard]] Task<bool> decide(const Context& context, const std::string& key, Undecided& state);
  [[nodiscard]] bool may_undo(const std::string& key, const Undecided& state,
                              const std::optional<catalog::OwnWrite>& put,
                              catalog::FeedPosition position);
  [[nodiscard]] Task<bool> withdraw(const Context& context, const catalog::FeedEntry& row,
                                    Undecided& state);
  [[nodiscard]] Task<void> undo(const Context& context, Member& primary, const std::string& key,
                                replica::Undo operation);
  void release(const std::string& key);

  const LocalNode& node_;
  const PrimaryLease& lease_;
  Committer& committer_;
  KeyLocks& histories_;
  group::CommitTracker& commits_ = node_.group.writes().commits();
  std::map<std::string, Undecided> keys_;
};

}  // namespace godwit::primary
