#pragma once

#include <functional>
#include <map>
#include <string>

#include "primary/failover/incident_recorder.h"
#include "primary/role/primary_lease.h"

namespace godwit::primary {

/// Performs switchovers and failovers: chooses the new primary, lets it catch up or lists the
/// writes it has missed, and promotes it. Thread safety: engine executor only.
class PrimaryMover {
 public:
  /// Runs after this node has promoted a store, before writes are unblocked.
  using OnMoved = std::function<void(const MoveReport&)>;
  /// All references must outlive this object.
  PrimaryMover(const LocalNode& node, PrimaryLease& lease, IncidentRecorder& incidents,
               OnMoved on_moved)
      : node_(node),
        replicas_(node.group.replicas()),
        writes_(node.group.writes()),
        role_(node.role),
        detector_(node.detector),
        lease_(lease),
        incidents_(incidents),
        failback_(node.failover.failback),
        on_moved_(std::move(on_moved)) {}

  /// Performs a switchover or failover. Forwards a manual request to a reachable remote primary.
  /// An automatic switchover fails rather than interrupt an upload. A manual switchover to the
  /// current primary only cancels an automatic failback.
  [[nodiscard]] Task<MoveReport> move(const Context& context, const MoveOptions& options);

 private:
  /// The result of a candidate's probe, which the attempts of an automatic move share.
  struct Proof {
    Result<void> result;
    std::uint32_t epoch = 0;
    MonoTime expires{};
  };

  [[nodiscard]] Result<void> check_remote_primary() const;
  [[nodiscard]] Task<void> await_automatic_move(const Context& context);
  [[nodiscard]] Task<MoveReport> keep_primary(const Context& context, const MoveOptions& options);
  [[nodiscard]] Task<MoveReport> move_locally(const Context& context, const MoveOptions& options);
  [[nodiscard]] Task<replica::Peer*> choose_candidate(const Context& context,
                                                      const MoveOptions& options,
                                                      const StoreNames& unreachable);
  [[nodiscard]] std::vector<replica::Peer*> ranked_targets(const StoreNames& unreachable) const;
  [[nodiscard]] Task<void> probe(const Context& context, const std::string& candidate,
                                 const MoveOptions& options);
  [[nodiscard]] std::string objection_to(const replica::Peer& target, const MoveOptions& options,
                                         const StoreNames& unreachable) const;
  [[nodiscard]] Task<void> drain_to(const Context& context, const MoveOptions& options,
                                    replica::Peer& to);
  [[nodiscard]] asio::awaitable<void> send_parts(Context context, const replica::Peer& to,
                                                 catalog::FeedPosition& sent);
  [[nodiscard]] Task<void> until_merged(const Context& context, replica::Peer& to) const;
  [[nodiscard]] Task<void> find_at_risk(const Context& context, replica::Peer& to,
                                        const StoreNames& unreachable, MoveReport& report) const;

  const LocalNode& node_;
  ReplicaSet& replicas_;
  group::WritePath& writes_;
  PrimaryRole& role_;
  const group::FailureDetector& detector_;
  PrimaryLease& lease_;
  IncidentRecorder& incidents_;
  const Failback failback_;
  OnMoved on_moved_;
  std::map<std::string, Proof> proofs_;
  bool is_moving_automatically_ = false;
  std::size_t waiting_operators_ = 0;  ///< manual moves go ahead of the next automatic attempt
};

}  // namespace godwit::primary
