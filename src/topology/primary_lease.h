#pragma once

#include <optional>
#include <string>
#include <vector>

#include "topology/multi_primary.h"
#include "topology/other_node.h"
#include "topology/primary_role.h"

namespace godwit::topology {

/// With a node for each store: whether the primary's node may serve, and when the others may
/// replace it. Two rules exclude each other:
///
/// 1. The primary serves while it holds a lease, or while all other nodes follow it: each has
///    answered one of its heartbeats within the time of a lease. So it needs no etcd to go on.
/// 2. A node replaces it when its lease has ended, and it has sent that node no heartbeat for the
///    time of a lease.
///
///   t=0    S renews its lease of 3 s; N and F answer its heartbeats. Then S is cut off.
///   t=2.7  S stops serving. It counts from when it asked, and leaves a tenth for clock drift.
///   t=3    The lease ends. N and F both swap the state at the coordinator; one of them wins.
///   t=3.1  The new primary tells the others, takes a lease, and serves.
///
/// A primary that is proven dead is not waited for: it sends nothing, and more than half of the
/// others find their connections refused. Where that proof is wrong there are two primaries until
/// the former one asks the coordinator; that costs conflicts, and no write.
///
/// Without etcd each node has a coordinator of its own, which always grants it a lease. A primary
/// that was stopped or frozen then still asks the others before it serves again.
///
/// Source: Gray, Cheriton: "Leases", SOSP 1989; the second half of rule 1 is Patroni's failsafe
/// mode. Concurrency: engine executor.
class PrimaryLease {
 public:
  struct Options {
    std::vector<OtherNode*> others;  ///< they outlive this
    std::chrono::seconds ttl{};
    Duration timeout{};  ///< of a heartbeat
  };
  /// `stores` has one member, this node's. All references outlive this.
  PrimaryLease(World& world, Coordinator& coordinator, PrimaryRole& role,
               const MultiPrimary& stores, const Options& options);

  /// Sends heartbeats, and keeps the lease while this node is the primary, until `context` ends.
  [[nodiscard]] asio::awaitable<void> run(Context context);
  /// Takes the heartbeat of another node, and yields the answer.
  [[nodiscard]] Heartbeat receive(const Heartbeat& heartbeat);
  /// Exchanges heartbeats now: with the node of a store; or with all but a lost primary's.
  [[nodiscard]] asio::awaitable<void> exchange(const Context& context, const std::string& store);
  [[nodiscard]] asio::awaitable<void> exchange_all(const Context& context);
  void set_store_answers(bool answers) { store_answers_ = answers; }
  void set_stopping() { is_stopping_ = true; }

  /// What is known of another node.
  struct Neighbour {
    OtherNode* node = nullptr;
    Heartbeat heard = {};  ///< its last answer
    std::optional<Error> failure = Error(Code::unavailable, "it has not answered yet");  ///< since
    MonoTime answers_until{};  ///< so long it is not taken for silent
    MonoTime follows_until{};  ///< this node, in the epoch of `heard`
    int refusals = 0;          ///< of connections, in a row
  };
  /// Null for the store of this node.
  [[nodiscard]] const Neighbour* find(const std::string& store) const;
  /// Why the coordinator could not be used the last time; absent: it could.
  [[nodiscard]] const std::optional<Error>& trouble() const { return trouble_; }

  /// Rule 1.
  [[nodiscard]] bool may_serve() const;
  /// Before this node moves the primary elsewhere: a move without an answer may have been made, so
  /// it serves again only with a new lease.
  void let_go() { replaced_ = role_.state(); }

  /// Of another node: it is proven dead, or has been silent for the time of a lease.
  [[nodiscard]] bool is_primary_lost() const;
  /// Rule 2: makes `to` the primary in place of another node. An operator (`automatic` false) waits
  /// for no lease. Failure: the coordinator's; precondition_failed where the primary lives, with
  /// Retry::later while its lease may be about to end.
  [[nodiscard]] Task<void> replace_primary(const Context& context, const std::string& to,
                                           const MoveOptions& options);

 private:
  [[nodiscard]] asio::awaitable<void> send_heartbeats(Context context, Neighbour& other);
  [[nodiscard]] asio::awaitable<void> exchange(Context context, Neighbour& other);
  [[nodiscard]] Heartbeat own_heartbeat() const;
  [[nodiscard]] Task<void> keep(const Context& context);
  [[nodiscard]] Task<void> acquire(const Context& context);
  [[nodiscard]] bool is_primary() const { return role_.epoch() > 0 && role_.primary() == own_; }
  [[nodiscard]] bool has_lease() const {
    return lease_ != 0 && lease_ == role_.state().lease && !is_replaced();
  }
  [[nodiscard]] bool is_replaced() const;
  [[nodiscard]] Duration silence() const;
  [[nodiscard]] bool finds_primary_dead() const;
  [[nodiscard]] bool is_primary_dead() const;
  [[nodiscard]] MonoTime end_of_lease(MonoTime asked) const {
    return asked + Duration(ttl_) * 9 / 10;
  }

  World& world_;
  Coordinator& coordinator_;
  PrimaryRole& role_;
  const MultiPrimary& stores_;
  const std::string own_;  ///< the store of this node
  const std::chrono::seconds ttl_;
  const Duration timeout_;
  std::vector<Neighbour> others_;
  LeaseId lease_ = 0;
  MonoTime lease_until_{};
  MonoTime primary_heard_{};  ///< its last heartbeat
  /// The state whose primary this node has tried to replace.
  std::optional<GroupState> replaced_;
  std::optional<Error> trouble_;
  bool store_answers_ = false;
  bool is_stopping_ = false;
};

}  // namespace godwit::topology
