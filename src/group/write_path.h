#pragma once

#include "group/body_relay.h"
#include "group/commit_tracker.h"
#include "group/interface/group_interface.h"
#include "group/key_rw_locks.h"
#include "group/quorum.h"
#include "group/streamed_puts.h"

namespace godwit::group {

/// Executes a group's writes. A write goes to the store of its region, and is acknowledged when
/// that store and as many others as the mode requires hold it. In a leaderless group, any store may
/// accept any write.
///
/// A conditional write is checked against the newest version in any store, and excludes other
/// writes of its key, so exactly one of several concurrent attempts wins. The exclusion covers only
/// this node, so conditional writes are rejected if other nodes accept writes too.
/// Thread safety: engine executor only; calls may run concurrently.
class WritePath {
 public:
  /// Replication that outlasts a call runs in `tasks` until `background` is cancelled. All
  /// arguments must outlive this object.
  WritePath(ReplicaSet& replicas, Events& events, GroupCounts& counts, TaskGroup& tasks,
            const Context& background)
      : replicas_(replicas),
        events_(events),
        counts_(counts),
        tasks_(tasks),
        background_(background) {}

  /// See GroupInterface::apply.
  [[nodiscard]] Task<Receipt> apply(const Context& context, const std::string& key,
                                    replica::Operation operation, const WriteParams& options);

  /// Writes to the first store in `order` that accepts the write. After a failure,
  /// `write.replaced` includes any version that this call may have stored, so a retry replaces it.
  [[nodiscard]] Task<Receipt> write_to(const Context& context, const std::vector<Member*>& order,
                                       ClientWrite& write);
  /// Sends the current state of `key` and of its history from `primary` to the targets, and waits
  /// for the acknowledgements of CommitTracker::voters. Returns an empty receipt.
  /// Errors: unavailable, timed_out, cancelled.
  [[nodiscard]] Task<Receipt> resend(const Context& context, const Member& primary,
                                     std::string key);

  /// Copies the parts of uploads that `target` has skipped, and that `primary` wrote after the feed
  /// position `sent`. Advances `sent`. Errors: unavailable, timed_out, cancelled; catalog errors.
  [[nodiscard]] Task<void> send_parts(const Context& context, const Member& primary,
                                      const replica::Peer& target, catalog::FeedPosition& sent);

  /// Announces that a write of `key` is waiting. See StreamedPuts.
  void announce(const std::string& key) { streamed_.announce(key); }

  [[nodiscard]] CommitTracker& commits() { return commits_; }
  /// Returns when a write that waits for a slow target last saw that target make progress.
  [[nodiscard]] MonoTime targets_moved_at() const { return targets_moved_at_; }

 private:
  /// The result of waiting for the acknowledgements of one write.
  struct Acks {
    Voters voters = {};
    std::vector<std::string> stores = {};  ///< that have acknowledged the write
    std::vector<std::string> holes = {};   ///< that have recorded a hole instead
    bool accepts_holes = false;            ///< the write may succeed with fewer copies
    std::optional<Error> last_error = {};
    Result<void> waited = {};   ///< an error if the wait was cancelled or has timed out
    bool has_degraded = false;  ///< the write has given up on targets

    [[nodiscard]] bool has_quorum() const {
      return stores.size() + (accepts_holes ? holes.size() : 0) >= voters.needed;
    }
    /// Returns why there is no quorum.
    [[nodiscard]] Error failure() const {
      return last_error.value_or(Error(Code::unavailable, "too few targets are available"));
    }
  };

  [[nodiscard]] Task<Receipt> execute(const Context& context, const std::vector<Member*>& order,
                                      ClientWrite& write);

  [[nodiscard]] Result<std::vector<Member*>> candidates(const WriteParams& options) const;
  [[nodiscard]] Task<KeyRwLocks::Held> lock_key(const Context& context, const ClientWrite& write);
  [[nodiscard]] Task<catalog::VersionVector> versions_to_replace(const Context& context,
                                                                 const std::string& key) const;
  [[nodiscard]] replica::Replication replication_of(const Member& to,
                                                    const ClientWrite& write) const;
  [[nodiscard]] Task<replica::Push> push_of(const Context& context, const Member& writer,
                                            const std::string& key,
                                            const replica::Written& written);
  [[nodiscard]] Task<replica::Written> attempt(const Context& context, const Member& to,
                                               const ClientWrite& write);
  [[nodiscard]] Task<Receipt> await_acks(const Context& context, const Member& writer,
                                         const std::string& key, replica::Written written,
                                         const WriteParams& options);
  [[nodiscard]] Task<Acks> collect(const Context& context, const Member& writer,
                                   const std::string& key, std::optional<Mode> mode,
                                   const replica::Written& written);
  [[nodiscard]] Task<Acks> ask(const Context& context, const Member& writer, const std::string& key,
                               Voters voters, const replica::Written& written);
  [[nodiscard]] Voters voters_for(const Member& writer, std::optional<Mode> mode) const;
  [[nodiscard]] bool is_hopeless(const Acks& acks) const;
  [[nodiscard]] Task<std::vector<AckCollector::Request>> ack_requests(
      const Context& context, const Member& writer, const std::string& key, const Voters& voters,
      const replica::Written& written);
  [[nodiscard]] Receipt receipt_of(const Member& writer, replica::Written written, const Acks& acks,
                                   Mode mode) const;

  ReplicaSet& replicas_;
  Events& events_;
  GroupCounts& counts_;
  TaskGroup& tasks_;
  const Context& background_;
  World& world_ = background_.world();
  const GroupOptions& options_ = replicas_.options();
  CommitTracker commits_{world_, replicas_};
  BodyRelay relay_{world_, replicas_};
  StreamedPuts streamed_;
  MonoTime targets_moved_at_ = MonoTime::min();
  KeyRwLocks locks_{world_};  ///< exclusive for a conditional write, shared for other writes
};

}  // namespace godwit::group
