#pragma once

#include <memory>
#include <set>
#include <string>
#include <vector>

#include "group/failure_detector.h"
#include "group/group.h"
#include "group/ping.h"
#include "primary/hedged_read.h"
#include "primary/primary_lease.h"
#include "primary/primary_role.h"
#include "primary/takeover.h"

namespace godwit::group {}
namespace godwit::primary {
using namespace group;  // TEMPORARY

struct PrimaryReplicaOptions {
  std::string first;  ///< the initial primary of a new group
  ReadPreference read_preference = ReadPreference::primary;
  FailoverConfig failover = {};
  /// The other nodes, if each store has its own node. They must outlive the group.
  std::vector<OtherNode*> nodes = {};
  bool has_etcd = false;  ///< required for automatic failover between nodes
};

/// The primary-replica topology: one store accepts writes and the others follow it. Built on a
/// Group, in which every store could accept writes; this class routes all clients to one.
///
/// Any target can therefore be promoted at any time. Writes that only the former primary holds stay
/// there. When it returns as a target, those writes are resolved like concurrent multi-primary
/// writes. No write is lost even if two stores act as primary. primary_lease.h prevents that case,
/// and takeover.h keeps reads fresh after a promotion.
///
/// Either one node serves all stores, or each store has its own node. Any node accepts any call,
/// and forwards the call to the primary's node if it cannot serve it.
class PrimaryReplica final : public GroupInterface {
 public:
  /// `coordinator` must outlive the group. Fails if a local coordinator does, but not if etcd does.
  [[nodiscard]] static Task<std::unique_ptr<PrimaryReplica>> open(const Context& context,
                                                                  Coordinator& coordinator,
                                                                  PrimaryReplicaOptions options,
                                                                  std::unique_ptr<Group> stores);
  PrimaryReplica(PrimaryReplica&&) = delete;

  [[nodiscard]] Task<Receipt> put(const Context& context, const std::string& key,
                                  const transfer::Incoming& body,
                                  const WriteOptions& options) override;
  [[nodiscard]] Task<Receipt> remove(const Context& context, const std::string& key,
                                     const WriteOptions& options) override;
  [[nodiscard]] Task<ReadResult> get(const Context& context, const std::string& key,
                                     const ReadOptions& options) override;
  [[nodiscard]] Task<Head> head(const Context& context, const std::string& key,
                                const ReadOptions& options) override;
  [[nodiscard]] std::unique_ptr<Listing> list(const ListOptions& range,
                                              const ReadOptions& options) override;
  [[nodiscard]] Task<UploadStore> uploads(const Context& context,
                                          const std::string& store) override;
  [[nodiscard]] GroupStatus status() const override;
  [[nodiscard]] ReplicationMetrics metrics() const override;
  [[nodiscard]] Events& events() override { return stores_->events(); }
  [[nodiscard]] asio::awaitable<std::vector<StoreProbe>> probe(const Context& context) override;
  [[nodiscard]] Task<void> close() override;

  /// See ReplicatedStore::move_primary.
  [[nodiscard]] Task<MoveReport> move_primary(const Context& context, const MoveOptions& options);
  [[nodiscard]] Task<void> pause_failover(const Context& context, bool is_paused);
  /// See ReplicatedStore::add_target and `remove_target`.
  [[nodiscard]] Task<void> add_target(const Context& context, ReplicaStore store,
                                      const TargetRole& role);
  [[nodiscard]] Task<void> remove_target(const std::string& target);
  /// Prepares a planned shutdown: if this node is the primary, switches over to another node. Emits
  /// an event if no switchover succeeds before `context` ends.
  [[nodiscard]] asio::awaitable<void> hand_over(const Context& context);

  /// Returns the underlying stores, for operations that do not depend on the primary.
  [[nodiscard]] Group& stores() { return *stores_; }
  [[nodiscard]] const std::string& primary() const { return role_.primary(); }

  // Calls from other nodes (other_node.h).

  [[nodiscard]] Heartbeat receive(const Heartbeat& heartbeat) { return lease_->receive(heartbeat); }
  [[nodiscard]] Result<void> learn(const GroupState& state) { return role_.learn(state); }
  /// Writes to the primary. If the primary fails during the call, retries at the next primary.
  [[nodiscard]] Task<Receipt> write(const Context& context, ClientWrite& write);
  /// Returns the primary's record of `key` from its catalog, without contacting a store.
  [[nodiscard]] Task<NewestRecord> newest(const Context& context, const std::string& key);
  /// Fails with unavailable if `store` is fenced, so that its writes are not acknowledged.
  [[nodiscard]] Result<void> check_writer(const std::string& store) const;

