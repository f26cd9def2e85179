#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "coordination/coordinator.h"
#include "group/interface/group_interface.h"
#include "group/interface/queries.h"
#include "http/envelope.h"
#include "node/interface/callers.h"
#include "node/stores/catalog_opener.h"
#include "node/stores/store_opener.h"
#include "objects/bucket.h"

// The interface between the replication core and everything above it. Start with OpenGroup.
//
// A function without a comment has the effects and errors of its namesake in ReplicatedStore or
// ReplicationManager, for this node's stores. Reference arguments must outlive the task.
// Thread safety: engine thread only; calls may run concurrently.
namespace godwit::node {

/// Changes which stores belong to the group, and how they receive writes.
class Targets {
 public:
  virtual ~Targets() = default;

  [[nodiscard]] virtual Task<void> pause(const Context& context, const std::string& target) = 0;
  [[nodiscard]] virtual Task<void> resume(const Context& context, const std::string& target) = 0;
  [[nodiscard]] virtual Result<void> set_workers(const std::string& target, std::size_t count) = 0;
  /// Starts adding and removing other nodes' stores until they are those of `config`.
  /// Errors, after which nothing has changed: precondition_failed if `config` lacks the current
  /// primary; unsupported if the group is leaderless, or has a single node before or after.
  [[nodiscard]] virtual Result<void> set_remote(const GroupConfig& config) = 0;

  // REQUIRES, for the remaining functions: the group has a primary.

  [[nodiscard]] virtual Result<void> set_reads_suspended(const std::string& target,
                                                         bool is_suspended) = 0;
  /// Opens a local target and starts its initial sync, or cancels its retirement.
  [[nodiscard]] virtual Task<void> add(const Context& context, const StoreConfig& target) = 0;
  /// See ReplicatedStore::remove_target.
  [[nodiscard]] virtual Task<void> remove(const Context& context, const std::string& target) = 0;
  /// Like `remove`, but returns at once. The target leaves when the mode is satisfied without it.
  [[nodiscard]] virtual Result<void> retire(const std::string& target) = 0;
  /// Checks that `target` is a local target, and that `successor` could be added in its place.
  [[nodiscard]] virtual Result<void> check_successor(const std::string& target,
                                                     const std::string& successor) const = 0;
  /// Checks that `replace` would accept `target`. Returns the number of writes that no other
  /// available store holds. Errors: not_found for the primary or an unknown store;
  /// precondition_failed if there are such writes and `target` still works.
  [[nodiscard]] virtual Task<std::uint64_t> check_replaceable(const Context& context,
                                                              const std::string& target) = 0;
  /// Declares the store of a local target new and empty. Returns the result of `check_replaceable`.
  [[nodiscard]] virtual Task<std::uint64_t> replace(const Context& context,
                                                    const std::string& target) = 0;
  /// Applies the failover priority and the limits. REQUIRES: `is_read_replica` is as before.
  virtual void set_role(const StoreConfig& target) = 0;
};

/// Moves the primary. REQUIRES: the group has a primary.
class Failover {
 public:
  virtual ~Failover() = default;

  [[nodiscard]] virtual Task<MoveReport> move_primary(const Context& context,
                                                      const MoveOptions& options) = 0;
  [[nodiscard]] virtual Task<void> pause_failover(const Context& context) = 0;
  [[nodiscard]] virtual Task<void> resume_failover(const Context& context) = 0;
  /// Ends FailoverConfig::write_pause, if the group has such a pause. Call at the primary's node.
  [[nodiscard]] virtual Task<void> resume_writes(const Context& /*context*/) {
    co_return Result<void>();
  }
  /// Changes the store to which an automatic failback returns.
  virtual void set_configured_primary(const std::string& store) = 0;
};

/// Compares the stores, and brings them up to date.
class Upkeep {
 public:
  virtual ~Upkeep() = default;

