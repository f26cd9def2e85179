#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "patroni/leadership.h"

namespace godwit::patroni {

/// Follows the leader's key in etcd, as `Leadership` says.
///
/// Worked example, with a `ttl` of 30 s:
///   - t=0: etcd has the key of `a`, whose session has 27 s left. So `a` leads until t=27.
///   - t=1: the same, 26 s left. `a` leads until t=27.
///   - t=1.2: etcd falls silent. Each Patroni is asked twice a second. While that of `a` says that
///     it has the key, `a` leads for four more seconds, also after t=27.
///   - It falls silent too: nobody leads from t=27, or four seconds after its last word.
/// etcd ends the session at t=27 or later, so nobody else can lead before that.
///   - t=60: etcd is back, without the key. As long as the Patroni of `a` says that it leads on,
///   `a`
///     does. It takes its key back at its next step; if another one does, `a` leads no more.
///
/// Where Patroni uses no etcd, only Patroni is asked.
class LeaderWatch final : public Leadership {
 public:
  struct Sources {
    etcd::Client* etcd = nullptr;  ///< null: Patroni uses another store
    std::string prefix;            ///< there, as of `prefix_of`
    const MemberApi* api = nullptr;
    std::vector<Member> members;  ///< whose Patroni is asked before etcd has named any
    /// Whether a standby that follows is fit for readers. Empty: each is.
    std::function<bool(const ServerAddress&)> is_fit;
  };
  /// The sources outlive this.
  LeaderWatch(World& world, Sources sources);
  LeaderWatch(LeaderWatch&&) = delete;

  void start();
  /// Nobody leads from now on.
  [[nodiscard]] asio::awaitable<void> stop();

  [[nodiscard]] const ServerAddress* leader() const override;
  [[nodiscard]] const std::vector<ServerAddress>& standbys() const override { return standbys_; }
  [[nodiscard]] asio::awaitable<void> changed(CancelToken cancel) override;

  /// Its PostgreSQL seems to stop: nobody leads until its Patroni says that it runs. If that does
  /// not answer for four seconds, it leads again as long as it has the key.
  void doubt_leader();

  /// What etcd has said last, or Patroni where it has no etcd. Absent: nothing yet.
  [[nodiscard]] const std::optional<State>& state() const { return state_; }
  /// Why etcd does not answer; "": it does.
  [[nodiscard]] const std::string& trouble() const { return trouble_; }

 private:
  /// The leader's, as a Patroni says.
  enum class Key : std::uint8_t { unknown, not_held, held };

  [[nodiscard]] asio::awaitable<void> follow();
  [[nodiscard]] Task<void> ask_etcd();
  [[nodiscard]] asio::awaitable<bool> is_promoted(const State& state);
  [[nodiscard]] asio::awaitable<void> watch_key();
  [[nodiscard]] asio::awaitable<void> tell_ends();
  [[nodiscard]] asio::awaitable<void> ask_patroni();
  [[nodiscard]] asio::awaitable<void> ask_members();
  [[nodiscard]] asio::awaitable<void> ask_member(const Context& context, Member& member, Key& key);
  void accept(State state, MonoTime until);
  /// Only its Patroni says that it leads: its session may have ended while etcd was away.
  [[nodiscard]] bool has_outlived_session() const;
  /// Etcd does not know the leader yet that has outlived its session.
  [[nodiscard]] bool is_missing(const State& state) const;
  /// Nobody leads until etcd or Patroni says who.
  void forget_leader();
  [[nodiscard]] bool is_doubted() const { return world_.mono_now() < doubted_until_; }
  [[nodiscard]] bool is_stopped() const { return stop_.token().cancelled(); }

  World& world_;
  const Sources sources_;

  std::optional<State> state_;
  std::string trouble_ = "etcd has not answered yet";
  std::optional<ServerAddress> leader_;
  MonoTime certain_until_ = MonoTime::min();
  MonoTime session_end_ = MonoTime::min();  ///< the earliest, as etcd has said last
  std::int64_t promoted_ = 0;  ///< the session of a leader that has said it takes writes
  bool awaits_promotion_ = false;
  MonoTime doubted_until_ = MonoTime::min();
  bool is_forgotten_ = false;  ///< since the last state
  std::vector<ServerAddress> standbys_;
  MonoTime heard_ = MonoTime::min();  ///< when etcd was asked that has answered last
  std::uint64_t changes_ = 0;         ///< of the leader's key, as far as they were seen
  Signal changed_;

  CancelSource stop_;
  CancelSource pause_;  ///< between two looks at etcd
  Context context_ = Context(world_).with_cancel(stop_.token()).with_request_id("patroni");
  TaskGroup tasks_;
};

}  // namespace godwit::patroni
