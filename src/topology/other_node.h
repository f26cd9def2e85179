#pragma once

#include <string>
#include <vector>

#include "coordination/coordinator.h"
#include "replica/peer.h"
#include "topology/replica_group.h"

namespace godwit::topology {

/// What the nodes of a group with a primary tell one another, several times a second.
struct Heartbeat {
  std::string store;  ///< that the sender serves
  GroupState state;   ///< the newest that it knows
  bool store_answers = false;
  bool coordinator_answers = false;
  bool is_serving = false;  ///< it is the primary, and may take writes
  /// In an answer to the primary: the sender starts no failover for as long as a lease lasts.
  bool follows = false;
  bool finds_primary_dead = false;  ///< the primary refuses its connections, and sends nothing
  bool is_stopping = false;
};

/// What a target must know of a key to answer a read. Absent: the key is being written, and only
/// the primary can answer.
using NewestRecord = std::optional<catalog::Record>;

/// Another node of a group with a primary (src/peers).
///
/// Failure of all calls: that of PrimaryReplica there; unavailable, timed_out where the node does
/// not answer, with Outcome::unknown if it may have got a write. Concurrency: engine executor.
class OtherNode {
 public:
  virtual ~OtherNode() = default;

  [[nodiscard]] virtual replica::RemoteReplica& replica() = 0;
  [[nodiscard]] virtual Task<Heartbeat> exchange(const Context& context, const Heartbeat& own) = 0;
  /// At the last exchange its machine answered, and nobody listened there.
  [[nodiscard]] virtual bool refuses_connections() const = 0;

  // Calls of PrimaryReplica that are forwarded to the primary of `state`. That node learns `state`
  // first, so it forwards a call further only to a later primary.

  [[nodiscard]] virtual Task<Receipt> write(const Context& context, const GroupState& state,
                                            const ClientWrite& write) = 0;
  [[nodiscard]] virtual Task<Answer> get(const Context& context, const GroupState& state,
                                         const std::string& key, const ReadOptions& options) = 0;
  [[nodiscard]] virtual Task<Head> head(const Context& context, const GroupState& state,
                                        const std::string& key, const ReadOptions& options) = 0;
  [[nodiscard]] virtual Task<NewestRecord> newest(const Context& context, const GroupState& state,
                                                  const std::string& key) = 0;
  /// Those of its store, while that is the primary. It completes and copies nothing.
  [[nodiscard]] virtual Multipart& uploads() = 0;
  /// The first page of a listing.
  [[nodiscard]] virtual Task<std::vector<ListEntry>> list(const Context& context,
                                                          const GroupState& state,
                                                          const ListOptions& range) = 0;
  [[nodiscard]] virtual Task<MoveReport> move_primary(const Context& context,
                                                      const GroupState& state,
                                                      const MoveOptions& options) = 0;
};

}  // namespace godwit::topology
