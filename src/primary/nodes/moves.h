#pragma once

#include "primary/nodes/node_set.h"

namespace godwit::log {

/// The steps that appoint a primary, and that begin its epoch. Errors of all calls: unavailable;
/// those of the coordinator, the stores and the context. REQUIRES: the caller has the set's turn.
class NodeSet::Moves {
 public:
  /// The steps end when the primary changes.
  Moves(NodeSet& set, const Context& context)
      : set_(set), from_(set.state()), scope_(context, set.roles_.until_move()) {}

  /// Does whatever the state asks of this node. Returns the obstacle, if any.
  [[nodiscard]] Task<void> act();
  [[nodiscard]] Task<MoveReport> switch_over(const MoveOptions& options);
  [[nodiscard]] Task<MoveReport> fail_over(const MoveOptions& options);
  /// Cancels the pending failback.
  [[nodiscard]] Task<MoveReport> stay(const MoveOptions& options);

  // A planned stop. These steps log their errors, and the two for the veto need no turn.

  /// Switches over to another node, once that has the acknowledged writes. REQUIRES: a leader.
  [[nodiscard]] asio::awaitable<void> hand_over();
  /// Vetoes automatic failovers if the leader acknowledges writes that a failover could lose.
  [[nodiscard]] asio::awaitable<void> set_veto();
  /// Ends the veto if a failover would keep the writes that the veto protects.
  [[nodiscard]] asio::awaitable<void> lift_veto();

 private:
  /// One change of the primary.
  struct Move {
    MoveOptions options;
    Succession plan;
    bool is_forced = false;
    bool keeps_name = false;  ///< The former primary has every commit, and stays a member.
  };

  [[nodiscard]] const Context& context() const { return scope_.context(); }
  [[nodiscard]] bool is_cut_off();
  void update_members();
  [[nodiscard]] asio::awaitable<void> resign();
  [[nodiscard]] Task<void> take_up();
  [[nodiscard]] Task<std::vector<Candidate>> collect_promises();
  [[nodiscard]] asio::awaitable<std::vector<Candidate>> ask_all(
      std::function<Task<LogState>(const Context&, Peer&)> ask);
  [[nodiscard]] Task<void> begin(const Succession& plan);

  [[nodiscard]] asio::awaitable<std::vector<Candidate>> find_holders();
  [[nodiscard]] asio::awaitable<bool> may_lack_bodies();
  [[nodiscard]] asio::awaitable<void> record_veto(bool is_set);

  [[nodiscard]] Result<void> check_automatic_failover() const;
  [[nodiscard]] Task<void> offer(const Succession& plan, std::span<const Candidate> stores);
  [[nodiscard]] Task<void> consider_offer();
  [[nodiscard]] Task<void> return_role();
  [[nodiscard]] MoveReport report_of(const Move& move) const;
  [[nodiscard]] Task<MoveReport> appoint(const Move& move);

  NodeSet& set_;
  GroupState from_;
  const CancelScope scope_;
};

}  // namespace godwit::log
