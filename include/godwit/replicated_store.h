#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "godwit/config.h"
#include "godwit/error.h"
#include "godwit/operations.h"
#include "godwit/store.h"

namespace godwit {

/// A replicated object store: either a primary with targets that receive all its writes, or several
/// stores that all accept writes (see Topology).
///
/// A write is recorded in a log in the store that accepts it before it is acknowledged, so it
/// reaches every store even after a crash (docs/concepts/how-it-works.md). A read sees all writes
/// acknowledged before it, unless `ReadOptions::from` or `ReplicationConfig::read_only` is set.
///
/// Calls have the effects, errors and costs of the underlying stores. Errors common to all calls:
/// - invalid_argument for keys under ".godwit/", bad names and bad options, with a suggestion;
/// - timed_out with Outcome::applied if too few targets acknowledged a write in time (cancelled if
///   the store is closed first). The write is kept and will still be replicated;
/// - the catalog's error (no_space) if a write could not be recorded. Nothing was written;
/// - unavailable if the primary failed and may have applied the write. A write that the primary
///   certainly did not apply waits for the next primary, or fails if its body exceeds 8 MiB;
/// - precondition_failed after another node has taken over the group (`taken_over`), after `close`,
///   and for blocking calls on the engine thread (in a callback or merger), which would deadlock;
/// - limit_exceeded if more than `max_pending_calls` calls are in flight.
/// For every error code, `outcome()` reports whether a failed write took effect. If the outcome is
/// unknown, for example after a concurrent takeover, read the key before deciding what to do. Such
/// a write may still take effect until the next write of the key is acknowledged.
///
/// Timeouts: unless documented otherwise, a call without a timeout, or with a timeout of 0, uses
/// `ReplicationConfig::call_timeout`. Calls blocked on a hung local disk do not time out.
///
/// Thread safety: all methods are thread-safe. The store runs one engine thread, a few threads for
/// file I/O, and one thread for event handlers once a handler is registered. It ignores SIGPIPE
/// process-wide, and changes no other signal. A forked child can go on using the store, without the
/// event handlers of its parent, and must end with `_exit`. See docs/reference/processes.md.
/// Ownership: arguments are copied, or used only until the call returns.
/// Callbacks and mergers run on the engine thread and block all other work, so move long work to
/// another thread. Their exceptions are caught, logged and counted (`GroupStatus::handler_errors`).
/// Cost: a blocking call adds two thread switches to the operation.
class ReplicatedStore {
 public:
  /// Opens the stores, their catalogs and the record of the current primary in `config.data_dir`,
  /// and resumes outstanding replication. Creates a missing directory or database, unless the group
  /// has used it before, in which case it is treated as lost. An unreachable store is not an error;
  /// it starts as unhealthy.
  ///
  /// Waits up to `health_check_timeout` for unreachable stores. If a process with a different
  /// data_dir served the group before, also waits a few seconds for that process to respond, and
  /// logs the wait.
  ///
  /// The first store that opens a data_dir owns the group. Later stores, in any process of the same
  /// user, send their calls to that owner, and one of them takes over when the owner ends. A write
  /// in flight at a killed owner fails with Outcome::unknown; other calls wait for the takeover.
  ///
  /// Errors: invalid_argument as for `ReplicationConfig::validate`, if two stores have equal or
  /// nested locations, or if a store cannot keep user metadata; not_found if the config omits the
  /// current primary; disk errors; unsupported for state written by a newer release; corrupted;
  /// precondition_failed if a daemon holds the data_dir, if a process with another data_dir serves
  /// the group, or if the data_dir has an owner and the config differs or has a custom store.
  [[nodiscard]] static Result<std::unique_ptr<ReplicatedStore>> open(
      const ReplicationConfig& config);
  /// Returns a store that sends its calls to the first of `config.daemons` that responds, and moves
  /// to the next if that daemon fails or is silent for 5 seconds. A write in flight then fails with
  /// Outcome::unknown, once it can no longer start. `close` leaves pending copies to the daemons.
  ///
  /// Errors: invalid_argument for a bad URL or an unknown group; permission_denied for a wrong
  /// token; unavailable or timed_out if no daemon responds.
  [[nodiscard]] static Result<std::unique_ptr<ReplicatedStore>> connect(
      const ConnectConfig& config);

