#pragma once

#include "primary/nodes/lease.h"
#include "primary/replica_set.h"

// The stores of a group of several nodes. README.md describes how the primary changes.
namespace godwit::log {

/// The other nodes of a group. All references must outlive the set.
struct Cluster {  // NOLINT(*-member-init): an aggregate of references has no default constructor.
  /// The part that a reload can change.
  struct Config {
    std::vector<NodeAddress> others;
    Names stores;  ///< the configured primary, and then the targets by priority
    std::map<std::string, std::string> settings = {};  ///< see Heartbeat
  };
  Config config;
  Coordinator& coordinator;
  bool is_shared = false;  ///< false: `coordinator` is local to this node
  Transports transports;
};

/// Thread safety: engine executor only; calls may run concurrently.
class NodeSet final : public ReplicaSet, public ThisNode {
 public:
  NodeSet(World& world, std::span<const Setup> own, Cluster cluster,
          const ReplicaSetOptions& options, FailureLog& failures);

  Task<void> start(const Context& context) override;
  std::vector<Peer*> peers() override;
  void on_change(Peer& store) override;
  bool has_primary() const override { return lease_.is_primary(); }
  Task<std::shared_ptr<Leader>> leader(const Context& context) override;
  Task<void> await_readable(const Context& context) override;
  Task<void> confirm(const Context& context, const Leader& leader) override;
  std::optional<Replication> replication() const override;
  void add_roles(GroupStatus& status) const override;
  Task<MoveReport> move_primary(const Context& context, const MoveOptions& options) override;
  Task<void> pause_failover(const Context& context, bool is_paused) override;
  Task<void> pause_target(const Context& context, const std::string& name, bool is_paused) override;

  Roles& roles() override { return roles_; }
  Sender introduce(const std::string& store) override;
  Heartbeat heartbeat(const std::string& store) override;
  void on_message(RemoteNode& node, bool is_heartbeat) override;
  void on_grant(MonoTime asked, const ReadGrant& grant) override { reads_.add(asked, grant); }

  /// Connects to the new nodes of `config`. An omitted node stays until it has lost its seat.
  /// Errors: precondition_failed if `config` omits the primary.
  [[nodiscard]] Result<void> reconfigure(Cluster::Config config);
  /// Opens a further store of this node, which `reconfigure` must then list. Errors: those of
  /// `context`.
  [[nodiscard]] Task<void> add(const Context& context, const Setup& store);
  void set_token(const std::string& token);
  /// Returns this node's part of the reply to a heartbeat of `node`, if it serves as the primary.
  [[nodiscard]] std::optional<ReadGrant> grant_reads(const RemoteNode& node);
  [[nodiscard]] const LocalReads& local_reads() const { return reads_; }

  [[nodiscard]] std::list<RemoteNode>& others() { return others_; }
  [[nodiscard]] const Lease& lease() const { return lease_; }
  /// Waits until the primary may serve. Returns its node, or null for this one.
  /// Errors, all not applied: unavailable; those of `context`.
  [[nodiscard]] Task<RemoteNode*> locate(const Context& context);
  /// Waits until `store` may follow `primary`. Errors: unavailable unless that store is
  /// the primary; those of `context`.
  [[nodiscard]] Task<void> await_following(const Context& context, const Member& store,
                                           const Peer& primary);

  /// Vetoes automatic failovers from now on, if the targets may lack an acknowledged write.
  void begin_stop();
  /// Passes the role of primary on, because this node is about to stop.
  [[nodiscard]] asio::awaitable<void> hand_over(const Context& context);
  /// Refuses further writes, and keeps the targets that lack a write from taking over.
  [[nodiscard]] asio::awaitable<void> stop_serving(const Context& context);

  /// For Heartbeat::secret_ids.
  std::vector<std::string> secret_ids;

 private:
  class Moves;
  enum class Purpose : std::uint8_t { read, write };
  /// This node's part in the group.
  enum class Duty : std::uint8_t {
    following,
    preparing,  ///< is appointed, and has no epoch
    reading,    ///< the same, but with every commit
    leading,
    resigning
  };

  [[nodiscard]] const GroupState& state() const { return roles_.state(); }
  /// Returns the store for which this node speaks: the primary if that is here, or else `local`.
  [[nodiscard]] Member& front();
  [[nodiscard]] Result<void> check_ready(Purpose purpose) const;
  [[nodiscard]] Task<void> await_ready(const Context& context, Purpose purpose);
  [[nodiscard]] bool is_worth_waiting() const;
  void on_state(const GroupState& before);
  void update_nodes();
  Task<void> set_seat(const Context& context, const std::string& store, bool has_seat) override;
  [[nodiscard]] asio::awaitable<void> supervise(Context context);
  [[nodiscard]] asio::awaitable<void> record_incidents(Context context);

  Cluster::Config config_;
  const Transports transports_;
  const std::uint64_t process_;
  std::uint64_t messages_ = 0;
  Roles roles_;
  std::list<RemoteNode> others_;         ///< are in the config, or have a seat
  std::list<RemoteNode> former_others_;  ///< may still be in use by a call
  Lease lease_;
  LocalReads reads_;
  MonoTime leased_until_{};  ///< the end of the last read lease that this node has granted

  Duty duty_ = Duty::following;
  std::uint32_t duty_epoch_ = 0;  ///< of the state in which `duty_` began
  std::optional<Epoch> candidacy_;
  const Leader* handed_over_ = nullptr;  ///< has ended without leaving a write behind
  MonoTime served_;                      ///< when the primary was last known to serve
  MonoTime next_offer_{};
  MonoTime cut_off_since_ = kNoDeadline;  ///< see Moves::is_cut_off
  bool is_draining_ = false;              ///< see `begin_stop`
  bool is_stopping_ = false;
  bool has_stopped_ = false;
};

}  // namespace godwit::log
