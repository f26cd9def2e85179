#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "api/examination.h"
#include "api/pipe.h"
#include "api/plan.h"
#include "api/runner.h"
#include "coordination/local_coordinator.h"
#include "godwit/replicated_store.h"
#include "http/client.h"
#include "kv/rocks_engine.h"
#include "peers/links.h"
#include "primary/primary_replica.h"
#include "repair/jobs.h"
#include "store/layers/slow_calls.h"
#include "store/registry.h"

namespace godwit::api {

/// A handle to state that spans several calls: an open body, a listing or an Examination.
using Ticket = std::uint64_t;

/// An object that was opened for streaming.
struct OpenBody {
  Ticket ticket = 0;
  Head head;
};

/// The engine-thread side of a ReplicatedStore. Owns the stores, catalogs, coordinator and group.
///
/// Errors of all calls: as for ReplicatedStore. Reference arguments must outlive the task.
/// Thread safety: engine executor only, except for the constructor and the destructor.
class Session {
 public:
  explicit Session(Runner& runner) : runner_(runner), world_(runner.world()) {}
  Session(Session&&) = delete;

  /// Opens the group. Must be the first call. Leaves nothing open on failure.
  [[nodiscard]] Task<void> open(const ReplicationConfig& config);
  /// Closes the group. Must be the last call, made after Runner::refuse_calls.
  [[nodiscard]] Task<CloseReport> close(Duration drain_for);

  [[nodiscard]] Task<Receipt> put(const std::string& key, std::string_view body,
                                  const WriteOptions& options);
  [[nodiscard]] Task<Receipt> put(const std::string& key, const Pipe& pipe,
                                  std::optional<Bytes> size, const WriteOptions& options);
  [[nodiscard]] Task<Receipt> remove(const std::string& key, const WriteOptions& options);
  [[nodiscard]] Task<Object> get(const std::string& key, const ReadOptions& options);
  [[nodiscard]] Task<Head> head(const std::string& key, const ReadOptions& options);

  /// Opens an object for streaming. The ticket is valid until `end` or `close`.
  [[nodiscard]] Task<OpenBody> open_body(const std::string& key, const ReadOptions& options);
  /// See Body::read.
  [[nodiscard]] Task<std::size_t> read_body(Ticket ticket, MutableByteSpan into);
  [[nodiscard]] Task<Ticket> open_listing(const ListRange& range, const ReadOptions& options);
  /// See Listing::next.
  [[nodiscard]] Task<std::vector<ListEntry>> next_page(Ticket ticket, const ReadOptions& options);
  [[nodiscard]] Task<void> end(Ticket ticket);

  [[nodiscard]] Task<ExternalChange> import_change(const std::string& key, const ChangeHint& hint);
  [[nodiscard]] Task<ScanReport> scan(Duration timeout);

  [[nodiscard]] Task<void> add_target(const ReplicaTarget& target);
  [[nodiscard]] Task<void> remove_target(const std::string& target);
  [[nodiscard]] Task<void> pause(const std::string& target);
  [[nodiscard]] Task<void> resume(const std::string& target);
  [[nodiscard]] Task<ReviewPage> review(const ReviewQuery& query);
  [[nodiscard]] Task<void> resolve(const std::string& id, ReviewAction action);
  [[nodiscard]] Task<std::vector<ObjectVersion>> versions(const std::string& key);
  [[nodiscard]] Task<RestoreReport> restore(const RestoreOptions& options);
  [[nodiscard]] Task<MoveReport> move_primary(const MoveOptions& options);
  [[nodiscard]] Task<void> pause_failover();
  [[nodiscard]] Task<void> resume_failover();

  [[nodiscard]] Task<void> renew_nodes(const NodeLink& nodes);
  [[nodiscard]] Task<void> set_workers(const std::string& target, std::size_t workers);
  [[nodiscard]] Task<void> set_alerts(const AlertLimits& alerts);
  /// Starts a replication job and returns its number.
  [[nodiscard]] Task<std::uint64_t> replicate(const std::string& key, Priority priority);
  [[nodiscard]] Task<JobStatus> job(std::uint64_t number);
  [[nodiscard]] Task<JobStatus> wait_for_job(std::uint64_t number, Duration timeout);
  /// These two start an Examination. The ticket is valid until `end` or `close`.
  [[nodiscard]] Task<Ticket> open_verify(const std::string& target, const VerifyOptions& options);
  [[nodiscard]] Task<Ticket> open_repair(const std::string& target, const RepairOptions& options);
  /// Starts a sync of `target`, or of all targets if it is empty. Fills in `report` at the end.
  [[nodiscard]] Task<Ticket> open_sync(const std::string& target, Duration timeout,
                                       std::shared_ptr<SyncAllReport> report);
  /// Cancels an Examination. Its result then reports the cancellation.
  void cancel(Ticket ticket);
  /// See Examination::next and Examination::result.
  [[nodiscard]] Task<BackgroundVerify::News> next_news(Ticket ticket);
  [[nodiscard]] Task<RepairReport> examined(Ticket ticket);

