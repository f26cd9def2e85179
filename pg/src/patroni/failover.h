#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "godwit/events.h"
#include "patroni/leader_watch.h"
#include "patroni/machines.h"

namespace godwit::patroni {

/// Speeds up failover by revoking the etcd lease of a leader that is proven dead, so that Patroni
/// need not wait for the lease to expire.
///
/// An idle connection to the leader's PostgreSQL detects failures. When it closes, new clients wait
/// until Patroni reports PostgreSQL as running (`LeaderWatch::doubt_leader`). If reconnecting
/// fails:
/// 1. Evidence is gathered (`why_not_proven_dead`) until the leader is proven dead, accepts
///    connections again, or is replaced.
/// 2. After two consecutive proofs of death, 50 ms apart, that leader's lease is revoked.
/// 3. If two consecutive rounds show the machine unreachable for us and for the standbys
///    (`is_silent`), the fence command runs, once per lease. Its success counts as proof.
///
/// Patroni then promotes a standby. A leader that is alive after all reacquires the leader key.
/// The operator's policy (`why_no_early_failover`) can veto both the revocation and the fencing,
/// and so does an etcd that could not record a successor (`check_election`). Use only on the event
/// loop thread. Await `stop` before destroying this object.
class Failover {
 public:
  using OnEvent = std::function<void(Event)>;
  struct Options {
    std::string prefix;              ///< from `prefix_of`
    bool has_fence_command = false;  ///< if false, `Machines::fence` is never called
    Duration fence_timeout{};
  };
  struct Counts {
    std::uint64_t sessions_ended = 0;
    std::optional<Duration> last_failover;  ///< time from proof of death to the next leader
    std::string last_error;                 ///< why leases cannot be revoked; empty if they can
  };

  /// The referenced objects must outlive this object.
  Failover(World& world, LeaderWatch& watch, etcd::Client& etcd, const MemberApi& api,
           Machines& machines, Options options, OnEvent on_event);
  Failover(Failover&&) = delete;

  void start();
  [[nodiscard]] asio::awaitable<void> stop();
  [[nodiscard]] const Counts& counts() const { return counts_; }

 private:
  /// A member and the etcd lease with which it holds the leader key.
  struct Leader {
    Member member;
    std::int64_t lease = 0;
  };
  [[nodiscard]] std::optional<Leader> current() const;
  [[nodiscard]] bool is_in_cooldown(const Leader& leader) const;
  /// Returns the time within which a live machine accepts or refuses a connection.
  [[nodiscard]] Duration port_timeout() const;
  /// Returns the timeout for one round of probes.
  [[nodiscard]] Duration probe_timeout() const;

  [[nodiscard]] asio::awaitable<void> run();
  /// Cancels `leader_changed_` when the leader changes.
  [[nodiscard]] asio::awaitable<void> follow();
  [[nodiscard]] asio::awaitable<void> guard(const Context& context, const Leader& leader);
  /// Holds an idle connection to the leader. Returns false if the leader needs examining: the
  /// connection failed or the machine became unreachable.
  [[nodiscard]] asio::awaitable<bool> hold_connection(const Context& context, const Leader& leader);
  /// Warns in advance if etcd would not let us revoke the lease. Checks at most every 30 seconds.
  [[nodiscard]] asio::awaitable<void> check_permission(Context context, std::int64_t lease);
  /// Probes the leader's machine, and signals through `silence` if the machine stops responding.
  [[nodiscard]] asio::awaitable<void> ping(Context context, Member leader, CancelSource& silence);
  /// Probes the leader until it recovers or is replaced. Revokes the lease of a dead leader.
  [[nodiscard]] asio::awaitable<void> examine(const Context& context, const Leader& leader);
  [[nodiscard]] Task<Evidence> gather_evidence(const Context& context, const Leader& leader);
  [[nodiscard]] asio::awaitable<void> probe_postgres(const Context& context, const Member& leader,
                                                     Evidence& evidence);
  [[nodiscard]] asio::awaitable<void> probe_patroni(const Context& context, const Member& leader,
                                                    Synchronous synchronous, Evidence& evidence);
  /// Adds to `evidence` whether `standby` still receives WAL from the leader.
  [[nodiscard]] asio::awaitable<void> query_standby(const Context& context, const Member& standby,
                                                    const State& state, Evidence& evidence);
  /// Returns true if etcd could record a new leader. Otherwise reports the obstacle.
  [[nodiscard]] asio::awaitable<bool> can_elect(const Context& context, const Leader& leader);
  /// Emits `failover_failed`, unless `why` was also the last obstacle.
  void report_obstacle(const Leader& leader, std::string why);
  [[nodiscard]] asio::awaitable<bool> fence(const Context& context, const Leader& leader);
  [[nodiscard]] asio::awaitable<void> revoke_lease(const Leader& leader);
  void report_next_leader();
  void emit_event(EventType type, const std::string& target, std::string message);

  World& world_;
  LeaderWatch& watch_;
  etcd::Client& etcd_;
  const MemberApi& api_;
  Machines& machines_;
  const Options options_;
  const OnEvent on_event_;

  Counts counts_;
  std::optional<Leader> revoked_;  ///< the leader whose lease we revoked, until a leader reappears
  MonoTime proven_{};              ///< when `revoked_` was proven dead
  std::string cooldown_member_;    ///< member whose lease is not revoked during the cooldown
  MonoTime cooldown_until_{};      ///< end of the cooldown
  std::string last_obstacle_;      ///< last reported reason for not revoking a lease
  MonoTime next_check_{};          ///< time of the next permission check
  std::int64_t fenced_ = 0;        ///< lease for which the fence command last ran
  std::int64_t guarded_ = 0;       ///< lease of the leader being monitored
  /// The leader's lease, if the last idle connection stayed open until godwit replaced it.
  std::int64_t stable_lease_ = 0;
  CancelSource leader_changed_;  ///< cancelled when the leader changes
  CancelSource stop_;
  Context context_ = Context(world_).with_cancel(stop_.token()).with_request_id("patroni");
  TaskGroup tasks_;
};

}  // namespace godwit::patroni
