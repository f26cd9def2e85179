#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "primary/commit/rollback.h"
#include "primary/failover/auto_failback.h"
#include "primary/failover/planned_stop.h"
#include "primary/role/saved_epoch.h"
#include "primary/routing/read_router.h"
#include "primary/routing/request_forwarder.h"
#include "primary/routing/write_router.h"

namespace godwit::primary {

struct PrimaryReplicaOptions {
  std::string first;  ///< the configured primary: that of a new group, and of a failback
  ReadPreference read_preference = ReadPreference::primary;
  Duration max_staleness{};  ///< see GroupSettings
  FailoverConfig failover = {};
  /// The other nodes, once for each of their stores. They must outlive the group.
  std::vector<OtherNode*> nodes = {};
  bool has_shared_coordinator = false;  ///< required for automatic failover between nodes
  /// The `data_dir` of a shared replica holds an epoch, as after `godwit recover`.
  bool has_saved_epoch = false;
  std::function<void(const GroupState&)> on_change = {};  ///< called with each new group state
  /// If set, returns true if `region` has a live node that would take its replica over.
  std::function<bool(const std::string& region)> expects_takeover = {};
  /// Is told after each check whether this node has lost its store or its catalog. A failover waits
  /// while the result is true, because another node of the region may still reach both.
  std::function<bool(bool is_failing)> offer_to_region = [](bool) { return false; };
  MoveGate may_move = {};
};

/// The primary-replica topology: one store accepts writes and the others follow it. Built on a
/// Group, in which every store could accept writes; this class routes all clients to one. It is a
/// facade over the parts that README.md lists.
///
/// Any target can therefore be promoted at any time. Writes that only the former primary holds stay
/// there. When it returns as a target, rollback.h decides about those writes. No acknowledged write
/// is lost even if two stores act as primary. primary_lease.h prevents that case, and takeover.h
/// keeps reads fresh after a promotion.
///
/// Each of the nodes serves any number of the stores. Any node accepts any call,
/// and forwards the call to the primary's node if it cannot serve it.
class PrimaryReplica final : public group::RoutedGroup {
 public:
  /// Starts the primary role on top of `stores`. `coordinator` must outlive the group.
  /// Errors: those of a local coordinator. An unreachable shared coordinator is not an error.
  [[nodiscard]] static Task<std::unique_ptr<PrimaryReplica>> open(
      const Context& context, Coordinator& coordinator, PrimaryReplicaOptions options,
      std::unique_ptr<group::Group> stores);
  PrimaryReplica(PrimaryReplica&&) = delete;

  [[nodiscard]] Task<Receipt> apply(const Context& context, const std::string& key,
                                    replica::Operation operation,
                                    const WriteParams& options) override;
  [[nodiscard]] Task<Receipt> write_at(const Context& context, const std::string& /*store*/,
                                       group::ClientWrite& write) override {
    return writes_.write(context, write);
  }
  [[nodiscard]] Task<group::ReadResult> get(const Context& context, const std::string& key,
                                            const ReadOptions& options) override;
  [[nodiscard]] Task<Head> head(const Context& context, const std::string& key,
                                const ReadOptions& options) override;
  [[nodiscard]] std::unique_ptr<Listing> list(const ListOptions& range,
                                              const ReadOptions& options) override;
  [[nodiscard]] Task<group::RecordChanges> record_changes(
      const Context& context, const group::RecordQuery& query) override {
    return reads_.record_changes(context, *this, query);
  }
  [[nodiscard]] group::LocalView& local_view() override { return group_->local_view(); }
  [[nodiscard]] RequestForwarder* requests() override { return &requests_; }
  [[nodiscard]] group::Outbox* outbox() override { return &outbox_; }
  [[nodiscard]] GroupStatus status() const override;
  [[nodiscard]] ReplicationMetrics metrics() const override;
  [[nodiscard]] Events& events() override { return group_->events(); }
  [[nodiscard]] asio::awaitable<std::vector<StoreProbe>> probe(const Context& context) override;
  [[nodiscard]] Task<void> close() override;

