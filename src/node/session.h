#pragma once

#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "coordination/coordinator.h"
#include "coordination/etcd_members.h"
#include "godwit/replicated_store.h"
#include "http/client.h"
#include "kv/rocks_engine.h"
#include "node/catalog_opener.h"
#include "node/engine.h"
#include "node/event_pump.h"
#include "node/membership.h"
#include "node/store_opener.h"
#include "peers/links.h"
#include "primary/primary_replica.h"
#include "repair/jobs.h"

namespace godwit::node {

/// The file in a data_dir that a library locks in order to own the group.
inline constexpr const char* kOwnerLock = "/owner.lock";

/// Checks and creates the data directory. Performs blocking I/O.
[[nodiscard]] Result<void> prepare_data_dir(Disk& disk, const Plan& plan);

/// One group on this node, from open to close. Owns the stores, catalogs, coordinator and peer
/// links. objects.h and admin.h have the operations on an open session.
///
/// Thread safety: engine thread only, except for the constructor, the destructor and `handlers`.
class Session {
 public:
  /// `engine` must outlive the session. `log` may be null.
  Session(Engine& engine, std::shared_ptr<LogSink> log, Hosting hosting = {});
  Session(Session&&) = delete;

  /// See ReplicatedStore::open. Leaves nothing open on failure.
  [[nodiscard]] Task<void> open(const GroupConfig& config);
  /// Waits up to `drain_for` for calls and reachable targets, then cancels the remaining work and
  /// releases everything. REQUIRES: Engine::refuse_calls has been called.
  [[nodiscard]] Task<CloseReport> close(Duration drain_for);
  /// Calls `listener` during `close`, after all operations have ended but before the group closes.
  [[nodiscard]] CancelRegistration on_release(std::move_only_function<void()> listener) const {
    return released_.token().on_cancel(std::move(listener));
  }

  /// Returns a context that expires after `timeout`, or after the config's `call_timeout` if
  /// `timeout` is 0. `close` cancels the context.
  [[nodiscard]] Context context(Duration timeout, const std::string& request_id = {}) const;
  /// Like `context`, but without a deadline if `timeout` is 0.
  [[nodiscard]] Context streaming_context(Duration timeout, const std::string& request_id) const;

  /// Returns the group's status, including the health of etcd and the counters of `handlers`.
  [[nodiscard]] GroupStatus status() const;
  /// Returns the interface for reading and writing the group's objects, whatever the topology.
  [[nodiscard]] group::GroupInterface& group() { return *group_; }
  /// Returns the settings of each local store that has been in the group, by name.
  [[nodiscard]] std::map<std::string, StoreConfig>& used_stores() { return used_stores_; }
  /// Returns the stores of the group, without the routing to a primary.
  [[nodiscard]] group::Group& stores() { return *stores_; }
  /// Returns the primary-replica interface of the group. Errors: unsupported in other topologies.
  [[nodiscard]] Result<primary::PrimaryReplica*> with_primary();
  [[nodiscard]] repair::Jobs& jobs() { return *jobs_; }
  [[nodiscard]] peers::Links& links() { return *links_; }
  [[nodiscard]] Membership& membership() { return *membership_; }
  [[nodiscard]] StoreOpener& opener() { return *opener_; }
  [[nodiscard]] CatalogOpener& catalogs() { return catalogs_; }
  /// Returns the handlers that receive the group's events on their own thread.
  [[nodiscard]] EventPump& handlers() { return handlers_; }
  [[nodiscard]] World& world() const { return engine_.world(); }
  [[nodiscard]] LogSink& log() const { return log_ ? *log_ : null_log(); }
  [[nodiscard]] const std::string& region() const { return region_; }
  [[nodiscard]] const Hosting& hosting() const { return hosting_; }
  [[nodiscard]] Duration call_timeout() const { return call_timeout_; }

 private:
  [[nodiscard]] Task<void> open_group(const Context& context, const GroupConfig& config,
                                      const Plan& plan);
  [[nodiscard]] Task<void> open_coordinator(const Context& context, const GroupConfig& config,
                                            const Plan& plan);
  [[nodiscard]] Result<void> listen_to_nodes(const NodeLink& nodes);
  [[nodiscard]] http::Transport& to_owners(http::Transport& client);
  [[nodiscard]] Task<void> release();
  [[nodiscard]] bool has_writes_in_doubt() const;

  Engine& engine_;
  std::shared_ptr<LogSink> log_;
  const Hosting hosting_;
  std::string region_;
  Duration call_timeout_{};
  CancelSource cancel_;    ///< cancels operations still running at the end of `close`
  CancelSource released_;  ///< see `on_release`
  std::shared_ptr<RetryBudget> budget_ = std::make_shared<RetryBudget>();
  std::unique_ptr<http::Client> client_;
  std::unique_ptr<http::Client> node_client_;  ///< for the other nodes of the group, and for etcd
  std::list<OwnerTransport> owner_transports_;
  kv::RocksEngine databases_;
  CatalogOpener catalogs_{log()};
  std::optional<StoreOpener> opener_;
  std::map<std::string, StoreConfig> used_stores_;
  std::unique_ptr<Coordinator> coordinator_;
  std::optional<etcd::MemberMonitor> etcd_members_;
  std::unique_ptr<group::GroupInterface> group_;
  group::Group* stores_ = nullptr;                   ///< `group_`, or the stores underneath it
  primary::PrimaryReplica* with_primary_ = nullptr;  ///< `group_`, if it has a primary
  std::unique_ptr<repair::Jobs> jobs_;
  std::unique_ptr<peers::Links> links_;  ///< connections to other nodes
  std::optional<Membership> membership_;
  std::optional<TaskGroup> replays_;
  EventPump handlers_;  ///< declared last, so that its thread is joined first
};

}  // namespace godwit::node
