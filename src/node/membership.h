#pragma once

#include <map>
#include <optional>
#include <string>

#include "godwit/config.h"
#include "peers/links.h"

namespace godwit::node {

/// Adds and removes the other nodes of a running group. The nodes reload their configs one by one
/// and in any order, so each change has an intermediate group::Standing that keeps this rule: a
/// store acknowledges writes only while every node would consult it in a failover.
///
///   joining  The store copies the data. It becomes a member once it is complete and all nodes
///            report that they have reached it.
///   leaving  The primary stops counting the store, and drops it once enough other stores hold
///            the writes that it acknowledged. The targets drop the store after the primary.
///
/// See decision 0055. Thread safety: engine thread only. Await `stop` before closing the group.
class Membership {
 public:
  /// `links` and `group` must outlive this object.
  Membership(World& world, peers::Links& links, const peers::Served& group)
      : world_(world), links_(links), group_(group), tasks_(world.executor()) {}
  Membership(Membership&&) = delete;

  /// Starts adding and removing nodes until the remote stores are those of `config`.
  /// Errors, after which nothing has changed: precondition_failed if `config` lacks the current
  /// primary; unsupported if the group is leaderless, or has a single node before or after.
  [[nodiscard]] Result<void> change_to(const ReplicationConfig& config);
  [[nodiscard]] asio::awaitable<void> stop();

 private:
  /// The feed positions that must be replicated before a leaving store is dropped.
  struct Departure {
    std::uint32_t epoch = 0;                           ///< in which the positions were read
    std::optional<catalog::FeedPosition> theirs = {};  ///< of the leaving store, to this node
    std::optional<catalog::FeedPosition> ours = {};    ///< of the primary, to the remaining targets
  };

  [[nodiscard]] Result<void> check(const ReplicationConfig& config) const;
  void add(peers::RemoteOptions options, const ReplicationConfig& config);
  [[nodiscard]] asio::awaitable<void> run(Context context);
  [[nodiscard]] asio::awaitable<void> advance(const Context& context, primary::OtherNode& node);
  [[nodiscard]] bool may_join(const replica::RemoteReplica& store) const;
  [[nodiscard]] bool is_needed(const replica::RemoteReplica& store) const;
  [[nodiscard]] bool may_drop(const replica::RemoteReplica& store, Departure& departure) const;
  [[nodiscard]] group::ReplicaSet& replicas() const { return group_.stores.replicas(); }

  World& world_;
  peers::Links& links_;
  const peers::Served group_;
  std::map<std::string, Departure> departures_;  ///< the stores that the config no longer lists
  bool is_running_ = false;
  CancelSource stopped_;
  TaskGroup tasks_;
};

}  // namespace godwit::node