  /// Calls `close` without a limit if the store is open, and waits for a running event handler.
  /// Errors and outstanding work go to the config's `log`, or to stderr if there is none.
  /// REQUIRES: not called on the engine thread or from an event handler.
  ~ReplicatedStore();

  /// Rejects new calls, finishes the pending copies, including those of earlier runs, and releases
  /// the stores and the data_dir. Outstanding work is returned, logged as a warning, and resumed at
  /// the next open.
  ///
  /// Waits for each target while that target receives data. Gives up on a target that is paused,
  /// failing or full, or has made no progress for its `sync_timeout` (30 s in a group without a
  /// primary; at least 10 minutes for a server-side copy). Attempts that keep failing are no
  /// progress. Calls in flight are cancelled once no target is awaited and none has made progress
  /// for 10 s. A target that only throttles is awaited. `limit` and `stop` end the wait early.
  /// Errors: precondition_failed if already closed; a catalog error, after which the next open may
  /// repeat some work. The store is closed in either case.
  [[nodiscard]] Result<CloseReport> close(std::optional<Duration> limit = {},
                                          const std::stop_token& stop = {});

  // Blocking object operations.

  /// Stores an object. On return, the object is durable at the primary, durably queued for every
  /// target, and acknowledged by as many targets as the mode requires.
  [[nodiscard]] Result<Receipt> put(std::string_view key, std::string_view body,
                                    const WriteOptions& options = {});
  /// Writes the next bytes of a body to `into` and returns their count, or 0 at the end of the
  /// body. An error aborts the put.
  using Source = std::function<Result<std::size_t>(std::span<std::byte> into)>;
  /// Stores an object of any size, streamed from `source` on the calling thread. Has no timeout
  /// unless `options.timeout` is set. If the body exceeds 8 MiB, other writes of the key wait for
  /// this call. Exceptions from `source` propagate to the caller.
  /// If `size` is given, a body of a different size fails with invalid_argument. On S3 the limit is
  /// 10,000 parts, of 64 MiB each if `size` is given and 16 MiB otherwise.
  /// Additional errors: the error of `source`; unavailable if the primary changed during the call.
  /// Nothing is written in either case.
  /// Memory: five parts of 8 MiB (16 MiB if the size is unknown), and fewer when many streaming
  /// puts run concurrently.
  [[nodiscard]] Result<Receipt> put(std::string_view key, const Source& source,
                                    std::optional<Bytes> size = {},
                                    const WriteOptions& options = {});
  /// Deletes an object. Succeeds if the key is absent, and still deletes it from every target.
  [[nodiscard]] Result<Receipt> remove(std::string_view key, const WriteOptions& options = {});
  /// Reads an object into memory.
  /// Errors: not_found; limit_exceeded if the body exceeds `options.max_bytes`.
  [[nodiscard]] Result<Object> get(std::string_view key, const ReadOptions& options = {});

  /// Receives the next bytes of a body. An error aborts the read.
  using Sink = std::function<Result<void>(std::span<const std::byte>)>;
  /// Streams the body to `sink` on the calling thread, buffering one 256 KiB chunk. Without
  /// `options.timeout`, runs as long as data keeps flowing. Exceptions from `sink` propagate to the
  /// caller.
  /// Errors: not_found; the error of `sink`. After an error, `sink` has received part of a single
  /// version of the object.
  [[nodiscard]] Result<Head> get(std::string_view key, const Sink& sink,
                                 const ReadOptions& options = {});
  /// Returns an object's attributes from the store that `get` would use. Errors: not_found.
  [[nodiscard]] Result<Head> head(std::string_view key, const ReadOptions& options = {});
  /// Like `head`, but returns false instead of not_found.
  [[nodiscard]] Result<bool> exists(std::string_view key, const ReadOptions& options = {});

  /// Receives one listing entry. Returns false to stop the listing.
  using ListSink = std::function<bool(const ListEntry&)>;
  /// Calls `sink` on the calling thread for each object, in bytewise key order. Concurrent writes
  /// may or may not appear. Each page comes from one store, or from another if that
  /// store fails. A target is used only if it holds every write acknowledged before the call.
  /// `options.timeout` applies to each page of about 1000 keys, not to the whole listing.
  /// Errors: invalid_argument if `options.at_least` or `options.range` is set.
  [[nodiscard]] Result<void> list(const ListRange& range, const ListSink& sink,
                                  const ReadOptions& options = {});