  [[nodiscard]] virtual Task<ExternalChange> import_change(const Context& context,
                                                           const std::string& key,
                                                           const ChangeHint& hint) = 0;
  [[nodiscard]] virtual asio::awaitable<ScanReport> scan(const Context& context) = 0;
  /// Sets only the `found` field of the report.
  [[nodiscard]] virtual Task<RepairReport> verify(const Context& context, const std::string& target,
                                                  const VerifyOptions& options,
                                                  const FindingSink& sink) = 0;
  [[nodiscard]] virtual Task<RepairReport> repair(const Context& context, const std::string& target,
                                                  const RepairOptions& options,
                                                  const FindingSink& sink) = 0;
  /// Syncs all targets if `target` is empty.
  [[nodiscard]] virtual Task<SyncAllReport> sync(const Context& context, const std::string& target,
                                                 const ProgressSink& progress) = 0;
  /// Asks the stores of all nodes for their copy of `key`. The result is sorted by store.
  [[nodiscard]] virtual Task<std::vector<ObjectLocation>> locate(const Context& context,
                                                                 const std::string& key) = 0;
  /// Starts a job that tracks the replication of `key`, and returns the job's number.
  [[nodiscard]] virtual Task<std::uint64_t> begin_job(const Context& context,
                                                      const std::string& key,
                                                      Priority priority) = 0;
  /// Errors: not_found if the job was evicted.
  [[nodiscard]] virtual Result<JobStatus> job_status(std::uint64_t number) const = 0;
  /// Waits until the job has finished. Errors: a target's error; those of the context.
  [[nodiscard]] virtual Task<JobStatus> await_job(const Context& context, std::uint64_t number) = 0;
  /// Deletes the incomplete copies that are older than `age`. Errors go to OpenGroup::failures.
  [[nodiscard]] virtual asio::awaitable<void> expire_copies(const Context& context,
                                                            Duration age) = 0;
};

/// The data that the group keeps beside the current objects: review items and older versions. A
/// restored object follows the rules of the bucket that `find` returns. `find` may be null.
class Archive {
 public:
  virtual ~Archive() = default;

  [[nodiscard]] virtual Task<ReviewPage> review(const Context& context,
                                                const ReviewQuery& query) = 0;
  [[nodiscard]] virtual Task<void> resolve(const Context& context, const std::string& id,
                                           ReviewAction action,
                                           const objects::FindBucket& find) = 0;
  [[nodiscard]] virtual Task<RestoreReport> restore(const Context& context,
                                                    const RestoreOptions& options,
                                                    const objects::FindBucket& find) = 0;
  /// Lists the deleted keys that have a retained version.
  [[nodiscard]] virtual Task<DeletedPage> list_deleted(const Context& context,
                                                       const DeletedQuery& query) = 0;
  /// Writes the last version of the deleted keys below the prefix `options.key` again: of all keys,
  /// or of those deleted since `options.at`. Never overwrites an object.
  [[nodiscard]] virtual Task<RestoreReport> undelete(const Context& context,
                                                     const RestoreOptions& options,
                                                     const objects::FindBucket& find) = 0;
  /// Deletes one page of older versions permanently.
  [[nodiscard]] virtual Task<PurgeReport> purge(const Context& context,
                                                const PurgeOptions& options) = 0;
};

/// The links to the group's other nodes. A node is named by any of its stores.
class OtherNodes {
 public:
  /// Executes a request of another node, and returns the response.
  using Handler = std::function<Task<std::string>(http::EnvelopeExchange& request)>;
  using SecretIds = std::vector<std::string>;

  virtual ~OtherNodes() = default;