  /// See ReplicatedStore::move_primary.
  [[nodiscard]] Task<MoveReport> move_primary(const Context& context, const MoveOptions& options) {
    return role_.hold() ? markers_.fail_over(context, options) : mover_.move(context, options);
  }
  /// Changes the store to which an automatic failback returns.
  void set_configured_primary(const std::string& store) { failback_.set_home(store); }
  /// Pauses or resumes automatic failover and failback on all nodes. Errors: coordinator errors.
  [[nodiscard]] Task<void> pause_failover(const Context& context, bool is_paused);
  /// Pauses a target. A target of another node is paused in the group state, so that node need not
  /// be reachable. Errors: not_found for the primary or an unknown store; coordinator errors.
  [[nodiscard]] Task<void> pause_target(const Context& context, const std::string& target);
  /// Ends a pause. Errors: not_found for an unknown store, or if the target was paused at its own
  /// node and that is another node; coordinator errors.
  [[nodiscard]] Task<void> resume_target(const Context& context, const std::string& target);
  /// See ReplicatedStore::add_target and `remove_target`.
  [[nodiscard]] Task<void> add_target(const Context& context, group::ReplicaStore store,
                                      const group::TargetRole& role);
  [[nodiscard]] Task<void> remove_target(const Context& context, const std::string& target);
  /// Checks that the local `target` may be removed. Errors: as for `remove_target`.
  [[nodiscard]] Result<void> check_removable(const std::string& target) const;
  /// Checks that this node may stop using `store`: the store is not becoming the primary, and
  /// either is lost or has left the group's state. Errors: precondition_failed.
  [[nodiscard]] Result<void> check_released(const std::string& store) const;
  /// Stops using a local target. Errors: those of `check_released`; not_found; disk errors.
  [[nodiscard]] Task<void> detach_target(const std::string& target);
  /// See Members::set_desired.
  void set_desired(const std::string& store, bool is_desired) {
    members_.set_desired(store, is_desired);
  }
  /// Starts exchanging heartbeats with a new node, which must outlive the group.
  /// REQUIRES: the group has several nodes, and `stores` has the node's replica.
  void add_node(OtherNode& node);
  /// Stops exchanging heartbeats with a node. The caller then removes its replica from `stores`.
  /// Errors: those of `check_released`.
  [[nodiscard]] Result<void> remove_node(OtherNode& node);

  /// Returns the steps that precede `close` when the node stops on purpose.
  [[nodiscard]] PlannedStop& planned_stop() { return planned_stop_; }
  /// Returns the underlying stores, for operations that do not depend on the primary.
  [[nodiscard]] group::Group& stores() { return *group_; }
  /// Returns this node's view of the group's state.
  [[nodiscard]] PrimaryRole& role() { return role_; }
  [[nodiscard]] const std::string& primary() const { return role_.primary(); }

  // Calls from other nodes (other_node.h).

  [[nodiscard]] Heartbeat receive(const Heartbeat& heartbeat);
  /// Calls LocalNode::probe_candidate. Additional errors: not_found unless `store` is local.
  [[nodiscard]] Task<void> probe_candidate(const Context& context, const std::string& store);
  /// Makes this node's epoch durable. Call before responding to a heartbeat. Errors: disk errors.
  [[nodiscard]] Task<void> save_epoch(const Context& context) { return saved_epoch_.save(context); }
  /// Tries once to execute a write that another node has forwarded, and never forwards the write.
  /// Rejects the write as not applied unless this process is the primary of `epoch` and locks the
  /// key before `deadline`.
  [[nodiscard]] asio::awaitable<WriteAttempt> write_forwarded(const Context& context,
                                                              group::ClientWrite& write,
                                                              std::uint32_t epoch,
                                                              ClockReading deadline) {
    return writes_.write_forwarded(context, write, epoch, deadline);
  }
  /// Returns the router, for the queries that only other nodes make.
  [[nodiscard]] ReadRouter& reads() { return reads_; }

 private:
  PrimaryReplica(World& world, Coordinator& coordinator, PrimaryReplicaOptions options,
                 std::unique_ptr<group::Group> stores);
  void apply_state(const GroupState& state);

  PrimaryReplicaOptions options_;
  const std::unique_ptr<group::Group> group_;
  PrimaryRole role_;
  SavedEpoch saved_epoch_;
  group::FailureDetector detector_;
  const LocalNode node_;
  const std::unique_ptr<PrimaryLease> lease_;
  MarkerKeeper markers_{node_};
  Takeover takeover_;
  Members members_{node_, *lease_, takeover_};
  Committer committer_{node_, members_};
  CommitGate gate_{node_, *lease_, committer_};
  InheritedVersions inherited_{node_, *lease_, takeover_, committer_, gate_};
  Executor executor_{node_, *lease_, committer_, gate_};
  PrimaryOutbox outbox_{{node_, *lease_, takeover_, committer_, gate_, inherited_}, executor_};
  Rollback rollback_{node_, *lease_, takeover_, executor_};
  IncidentRecorder incidents_{node_, *lease_, std::bind_front(&PrimaryReplica::status, this)};
  PrimaryMonitor monitor_;
  PrimaryMover mover_;
  AutoFailback failback_{node_, *lease_, monitor_, mover_, options_.first};
  PrimaryLocator locator_;
  DeleteJournal journal_{node_};
  PlannedStop planned_stop_{node_, *lease_, mover_, members_};
  WriteRouter writes_;
  LocalReads local_reads_{node_, *lease_, members_, options_.max_staleness};
  ReadRouter reads_;
  RequestForwarder requests_{node_, *lease_, reads_};
  CancelSource stopped_;
  TaskGroup tasks_;
};

}  // namespace godwit::primary