  // Asynchronous object operations. These never block and may be called from callbacks. If
  // `max_pending_calls` is reached (limit_exceeded) or the store is closed (precondition_failed),
  // they fail without the callback. Otherwise the callback runs exactly once on the engine thread.

  template <class T>
  using Callback = std::move_only_function<void(Result<T>)>;
  [[nodiscard]] Result<void> put_async(std::string key, std::string body, WriteOptions options,
                                       Callback<Receipt> callback);
  /// Does not copy `body`, which must stay valid until the callback has run.
  [[nodiscard]] Result<void> put_async(std::string key, std::span<const std::byte> body,
                                       WriteOptions options, Callback<Receipt> callback);
  [[nodiscard]] Result<void> get_async(std::string key, ReadOptions options,
                                       Callback<Object> callback);
  [[nodiscard]] Result<void> head_async(std::string key, ReadOptions options,
                                        Callback<Head> callback);
  [[nodiscard]] Result<void> remove_async(std::string key, WriteOptions options,
                                          Callback<Receipt> callback);

  // External changes: writes made to the primary without godwit. See Detection.

  /// Checks `key` at the primary (or at each primary) and durably records any external change as a
  /// write of the group. Intended for change notifications: calls may be repeated, reordered, or
  /// made for unchanged keys. Does not modify the object, and does not detect metadata-only
  /// changes. Does nothing on a node that serves only a target.
  /// Errors: unavailable if a write of the key is in doubt, the object is younger than
  /// `Detection::settle`, or the store is unreachable. Retry later.
  [[nodiscard]] Result<ExternalChange> import_change(std::string_view key,
                                                     const ChangeHint& hint = {});
  /// Asynchronous form of `import_change`. Same callback rules as `put_async`.
  [[nodiscard]] Result<void> import_change_async(std::string key, const ChangeHint& hint,
                                                 Callback<ExternalChange> callback);
  /// Finds other programs' changes by comparing each store of this node with its catalog, and
  /// restores objects that a target has lost. An error that aborts the scan, including timed_out,
  /// is returned in the report.
  /// Cost: one listing per store, and a HEAD for each object that differs.
  [[nodiscard]] Result<ScanReport> scan(Duration timeout = std::chrono::hours(1));

  // Target management. An unknown target name fails with not_found and a suggestion.

  /// Adds a target and starts its initial sync while writes continue. Also add the target to the
  /// config for the next open.
  /// Errors: as for `open`; precondition_failed during a switchover or failover, or if a target
  /// with the same name and a different URL was removed since the open; unsupported if several
  /// nodes serve the group or the group has no primary.
  [[nodiscard]] Result<void> add_target(const ReplicaTarget& target);
  /// Removes a target and discards its backlog. Its objects are not deleted. Also remove the target
  /// from the config. Unless the target is paused or unavailable, first waits up to 10 seconds
  /// until the other targets satisfy the mode. Errors: precondition_failed if they do not, or
  /// during a switchover or failover; invalid_argument if too few targets would remain for
  /// `min_sync_replicas`.
  [[nodiscard]] Result<void> remove_target(std::string_view target);
  /// Stops replicating to the target and reading from it. Writes queue up until `resume`. The pause
  /// survives restarts. Errors: a catalog error, in which case the target is not paused.
  [[nodiscard]] Result<void> pause(std::string_view target);
  /// Resumes a paused target. Errors: as for `pause`.
  [[nodiscard]] Result<void> resume(std::string_view target);
  /// Scans the primary and the target, and waits until the target has caught up. Unmanaged objects
  /// at the target are kept, and writes continue during the sync. Calls `progress` on this thread.
  /// Errors: precondition_failed if the target is paused or served by another node; unavailable if
  /// it is unreachable; timed_out after `timeout`; cancelled by `stop`. Differences found before
  /// the error are still replicated in the background.
  /// Cost: two listings, plus copying the differences.
  [[nodiscard]] Result<SyncReport> full_sync(std::string_view target,
                                             Duration timeout = std::chrono::hours(1),
                                             const std::stop_token& stop = {},
                                             const ProgressSink& progress = {});
  /// Replaces the node-to-node secret (`token`) and reloads the TLS certificate files. The listen
  /// address does not change.
  /// Errors: invalid_argument, which names the bad file; precondition_failed if a certificate is
  /// given but the group was opened without one. Nothing changes on error.
  [[nodiscard]] Result<void> renew_nodes(const NodeLink& nodes);

