#pragma once

#include <map>
#include <optional>
#include <string>

#include "node/config/group_config.h"
#include "peers/links.h"

namespace godwit::node {

/// Connects to the stores that a reload adds, and disconnects from the stores that it removes, once
/// the group can do without them.
///
/// In a group with a primary, the group's state says when that is (primary/role/members.h). Other
/// groups have no shared state, so each node counts a new store when that store is complete, and
/// drops a store when it has the store's writes and enough others have its own. See decisions 0055
/// and 0063. Thread safety: engine thread only. Await `stop` before closing the group.
class Membership {
 public:
  /// `links` and `group` must outlive this object.
  Membership(World& world, peers::Links& links, const peers::Served& group)
      : world_(world), links_(links), group_(group), tasks_(world.executor()) {}
  Membership(Membership&&) = delete;

  /// Starts adding and removing nodes until the remote stores are those of `config`.
  /// Errors, after which nothing has changed: precondition_failed if `config` lacks the current
  /// primary; unsupported if the group is leaderless, or has a single node before or after.
  [[nodiscard]] Result<void> change_to(const GroupConfig& config);
  /// Starts removing a local target. REQUIRES: the group has a primary.
  /// Errors: those of PrimaryReplica::check_removable.
  [[nodiscard]] Result<void> retire(const std::string& target);
  /// Cancels the removal of `store`. Returns false if the store is not being removed.
  bool keep(const std::string& store);
  [[nodiscard]] asio::awaitable<void> stop();

 private:
  /// Without a primary: the feed positions that must be replicated before a store is dropped.
  struct Departure {
    std::optional<catalog::FeedPosition> theirs = {};  ///< of the leaving store, to this node
    std::optional<catalog::FeedPosition> ours = {};    ///< of this node, to the remaining stores
  };

  [[nodiscard]] Result<void> check(const GroupConfig& config) const;
  void add(peers::RemoteOptions options, const GroupConfig& config);
  void begin_departure(const std::string& store);
  void start();
  [[nodiscard]] asio::awaitable<void> run(Context context);
  [[nodiscard]] bool count_complete_stores();
  [[nodiscard]] bool may_drop(const replica::Peer& store, Departure& departure);
  [[nodiscard]] asio::awaitable<void> drop(std::string store);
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
