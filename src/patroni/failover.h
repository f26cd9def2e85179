#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "godwit/events.h"
#include "patroni/leader_watch.h"
#include "patroni/machines.h"

namespace godwit::patroni {

/// Ends the session of a leader that is proven dead, so that Patroni need not wait for its lease.
///
/// A connection that says nothing is held to the leader's PostgreSQL. When it ends, new clients
/// wait until Patroni says that PostgreSQL runs (`LeaderWatch::doubt_leader`). Where no other comes
/// about:
///   1. The evidence is gathered (`what_speaks_for_life`), again and again until it is no proof of
///      life any more, the server takes connections, or another one leads.
///   2. Two proofs of death, 50 ms apart, are enough: its session in etcd is ended, and no other.
///   3. Where the machine is silent, the fence command is run, once for each session. It is called
///      silent when nothing there answers three times in a row, while its standbys answer and hear
///      nothing of it either.
/// Patroni then promotes a standby. If the leader lives after all, it takes its key back.
/// Concurrency: the World's executor. Await `stop` before destroying it.
class Failover {
 public:
  using OnEvent = std::function<void(Event)>;
  struct Options {
    std::string prefix;              ///< as of `prefix_of`
    bool has_fence_command = false;  ///< else `Machines::fence` is never called
    Duration fence_timeout{};
  };
  struct Counts {
    std::uint64_t sessions_ended = 0;
    std::optional<Duration> last_failover;  ///< from the proof to the next leader
    std::string trouble;                    ///< why no session could be ended now; else ""
  };

  /// All outlive this.
  Failover(World& world, LeaderWatch& watch, etcd::Client& etcd, const MemberApi& api,
           Machines& machines, Options options, OnEvent on_event);
  Failover(Failover&&) = delete;

  void start();
  [[nodiscard]] asio::awaitable<void> stop();
  [[nodiscard]] const Counts& counts() const { return counts_; }

 private:
  /// A member for as long as it has the key.
  struct Leader {
    Member member;
    std::int64_t session = 0;
  };
  [[nodiscard]] std::optional<Leader> current() const;
  [[nodiscard]] bool is_spared(const Leader& leader) const;

  [[nodiscard]] asio::awaitable<void> run();
  /// Says to the others when another one leads.
  [[nodiscard]] asio::awaitable<void> follow();
  [[nodiscard]] asio::awaitable<void> guard(const Context& context, const Leader& leader);
  /// Returns when it does not take connections, or its machine is silent. False: it may be well.
  [[nodiscard]] asio::awaitable<bool> hold(const Context& context, const Leader& leader);
  /// Whether etcd lets us end its session: said before it matters, and again each minute or so.
  [[nodiscard]] asio::awaitable<void> check_permission(Context context, std::int64_t session);
  /// Cancels `silence` when the machine has answered before, and does not any more.
  [[nodiscard]] asio::awaitable<void> ping(Context context, Member leader, CancelSource& silence);
  [[nodiscard]] asio::awaitable<void> examine(const Context& context, const Leader& leader);
  [[nodiscard]] Task<Evidence> look(const Context& context, const Leader& leader);
  [[nodiscard]] asio::awaitable<void> look_at_postgres(const Context& context, const Member& leader,
                                                       Evidence& evidence);
  [[nodiscard]] asio::awaitable<void> look_at_patroni(const Context& context, const Member& leader,
                                                      Synchronous synchronous, Evidence& evidence);
  /// Whether it hears the leader. `state`: the others.
  [[nodiscard]] asio::awaitable<void> ask_standby(const Context& context, const Member& standby,
                                                  const State& state, Evidence& evidence);
  [[nodiscard]] asio::awaitable<bool> fence(const Context& context, const Leader& leader);
  [[nodiscard]] asio::awaitable<void> end_session(const Leader& leader);
  void note_next_leader();
  void tell(EventType type, const std::string& target, std::string message);

  World& world_;
  LeaderWatch& watch_;
  etcd::Client& etcd_;
  const MemberApi& api_;
  Machines& machines_;
  const Options options_;
  const OnEvent on_event_;

  Counts counts_;
  std::optional<Leader> ended_;  ///< its session was; absent: the next leader is there
  MonoTime proven_{};            ///< when that one was dead
  std::string spared_;           ///< a member whose session is not ended ...
  MonoTime spared_until_{};      ///< ... before this
  std::string told_;             ///< why the last one could not be ended
  MonoTime next_check_{};        ///< of the permission
  std::int64_t fenced_ = 0;      ///< the session for which the command was run
  std::int64_t guarded_ = 0;     ///< the session of the leader that is watched
  std::int64_t lasting_ = 0;     ///< the session of a leader to which a connection has lasted
  CancelSource over_;            ///< another one leads
  CancelSource stop_;
  Context context_ = Context(world_).with_cancel(stop_.token()).with_request_id("patroni");
  TaskGroup tasks_;
};

}  // namespace godwit::patroni
