#pragma once

#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <string>

#include "coordination/coordinator.h"
#include "coordination/etcd_members.h"
#include "godwit/operations.h"
#include "http/client.h"
#include "kv/rocks_engine.h"
#include "node/interface/open_group.h"
#include "node/stores/catalog_opener.h"
#include "node/stores/store_opener.h"
#include "node/threads/engine.h"
#include "node/threads/event_pump.h"

namespace godwit::node {

/// One group on this node, from open to close. Owns the group and the resources that it
/// borrows. objects.h and admin.h have the operations on an open session.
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
  /// Returns the group's metrics, including those of its stores.
  [[nodiscard]] ReplicationMetrics metrics() const;
  /// REQUIRES: `open` has been called.
  [[nodiscard]] Tracer& tracer() const { return *opener_->tracer(); }
  /// Returns the interface for reading and writing the group's objects, whatever the topology.
  [[nodiscard]] group::GroupInterface& group() { return group_->objects(); }
  /// Returns the whole interface of the group.
  [[nodiscard]] OpenGroup& admin() { return *group_; }
  [[nodiscard]] bool has_primary() const { return has_primary_; }
  /// Returns the handlers that receive the group's events on their own thread.
  [[nodiscard]] EventPump& handlers() { return handlers_; }
  [[nodiscard]] World& world() const { return engine_.world(); }
  [[nodiscard]] LogSink& log() const { return log_ ? *log_ : null_log(); }
  [[nodiscard]] const std::string& region() const { return region_; }
  [[nodiscard]] const Hosting& hosting() const { return hosting_; }
  [[nodiscard]] Duration call_timeout() const { return call_timeout_; }

 private:
  [[nodiscard]] Task<Coordinator*> open_coordinator(const Context& context,
                                                    const GroupConfig& config, const Plan& plan);
  [[nodiscard]] http::Transport& to_owners(http::Transport& client);
  [[nodiscard]] Task<void> release();

  Engine& engine_;
  std::shared_ptr<LogSink> log_;
  const Hosting hosting_;
  std::string region_;
  bool has_primary_ = false;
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
  std::unique_ptr<Coordinator> coordinator_;
  std::optional<etcd::MemberMonitor> etcd_members_;
  std::unique_ptr<OpenGroup> group_;
  EventPump handlers_;  ///< declared last, so that its thread is joined first
};

}  // namespace godwit::node
