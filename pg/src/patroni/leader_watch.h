#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "patroni/leadership.h"
#include "world/condition.h"

namespace godwit::patroni {

/// Implements `Leadership` by watching the leader key in etcd.
///
/// Example with a `ttl` of 30 s:
/// - t=0: `a` holds the key, and its lease has 27 s left. `a` is the leader until t=27.
/// - t=1.2: etcd becomes unreachable, so each Patroni is polled twice a second. Every report from
///   `a` that it holds the key makes `a` the leader for the next four seconds, even past t=27.
/// - If the Patroni of `a` also becomes unreachable, there is no leader after t=27 or four seconds
///   after its last report, whichever is later. etcd cannot expire the lease before t=27, so no
///   other member can lead before then.
/// - t=60: etcd is back, without the key. `a` stays the leader while its Patroni says so, and
///   normally reacquires the key. If another member acquires it, `a` is no longer the leader.
///
/// While the cluster is paused, Patroni promotes no server and may be stopped, which lets its keys
/// expire. The members are then remembered, and the only primary leads without the leader key.
///
/// If Patroni does not use etcd, only Patroni is polled.
class LeaderWatch final : public Leadership {
 public:
  struct Sources {
    etcd::Client* etcd = nullptr;  ///< null if Patroni does not use etcd
    std::string prefix;            ///< etcd key prefix, from `prefix_of`
    const MemberApi* api = nullptr;
    std::vector<Member> members;  ///< members to poll until etcd provides the list
    /// Optional filter for the standbys that may serve reads.
    std::function<bool(const ServerAddress&)> is_fit;
    /// Optional. Corrects each polled state with facts that only the servers know.
    std::function<void(State&)> amend;
    /// Optional. Returns the round-trip time to the farthest member.
    std::function<Duration()> round_trip;
    /// Optional. Returns true if the member's PostgreSQL is the only primary of the cluster.
    std::function<bool(const Member&, const State&)> is_only_primary;
  };
  /// The objects in `sources` must outlive the watch.
  LeaderWatch(World& world, Sources sources);
  LeaderWatch(LeaderWatch&&) = delete;

  void start();
  /// Stops watching. Afterwards there is no leader.
  [[nodiscard]] asio::awaitable<void> stop();

  [[nodiscard]] const ServerAddress* leader() const override;
  [[nodiscard]] const ServerAddress* leader_for_new_sessions() const override;
  [[nodiscard]] const std::vector<ServerAddress>& standbys() const override { return standbys_; }
  [[nodiscard]] asio::awaitable<void> changed(CancelToken cancel) override;

  /// Reports that the leader's PostgreSQL may be stopping. `leader_for_new_sessions` then returns
  /// null until Patroni reports a running primary, or has been unreachable for 4 s.
  void doubt_leader();
  /// Applies `Sources::amend`.
  void amend(State& state) const {
    if (sources_.amend) sources_.amend(state);
  }
  /// Returns the round-trip time to the farthest member, which timeouts must allow for.
  [[nodiscard]] Duration round_trip() const {
    return sources_.round_trip ? sources_.round_trip() : Duration::zero();
  }

  /// Returns the latest state from etcd, or from Patroni if etcd is unavailable. Initially absent.
  [[nodiscard]] const std::optional<State>& state() const { return state_; }
  /// Returns why etcd (without etcd: Patroni) is unreachable, or "".
  [[nodiscard]] const std::string& last_error() const { return last_error_; }

 private:
  /// Whether a member holds the leader key, according to its Patroni.
  enum class Key : std::uint8_t { unknown, not_held, held };

  [[nodiscard]] asio::awaitable<void> follow_etcd();
  [[nodiscard]] Task<void> poll_etcd();
  /// Adds the known members that a paused cluster's `state` lacks. Returns the name of the only
  /// primary, or "" if there is none or another member holds the leader key.
  [[nodiscard]] std::string complete_paused_state(State& state) const;
  /// Returns true if the holder of the leader key has been promoted. Also settles any doubt.
  [[nodiscard]] asio::awaitable<bool> is_promoted(const State& state);
  [[nodiscard]] asio::awaitable<void> watch_key();
  /// Wakes the callers of `changed` when the leader's lease runs out before a poll renews it.
  [[nodiscard]] asio::awaitable<void> notify_on_expiry();
  [[nodiscard]] asio::awaitable<void> follow_patroni();
  [[nodiscard]] asio::awaitable<void> poll_members();
  [[nodiscard]] asio::awaitable<void> poll_member(const Context& context, Member& member, Key& key);
  /// Stores a polled cluster `state`. No other member can become leader before the time `until`.
  void accept(State state, MonoTime until);
  /// Returns true if the leader's etcd lease may have expired, though its Patroni claims to lead.
  [[nodiscard]] bool has_outlived_lease() const;
  /// Returns true if etcd has no leader key, or lacks the member entry of the current leader.
  [[nodiscard]] bool is_missing(const State& state) const;
  /// Clears the leader until etcd or Patroni reports one again.
  void forget_leader();
  [[nodiscard]] bool is_doubted() const { return world_.mono_now() < doubted_until_; }
  [[nodiscard]] bool is_stopped() const { return stop_.token().cancelled(); }

  World& world_;
  const Sources sources_;

  std::optional<State> state_;
  std::string last_error_ = "etcd has not responded yet";
  std::optional<ServerAddress> leader_;
  MonoTime certain_until_ = MonoTime::min();
  MonoTime lease_end_ = MonoTime::min();  ///< earliest expiry of the leader's lease
  std::int64_t promoted_ = 0;             ///< lease of the last leader that confirmed its promotion
  bool awaits_promotion_ = false;
  bool is_leader_stale_ = false;  ///< the leader of a standby cluster is not fit to serve reads
  MonoTime doubted_until_ = MonoTime::min();
  bool is_forgotten_ = false;  ///< forget_leader() was called since the last state update
  std::vector<ServerAddress> standbys_;
  MonoTime etcd_polled_at_ = MonoTime::min();  ///< start of the last successful etcd poll
  std::uint64_t changes_ = 0;                  ///< counts observed changes of the leader key
  Signal changed_;

  CancelSource stop_;
  ConditionVariable poll_due_;  ///< notify to poll etcd immediately
  Context context_ = Context(world_).with_cancel(stop_.token()).with_request_id("patroni");
  TaskGroup tasks_;
};

}  // namespace godwit::patroni
