#pragma once

#include <set>
#include <string>
#include <vector>

#include "coordination/coordinator.h"
#include "group/interface/group_interface.h"
#include "replica/state/peer.h"
#include "replica/state/types.h"
#include "world/remote_clock.h"

namespace godwit::primary {

/// The message that the nodes of a primary-replica group exchange several times per second.
struct Heartbeat {
  std::string store;                   ///< the sender's LocalNode::watched_store
  GroupState state;                    ///< the newest state that the sender knows
  std::set<std::string> working = {};  ///< the sender's stores that work
  bool coordinator_is_reachable = false;
  bool is_serving = false;  ///< the sender is the primary and may accept writes
  /// In a response to the primary: a promise not to start a failover for one lease period.
  bool follows = false;
  bool finds_primary_dead = false;  ///< the primary refuses connections and sends no heartbeats
  bool is_stopping = false;
  bool is_reconfiguring = false;  ///< see PrimaryRole::delays_large_writes
  ClockReading clock = {};        ///< the sender's time
  bool forwards_streams = false;  ///< see PrimaryRole::forwarded_streams
  HybridTime time = {};           ///< the timestamp that the sender would give a write
  /// The stores whose writes the sender could read as a new primary, including its own.
  std::set<std::string> reached = {};
  // In a response only: see TargetStatus.
  Duration primary_round_trip{};
  bool reads_locally = false;
  std::string failover_hold = {};  ///< in a response only: FailoverHold::why at the sender, if any
  // `state` travels without its incidents. A response has them only if the two digests differ.
  std::uint32_t incident_digest = 0;
  IncidentLog incidents = {};
};

/// The result of one attempt at a write.
struct WriteAttempt {
  Result<Receipt> result;
  /// The write failed, but may be repeated safely and can succeed at the next attempt.
  bool should_retry = false;
};

/// Accompanies a forwarded request, or renews its permit (request_forwarder.h).
struct RequestEnvelope {
  GroupState state;            ///< the request's writes must start in this epoch
  ClockReading deadline = {};  ///< for the start of those writes, on the receiver's clock
  std::uint64_t id = 0;        ///< random
  std::string head = {};       ///< an encoded http::Envelope; empty in a renewal
};

/// The primary's versions of a key, which a target must have in order to serve a read. Absent while
/// the key is being written, in which case only the primary can serve the read.
using NewestRecord = std::optional<catalog::Record>;

/// The state of the primary's change feed. All writes acknowledged so far are before `end`.
struct FeedProgress {
  std::uint32_t epoch = 0;
  catalog::ReplicaId feed = 0;  ///< the primary's ID; 0 while the primary may still lack writes
  catalog::FeedPosition end = 0;
  catalog::FeedPosition committed = 0;
  bool is_leased = false;  ///< the caller has been granted a read lease; see LocalReads
};

/// The interface to another node of a primary-replica group. Implemented in src/peers. A node
/// that serves several stores has one such object for each store.
///
/// Errors of all calls: those of the remote PrimaryReplica; unavailable or timed_out if the node
/// does not respond, with Outcome::unknown if it may have received a write.
/// Thread safety: engine executor only.
class OtherNode {
 public:
  virtual ~OtherNode() = default;

  /// Returns the replica that this object stands for.
  [[nodiscard]] virtual replica::RemoteReplica& replica() = 0;
  /// Sends this node's heartbeat and returns the response.
  [[nodiscard]] virtual Task<Heartbeat> exchange(const Context& context, const Heartbeat& own) = 0;
  /// Returns true if the last exchange was refused: the machine is up, but no process is listening.
  [[nodiscard]] virtual bool refuses_connections() const = 0;
  /// Calls LocalNode::probe_candidate for `replica`.
  [[nodiscard]] virtual Task<void> probe_candidate(const Context& context) = 0;
  /// Sets whether the replica counts as paused, whatever its node reports. See MemberState.
  virtual void set_paused_by_group(bool is_paused) = 0;

  // Client calls, forwarded to the primary that `state` names. The receiver first adopts `state` if
  // newer than its own, so a read is forwarded again only to a newer primary and cannot loop.

  /// Calls PrimaryReplica::write_forwarded, and updates `write.replaced`. Fails only if no response
  /// arrives: the write's own error is part of the response.
  [[nodiscard]] virtual Task<WriteAttempt> write(const Context& context, const GroupState& state,
                                                 ClockReading deadline,
                                                 replica::ClientWrite& write) = 0;
  [[nodiscard]] virtual Task<group::ReadResult> get(const Context& context, const GroupState& state,
                                                    const std::string& key,
                                                    const ReadOptions& options) = 0;
  [[nodiscard]] virtual Task<Head> head(const Context& context, const GroupState& state,
                                        const std::string& key, const ReadOptions& options) = 0;
  [[nodiscard]] virtual Task<NewestRecord> newest(const Context& context, const GroupState& state,
                                                  const std::string& key) = 0;
  [[nodiscard]] virtual Task<group::RecordChanges> record_changes(
      const Context& context, const GroupState& state, const group::RecordQuery& query) = 0;
  /// Also asks for a read lease for the store `holder`.
  [[nodiscard]] virtual Task<FeedProgress> progress(const Context& context, const GroupState& state,
                                                    const std::string& holder) = 0;
  /// Returns the first page of a listing.
  [[nodiscard]] virtual Task<std::vector<ListEntry>> list(const Context& context,
                                                          const GroupState& state,
                                                          const ListOptions& range) = 0;
  [[nodiscard]] virtual Task<MoveReport> move_primary(const Context& context,
                                                      const GroupState& state,
                                                      const MoveOptions& options) = 0;
  /// Calls RequestForwarder::execute with the head and the body of `request`, and returns the
  /// response. Additional errors: precondition_failed if the node declines the request.
  [[nodiscard]] virtual Task<std::unique_ptr<Body>> request(const Context& context,
                                                            RequestEnvelope envelope,
                                                            const group::WholeRequest& request) = 0;
  [[nodiscard]] virtual Task<void> renew(const Context& context, RequestEnvelope envelope) = 0;
};

}  // namespace godwit::primary