  [[nodiscard]] virtual bool empty() const = 0;
  /// Returns GroupStatus::nodes.
  [[nodiscard]] virtual std::vector<NodeVersion> versions() const = 0;
  /// Uses the token and the certificate of `link` from now on.
  [[nodiscard]] virtual Result<void> renew(const NodeLink& link) = 0;
  /// Publishes the IDs of this node's cluster secrets. Returns the known IDs of the other nodes.
  [[nodiscard]] virtual std::map<std::string, SecretIds> exchange_secret_ids(
      const SecretIds& own) = 0;
  virtual void set_handler(Handler handler) = 0;
  /// Passes a request to the handler of the node of `store`. A request other than a GET fails only
  /// once it can no longer start, unless `context` ends. Errors: not_found; unavailable.
  [[nodiscard]] virtual Task<std::string> send(const Context& context, const std::string& store,
                                               const http::Envelope& envelope,
                                               const std::string& body) = 0;
};

/// Waits for outstanding work. A planned stop calls `hand_over`, `drain` and `finish` in turn.
class Shutdown {
 public:
  virtual ~Shutdown() = default;

  /// Announces the stop ahead of `hand_over`, so that a kill from now on loses no write.
  virtual void begin() = 0;
  /// Lets another node take over, and waits for the calls that other nodes have forwarded.
  [[nodiscard]] virtual asio::awaitable<void> hand_over(Duration drain_for) = 0;
  /// Waits while copies make progress and writes are in doubt, or until `context` ends.
  [[nodiscard]] virtual asio::awaitable<void> drain(const Context& context) = 0;
  /// Records whether a target may take over, and returns the work that remains.
  /// REQUIRES: GroupResources::background is cancelled, and no call is running.
  [[nodiscard]] virtual asio::awaitable<CloseReport> finish() = 0;

  /// Waits for `callers` and their copies, while the group stays open. Returns the remaining work.
  [[nodiscard]] virtual asio::awaitable<CloseReport> await_callers(const Context& context,
                                                                   Callers callers) = 0;
  /// Counts the `keys` with a write to which a store has not responded. The copy of a put is part
  /// of its target's backlog instead.
  [[nodiscard]] virtual std::uint64_t count_unanswered_writes(const OwnKeys& keys) = 0;
};

/// One shard of a group on this node, whatever its topology. Its parts live as long as it does.
class OpenGroup {
 public:
  /// REQUIRES: `close` has ended.
  virtual ~OpenGroup() = default;

  /// Returns the part for clients: reads, writes, listings, the status and events.
  [[nodiscard]] virtual group::GroupInterface& objects() = 0;
  [[nodiscard]] virtual Targets& targets() = 0;
  [[nodiscard]] virtual Failover& failover() = 0;
  [[nodiscard]] virtual Upkeep& upkeep() = 0;
  [[nodiscard]] virtual Archive& archive() = 0;
  [[nodiscard]] virtual OtherNodes& other_nodes() = 0;
  [[nodiscard]] virtual Shutdown& shutdown() = 0;
  /// Returns the log of background work, whose lasting failures appear in the status.
  [[nodiscard]] virtual FailureLog& failures() = 0;

  virtual void set_alerts(const AlertLimits& alerts) = 0;
  /// Stops all work, and closes the stores. REQUIRES: Shutdown::finish has ended.
  [[nodiscard]] virtual Task<void> close() = 0;
};

/// The parts that a node lends to a group. All outlive the group.
struct GroupResources {
  World& world;
  LogSink& log;
  Context background;  ///< has no deadline, and is cancelled when the node stops
  const Hosting& hosting;
  StoreOpener& opener;
  CatalogOpener& catalogs;
  http::Transport& to_nodes;        ///< gives up on a silent node within seconds
  http::Transport& for_forwarding;  ///< carries clients' requests to other nodes
  /// Opens the coordinator of a group with a primary. Only `open_group` may call this, once, after
  /// `prepare_data_dir`.
  std::function<Task<Coordinator*>()> open_coordinator;
};

/// Opens the group of `config`, which `plan` has validated, and listens for its other nodes. Leaves
/// nothing open on failure. Errors: those of ReplicatedStore::open.
[[nodiscard]] Task<std::unique_ptr<OpenGroup>> open_group(const Context& context,
                                                          const GroupConfig& config,
                                                          const Plan& plan,
                                                          GroupResources resources);

}  // namespace godwit::node