  // The review list: items that need an operator's attention. See godwit/review.h.

  /// Returns one page of the review list: of all nodes after `connect`, otherwise of this node.
  /// Errors: not_found for an unknown store.
  /// Cost: a listing of each conflict archive, and a HEAD per conflict.
  [[nodiscard]] Result<ReviewPage> review(const ReviewQuery& query = {});
  /// Applies `action` to a review item and removes the item from the list. A version that a restore
  /// replaces is archived as a new conflict. Runs as long as data keeps flowing.
  /// Errors: not_found if the item is not on the list; invalid_argument if the action does not
  /// apply to the item's kind; precondition_failed if a set-aside write is superseded; the errors
  /// of `put`; the error of a failed retry.
  [[nodiscard]] Result<void> resolve(std::string_view id, ReviewAction action);

  // Older versions: godwit/versions.h.

  /// Returns all retained versions of a key, newest first, including the current version if any.
  /// After `connect`, asks the primary's node while that node is reachable. Otherwise reads this
  /// node's catalog, so the result omits writes that have not been replicated to this node yet.
  [[nodiscard]] Result<std::vector<ObjectVersion>> versions(std::string_view key);
  /// Restores keys to an earlier state. Each restore is a new write, and the replaced version is
  /// retained. Repeat the call with the report's `next` until `next` is empty. Runs as long as data
  /// keeps flowing.
  /// Errors: invalid_argument for bad options, including `remove_newer` with a time before the
  /// retention period; not_found if a single named key has no such version or did not exist at that
  /// time; unsupported without `keep_versions`. Errors of individual steps are in the report.
  [[nodiscard]] Result<RestoreReport> restore(const RestoreOptions& options);

  // Switchover and failover.

  /// Promotes `options.to`, or the best target if `to` is empty. A switchover waits until the
  /// target has caught up. A failover does not, and reports the writes that neither the new primary
  /// nor another target holds. Writes block while the roles change. A `dry_run` changes nothing.
  /// Times out after twice `options.patience` plus `call_timeout`.
  /// Errors: not_found, precondition_failed or unavailable if the target cannot be promoted or
  /// another role change is in progress; timed_out if the target did not catch up. Nothing changes
  /// on error, unless the outcome is unknown; writes then block until a later call determines the
  /// outcome.
  [[nodiscard]] Result<MoveReport> move_primary(const MoveOptions& options);
  /// Disables automatic failover until `resume_failover`, for example during maintenance of the
  /// primary's region. The setting survives restarts and appears in `status`.
  /// Errors: unsupported in a group without a primary; precondition_failed during a role change.
  [[nodiscard]] Result<void> pause_failover();
  [[nodiscard]] Result<void> resume_failover();

  // Monitoring. Except for `probe`, these calls return cached state and contact no store.

  /// Returns the current status of the group and its targets.
  [[nodiscard]] Result<GroupStatus> status();
  /// Writes, HEADs and deletes a small object under ".godwit/" in each store. Returns one result
  /// per store, including any error, with the primary first. Takes up to twice
  /// `health_check_timeout`.
  [[nodiscard]] Result<std::vector<StoreProbe>> probe();
  /// Returns counters and latencies since the store was opened.
  [[nodiscard]] Result<ReplicationMetrics> metrics();
  /// Returns the last 1000 `write_replicated` events and the last 1000 other events, oldest first.
  /// After `connect`, returns those of each reachable node, also from before its restart.
  [[nodiscard]] Result<std::vector<Event>> events();
  /// Registers `handler` for all future events and returns an ID for `remove_handler`. Handlers run
  /// sequentially on a dedicated thread and may call the store. A slow handler delays only other
  /// handlers. If more than 10,000 events are queued, the oldest are dropped and counted
  /// (`GroupStatus::events_dropped`). Exceptions are caught, logged and counted.
  /// Errors: invalid_argument for an empty handler; precondition_failed if the store is closed.
  [[nodiscard]] Result<std::uint64_t> on_event(EventHandler handler);
  /// Unregisters a handler and waits for a running invocation to finish. If called from the handler
  /// itself, the current invocation is the last.
  /// REQUIRES: not called on the engine thread.
  void remove_handler(std::uint64_t handler);

 private:
  friend class MultiMasterDB;
  friend class ReplicationManager;
  friend class ReplicationJob;
  struct Impl;
  explicit ReplicatedStore(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace godwit