 private:
  class Pages;
  /// The location of the primary: a local member or another node. Exactly one field is set.
  struct Primary {
    Member* here = nullptr;
    OtherNode* there = nullptr;
  };

  PrimaryReplica(World& world, Coordinator& coordinator, PrimaryReplicaOptions options,
                 std::unique_ptr<Group> stores);

  // primary_replica.cc
  [[nodiscard]] Primary locate() const;
  [[nodiscard]] replica::Peer& primary_peer() const;
  [[nodiscard]] Result<void> check_serving() const;
  [[nodiscard]] Task<Primary> until_serving(const Context& context);
  [[nodiscard]] Task<Receipt> write_at(const Context& context, Primary primary, ClientWrite& write);
  [[nodiscard]] Task<Receipt> write_here(const Context& context, Member& primary,
                                         ClientWrite& write);
  [[nodiscard]] asio::awaitable<bool> is_worth_retrying(const Context& context, const Error& error,
                                                        std::uint32_t epoch);

  // primary_reads.cc
  template <class T, class Here, class There>
  [[nodiscard]] Task<T> at_primary(const Context& context, const Here& here, const There& there);
  template <class T, class Here, class There>
  [[nodiscard]] Task<T> at_leaseholder(const Context& context, const Here& here,
                                       const There& there);
  template <class T, class From, class There>
  [[nodiscard]] Task<T> read(const Context& context, const std::string& key,
                             const ReadOptions& options, const From& from, const There& there);
  [[nodiscard]] Result<std::vector<Member*>> named(const std::string& store) const;
  [[nodiscard]] std::vector<Member*> in_order(const ReadOptions& options);
  [[nodiscard]] bool may_be_read(const Member& target) const;

  // primary_moves.cc
  [[nodiscard]] Result<void> check_may_change() const;
  [[nodiscard]] asio::awaitable<std::set<std::string>> unreachable_targets(const Context& context);
  [[nodiscard]] std::string why_not(const replica::Peer& target,
                                    const std::set<std::string>& silent) const;
  [[nodiscard]] Result<replica::Peer*> candidate(const std::string& wanted,
                                                 const std::set<std::string>& silent) const;
  [[nodiscard]] Result<void> check_enough_reachable(const std::set<std::string>& silent) const;
  [[nodiscard]] Task<MoveReport> move_from_here(const Context& context, const MoveOptions& options);
  [[nodiscard]] Task<void> drain_to(const Context& context, const MoveOptions& options,
                                    const replica::Peer& to);
  [[nodiscard]] Task<void> find_at_risk(const Context& context, replica::Peer& to,
                                        const std::set<std::string>& silent,
                                        MoveReport& report) const;

  // primary_watch.cc
  [[nodiscard]] asio::awaitable<void> watch(Context context);
  [[nodiscard]] asio::awaitable<void> ping_targets(Context context);
  void note_move(const std::string& story);
  void note_health();
  void note_etcd();
  [[nodiscard]] Result<void> may_fail_over() const;
  [[nodiscard]] asio::awaitable<void> replace_lost(const Context& context);

  World& world_;
  PrimaryReplicaOptions options_;
  std::unique_ptr<Group> stores_;
  PrimaryRole role_;
  std::unique_ptr<PrimaryLease> lease_;  ///< null if this node serves all stores
  Takeover takeover_;
  FailureDetector check_;  ///< checks the primary; with several nodes, this node's store
  GroupState watched_;     ///< the next four fields describe `watched_.primary`
  HealthTracker health_;
  bool is_lost_ = false;
  std::optional<FailoverHold> hold_;  ///< why a failed primary is not being replaced
  std::optional<Refusal> refusal_;    ///< set if the last put was rejected
  std::uint64_t failovers_ = 0;
  Hedges hedges_;
  std::size_t turn_ = 0;     ///< round-robin counter for reads
  std::size_t uploads_ = 0;  ///< local writes whose bodies are still streaming in
  bool is_moving_ = false;
  HealthTracker etcd_health_;
  CancelSource stopped_;
  TaskGroup tasks_;
};

}  // namespace godwit::primary