  /// Returns the status, except for the handler counters that ReplicatedStore adds.
  [[nodiscard]] Task<GroupStatus> status();
  [[nodiscard]] Task<std::vector<StoreProbe>> probe();
  [[nodiscard]] Task<ReplicationMetrics> metrics();
  [[nodiscard]] Task<std::vector<Event>> events();
  /// Calls `handler` on the engine thread for each event, until `close`.
  [[nodiscard]] Task<void> subscribe(EventHandler handler);

  // Support for ObjectCalls.

  [[nodiscard]] group::GroupInterface& group() { return *group_; }
  /// Returns a context for streaming a body, which has no deadline if `timeout` is 0.
  [[nodiscard]] Context streaming_context(Duration timeout, const std::string& request_id) const;
  /// Returns `options` with the region defaulting to this node's.
  [[nodiscard]] ReadOptions with_default_region(const ReadOptions& options) const;
  /// Registers a body for `read_body`. The ticket is valid until `drop` or `close`.
  [[nodiscard]] Ticket keep(std::unique_ptr<Body> body) {
    bodies_[++last_ticket_] = std::move(body);
    return last_ticket_;
  }
  void drop(Ticket body) { bodies_.erase(body); }

 private:
  [[nodiscard]] Context unbounded() const;
  /// Returns a context with `timeout`, or with the config's `call_timeout` if `timeout` is 0.
  [[nodiscard]] Context context(Duration timeout, const std::string& request_id = {}) const;
  [[nodiscard]] Task<void> open_group(const Context& context, const ReplicationConfig& config);
  [[nodiscard]] Result<std::vector<peers::RemoteOptions>> remote_of(
      const ReplicationConfig& config) const;
  [[nodiscard]] Result<void> listen_to_nodes(const ReplicationConfig& config);
  [[nodiscard]] Task<void> open_coordinator(const Context& context,
                                            const ReplicationConfig& config);
  /// Returns the options that all topologies share.
  [[nodiscard]] Result<group::GroupOptions> group_options(const ReplicationConfig& config) const;
  [[nodiscard]] Result<std::unique_ptr<Store>> open_store(const Member& member);
  [[nodiscard]] Task<void> make_place(const Context& context, const Member& member, Store& store);
  [[nodiscard]] Task<void> let_go();
  [[nodiscard]] Task<Ticket> open_examination(const Context& context, BackgroundVerify::Work work);
  [[nodiscard]] bool is_drained() const;
  [[nodiscard]] CloseReport report() const;
  [[nodiscard]] Result<void> check_has_primary() const;

  Runner& runner_;
  World& world_;
  Plan plan_;
  std::string region_;
  Duration call_timeout_{};
  SlowCalls slow_;
  CancelSource cancel_;
  std::shared_ptr<RetryBudget> budget_ = std::make_shared<RetryBudget>();
  std::unique_ptr<http::Client> client_;
  std::unique_ptr<http::Client> node_client_;  ///< for the other nodes of the group, and for etcd
  kv::RocksEngine engine_;
  StoreRegistry registry_;
  std::unique_ptr<Coordinator> coordinator_;
  std::unique_ptr<group::GroupInterface> group_;
  group::Group* stores_ = nullptr;                   ///< `group_`, or the stores underneath it
  primary::PrimaryReplica* with_primary_ = nullptr;  ///< `group_`, if it has a primary
  std::unique_ptr<repair::Jobs> jobs_;
  std::unique_ptr<peers::Links> links_;  ///< connections to other nodes
  Ticket last_ticket_ = 0;
  std::map<Ticket, std::unique_ptr<Body>> bodies_;
  std::map<Ticket, std::unique_ptr<Listing>> listings_;
  std::map<Ticket, std::unique_ptr<BackgroundVerify>> examinations_;
};

}  // namespace godwit::api
