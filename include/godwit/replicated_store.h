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
#include "godwit/events.h"
#include "godwit/object.h"
#include "godwit/review.h"
#include "godwit/status.h"
#include "godwit/types.h"
#include "godwit/verification.h"
#include "godwit/versions.h"

namespace godwit {

namespace api {
class ObjectCalls;
}

struct WriteOptions {
  Metadata metadata;
  /// Compare and set: refused with precondition_failed where the primary holds anything else.
  /// Costs a look at it.
  std::optional<Expected> expected;
  std::optional<Mode> mode;  ///< absent: the group's
  std::string region = {};   ///< of several primaries: whose; "": this node's
  /// Of several primaries: when the put was made, if that was earlier; absent: now. Where the key
  /// has a version of that time or later, that one stays, and the receipt says `superseded`. A
  /// removal leaves no time behind: what is put after it counts. Failure: invalid_argument for a
  /// time that is more than `max_clock_drift` ahead; unsupported for a removal, or one primary.
  std::optional<WallTime> time = {};
  /// Of groups without a primary that merge conflicts: the merger makes one body of what is put and
  /// what the store has, instead of one replacing the other. So no change that others make at the
  /// same time is lost. Failure: unsupported; invalid_argument for bodies that it refuses.
  bool merge = false;
  Priority priority = Priority::normal;
  /// Of the whole call, acks included. 0: `ReplicationConfig::call_timeout`.
  Duration timeout{};
  /// Filled when the write is known to have taken effect, also when the call fails for want of
  /// acks. Must live until the call has returned, or its callback has been called.
  Receipt* receipt = nullptr;
  /// The caller's name for this call, which log lines of slow calls to stores carry.
  std::string request_id = {};
};

struct ReadOptions {
  std::optional<ReadPreference> preference;  ///< absent: the group's
  /// A session token, from a receipt: an older object is no answer, and `unavailable` where no
  /// store has another. Needed only where the write went through another process.
  std::optional<Version> at_least;
  /// This store and no other, by its name, as it stands there: it may be older than what was
  /// acknowledged. "": where `preference` leads. Failure also: invalid_argument for a name that is
  /// none, for not_found speaks of the object; precondition_failed for a target that is paused.
  std::string from;
  std::string region;  ///< the reader's; "": `ReplicationConfig::region`
  /// Of bodies; it may reach beyond the end. Failure also: invalid_argument where no byte is in it.
  std::optional<ByteRange> range;
  Bytes max_bytes = Bytes{256} << 20;  ///< of a body that is read as a whole
  Duration timeout{};                  ///< 0: `ReplicationConfig::call_timeout`
  std::string request_id = {};         ///< as of WriteOptions
};

/// An object but for its body.
struct Head {
  ObjectInfo info;
  Version version;
  std::string from;  ///< the store that answered
};

struct Object {
  std::string body;
  Head head;
};

struct ListRange {
  std::string prefix;       ///< of the keys; "": all
  std::string start_after;  ///< exclusive; "": from the start
};

/// What `full_sync` did. Deliveries of other writes meanwhile are counted too.
struct SyncReport {
  std::uint64_t items_synced = 0;  ///< that were copied, or removed
  std::uint64_t items_failed = 0;  ///< that are dead letters now
  Duration duration{};
};

/// What one target lacks.
struct TargetBacklog {
  std::string target;
  std::uint64_t tasks = 0;
  std::uint64_t dead_letters = 0;
};

/// What was left when a store was closed. It is kept, and goes on when the store is opened again.
struct CloseReport {
  bool drained = false;                 ///< nothing is left
  std::uint64_t in_doubt = 0;           ///< see GroupStatus
  std::vector<TargetBacklog> backlogs;  ///< of targets that lack something
};

/// One replicated store: a primary that takes the writes and targets that get all of them, or
/// several stores that all take writes (Topology).
///
/// A write is in the catalog before it is acknowledged, so that every store gets it, also after a
/// crash (docs/how-it-works.md). Reads are never older than what was acknowledged before them,
/// unless `ReadOptions::from` asks for that.
///
/// Effect, failure and cost are those of the stores, and in common:
/// - invalid_argument for keys under ".godwit/", bad names and bad options, with the nearest match;
/// - timed_out with Outcome::applied when too few targets have acknowledged a write in time
///   (cancelled, when the store is closed first): it stays, and will be delivered;
/// - what the catalog said (no_space) when a write could not be recorded: then nothing was written;
/// - unavailable for a write of which nobody knows whether a primary that was lost has taken it.
///   One that it certainly has not taken waits for the next primary, unless its body is larger than
///   8 MiB: then it fails too;
/// - precondition_failed, from then on, once another node serves the group (`taken_over`), and once
///   the store is closed; and for blocking calls on the engine's thread (in a callback, a merger),
///   which could never end;
/// - limit_exceeded beyond `max_pending_calls`.
/// Whether a write that failed took effect says `outcome()`, whatever the code. Where it is
/// unknown, as with precondition_failed when another node took over meanwhile, read before you
/// decide. The next write of the key waits until that is known: hardly longer than
/// `late_write_window`, if the primary answers.
///
/// Waiting: a call gives up at its timeout; where it takes none, or 0, at
/// `ReplicationConfig::call_timeout`, unless it says otherwise. A disk that hangs is waited for.
///
/// Threads: the store has an engine thread, a few for files, and one for handlers of events once
/// there is one. All members may be called from any thread at once. It ignores SIGPIPE for the
/// process and touches no other signal. It does not survive a fork.
/// Ownership: arguments are copied, or used only until the call returns. Callbacks and mergers run
/// on the engine's thread: while one runs nothing else does, so hand long work to other threads.
/// What a callback throws is caught, logged as an error, counted (`GroupStatus::handler_errors`).
/// Cost of a blocking call: that of the operation and two changes of threads.
class ReplicatedStore {
 public:
  /// Opens the stores, their catalogs in `config.data_dir` and who is primary there; what was not
  /// delivered before is from now on. A directory or database that does not exist is made, unless
  /// the group has used it before: it would be a lost one. A store that cannot be reached is no
  /// failure: it is unhealthy.
  ///
  /// Takes up to `health_check_timeout` where a store does not answer. Where a process with another
  /// data_dir has served the group, it waits some seconds for that one's answer; the log tells.
  ///
  /// Failure: invalid_argument as `ReplicationConfig::validate`, and for two stores that are one
  /// place, or of which one lies inside the other, or a store that keeps no user metadata;
  /// not_found when the config does not name the store that is primary by now; what the disk fails
  /// with; unsupported for what a newer release has left; corrupted; precondition_failed, with what
  /// to do, when another process has the data_dir, or serves the group.
  [[nodiscard]] static Result<std::unique_ptr<ReplicatedStore>> open(ReplicationConfig config);

  ReplicatedStore(ReplicatedStore&&) = delete;
  /// As `close` with no time to drain; waits for a handler of events that is running. Not on the
  /// engine's thread, nor in such a handler.
  ~ReplicatedStore();

  /// Refuses further calls, waits up to `drain_for` until those under way have ended and every
  /// target that is not paused and answers has everything, cancels the rest, and lets go of stores
  /// and data_dir. What is not delivered is in the report, and goes on after the next opening.
  /// Failure: precondition_failed when it was closed already; the catalog's: then perhaps work of
  /// before is done twice after the next opening. Either way the store is closed.
  [[nodiscard]] Result<CloseReport> close(Duration drain_for = {});

  // Objects. Calls return when they are done.

  /// Stores an object; durable at the primary and promised to every target when it returns, and
  /// acknowledged by as many as the mode wants.
  [[nodiscard]] Result<Receipt> put(std::string_view key, std::string_view body,
                                    const WriteOptions& options = {});
  /// Puts the next bytes of a body into `into`, and says how many; 0 is the end. An error ends the
  /// put.
  using Source = std::function<Result<std::size_t>(std::span<std::byte> into)>;
  /// The same of a body that is made piece by piece, on the caller's thread and at its pace; it may
  /// be of any size. Without `options.timeout` it may take as long as it likes; beyond 8 MiB other
  /// writes of the key wait for it. What `source` throws comes out here.
  /// `size`: of the body, where it is known; then another one is refused (invalid_argument), and
  /// the body may be of up to 10,000 parts of 64 MiB in S3, else of 16 MiB.
  /// Failure also: that of `source`; unavailable when the primary moved meanwhile. Nothing was
  /// written then. Memory: five parts of 8 MiB (of 16 MiB where the size is not known), fewer
  /// of each when there are many such puts.
  [[nodiscard]] Result<Receipt> put(std::string_view key, const Source& source,
                                    std::optional<Bytes> size = {},
                                    const WriteOptions& options = {});
  /// An absent key is a success, and is removed from every target too.
  [[nodiscard]] Result<Receipt> remove(std::string_view key, const WriteOptions& options = {});
  /// Failure: not_found; limit_exceeded for a body over `options.max_bytes`.
  [[nodiscard]] Result<Object> get(std::string_view key, const ReadOptions& options = {});

  /// Takes the next bytes of a body. An error ends the read.
  using Sink = std::function<Result<void>(std::span<const std::byte>)>;
  /// Gives the body to `sink` piece by piece, on the caller's thread and at its pace; memory: one
  /// piece (256 KiB). Without `options.timeout` it may take as long as bytes move. What `sink`
  /// throws comes out here.
  /// Failure: not_found; that of `sink`. Then what it got is a part of one version's bytes.
  [[nodiscard]] Result<Head> get(std::string_view key, const Sink& sink,
                                 const ReadOptions& options = {});
  /// From where `get` would read. Failure: not_found.
  [[nodiscard]] Result<Head> head(std::string_view key, const ReadOptions& options = {});
  /// As `head`; false where that says not_found.
  [[nodiscard]] Result<bool> exists(std::string_view key, const ReadOptions& options = {});

  /// Whether to go on.
  using ListSink = std::function<bool(const ListEntry&)>;
  /// Calls `sink`, on the caller's thread, for all objects in the order of the bytes of their keys,
  /// until it says false. What is written meanwhile may be in it or not. They are those of one
  /// store: of a target only where that has all that was acknowledged before; when it fails another
  /// one goes on. May take as long as it likes; each page (about 1000 keys) has `options.timeout`.
  /// Failure: invalid_argument for `at_least` and `range`, which are of one object.
  [[nodiscard]] Result<void> list(const ListRange& range, const ListSink& sink,
                                  const ReadOptions& options = {});

  // The same with a callback, which is called once, on the engine's thread, if and only if the call
  // succeeds. They never wait, and may be made in callbacks. Failure: limit_exceeded,
  // precondition_failed (closed); else the callback is told.

  template <class T>
  using Callback = std::move_only_function<void(Result<T>)>;
  [[nodiscard]] Result<void> put_async(std::string key, std::string body, WriteOptions options,
                                       Callback<Receipt> callback);
  /// The same of bytes that stay the caller's: they must live until the callback has been called.
  [[nodiscard]] Result<void> put_async(std::string key, std::span<const std::byte> body,
                                       WriteOptions options, Callback<Receipt> callback);
  [[nodiscard]] Result<void> get_async(std::string key, ReadOptions options,
                                       Callback<Object> callback);
  [[nodiscard]] Result<void> head_async(std::string key, ReadOptions options,
                                        Callback<Head> callback);
  [[nodiscard]] Result<void> remove_async(std::string key, WriteOptions options,
                                          Callback<Receipt> callback);

  // What others write to the primary without us; see Detection.

  /// Looks at a key of the primary, or of each of several, and makes what is new there a write of
  /// the group, durably. For whoever hears of a change; may be called any number of times, in any
  /// order, also for keys that have not changed. The object is not touched. A change of metadata
  /// alone is not found. At a node that serves only a target it does nothing.
  /// Failure: unavailable while a write of that key is in doubt, for what is younger than
  /// `Detection::settle`, or when the store does not answer: call it again later.
  [[nodiscard]] Result<ExternalChange> import_change(std::string_view key,
                                                     const ChangeHint& hint = {});
  /// The same with a callback, as those of objects.
  [[nodiscard]] Result<void> import_change_async(std::string key, const ChangeHint& hint,
                                                 Callback<ExternalChange> callback);
  /// The same for all keys, for what nobody has heard of: each store of this node is compared with
  /// its catalog, and a target gets back what it has lost. Cost: a listing of each, and a HEAD of
  /// what differs. What breaks it off, timed_out after `timeout` too, is in the report.
  [[nodiscard]] Result<ScanReport> scan(Duration timeout = std::chrono::hours(1));

  // Targets. All fail with not_found for a name that is none, with the nearest one.

  /// A target more, from now on: it is filled while writes go on. Name it in the config too, for
  /// the next opening. Failure: as `open`, of this target; precondition_failed while the primary is
  /// being moved, and for a name that was removed with another URL since the opening; unsupported
  /// where several nodes serve the group, or it has no primary.
  [[nodiscard]] Result<void> add_target(const ReplicaTarget& target);
  /// A target less: what waits for it is forgotten, its objects stay. Take it out of the config
  /// too.
  /// Failure: precondition_failed while the primary is being moved; invalid_argument where those
  /// that remain are too few for `min_sync_replicas`.
  [[nodiscard]] Result<void> remove_target(std::string_view target);
  /// Nothing is sent to it, nor read from it; what it
  /// misses waits. Also after a restart. Failure: the catalog's, and it is not paused.
  [[nodiscard]] Result<void> pause(std::string_view target);
  /// Failure: the same.
  [[nodiscard]] Result<void> resume(std::string_view target);
  /// Scans the primary and a target, and waits until that has everything. Objects that others put
  /// there stay. Live writes go on beside it.
  /// Failure: precondition_failed while it is paused, or another node serves it; unavailable when
  /// it does not answer, timed_out after `timeout`, cancelled when `stop` asks for it: what was
  /// found by then is delivered by itself.
  /// `progress` is called on this thread. Cost: two listings, and what differs.
  [[nodiscard]] Result<SyncReport> full_sync(std::string_view target,
                                             Duration timeout = std::chrono::hours(1),
                                             const std::stop_token& stop = {},
                                             const ProgressSink& progress = {});
  /// Of a group without a primary: takes another `token`, and reads the files of the certificate
  /// anew; where it listens stays. Of other groups it does nothing. Failure: invalid_argument
  /// naming the file; precondition_failed for a certificate where there was none. Then all is as
  /// before.
  [[nodiscard]] Result<void> renew_nodes(const NodeLink& nodes);

  // What a person should look at: godwit/review.h.

  /// One page of it, of the stores that this node serves. Cost: a listing of each conflict archive,
  /// and a HEAD for each conflict. Failure: not_found for a store that is none.
  [[nodiscard]] Result<ReviewPage> review(const ReviewQuery& query = {});
  /// Takes one item off that list. What a restored version replaces is kept as a conflict in its
  /// turn. It may take as long as bytes move.
  /// Failure: not_found where it is not on the list, or no more; invalid_argument for an action
  /// that is not of its kind; those of `put`; why a retry has failed too.
  [[nodiscard]] Result<void> resolve(std::string_view id, ReviewAction action);

  // Older versions: godwit/versions.h.

  /// All that are kept of a key, the newest first; the current one too, if there is one. Asks this
  /// node's catalog, and no store: with several nodes it may lag as that node's store does.
  [[nodiscard]] Result<std::vector<ObjectVersion>> versions(std::string_view key);
  /// Makes keys what they were, each by a new write: what they have now is kept in its turn. Call
  /// it again with the report's `next` until that is empty. It may take as long as bytes move.
  /// Failure: invalid_argument for the options, and for `remove_newer` with a time that is longer
  /// ago than versions are kept; not_found where one key is named that has no such version, or had
  /// no object then; unsupported without `keep_versions`. That of a single step is in the report.
  [[nodiscard]] Result<RestoreReport> restore(const RestoreOptions& options);

  // The primary.

  /// Makes `options.to` (or the best target, if it is empty) the primary, planned
  /// (MoveKind::switchover: waits until it has everything) or not (MoveKind::failover: what it
  /// lacks and nobody can give it is named in the report). Writes wait while the roles change. With
  /// `dry_run` nothing changes.
  /// Gives up after twice `options.patience` and `call_timeout`.
  /// Failure: not_found, precondition_failed, unavailable for a target that cannot be primary, or
  /// while another move is under way; timed_out where it did not catch up. Then nothing has
  /// changed, unless the outcome is unknown: then writes wait until a later call has found out.
  [[nodiscard]] Result<MoveReport> move_primary(const MoveOptions& options);
  /// Until `resume_failover`, also after a restart, the primary moves only when somebody asks for
  /// it: for work on its region. `status` says so. Failure: unsupported in a group without a
  /// primary; precondition_failed while it is being moved.
  [[nodiscard]] Result<void> pause_failover();
  [[nodiscard]] Result<void> resume_failover();

  // What there is to see. But for `probe`, no store is asked: what was seen last is told at once.

  /// How the group and its targets stand now.
  [[nodiscard]] Result<GroupStatus> status();
  /// Writes a small object under ".godwit/" to each store, looks at it and removes it again. What
  /// fails at a store is in its part; the primary's is the first. Takes up to two
  /// `health_check_timeout`.
  [[nodiscard]] Result<std::vector<StoreProbe>> probe();
  /// Counts and times since the store was opened.
  [[nodiscard]] Result<ReplicationMetrics> metrics();
  /// The last 1000 of `write_replicated` and the last 1000 of all others, in their order.
  [[nodiscard]] Result<std::vector<Event>> events();
  /// Calls `handler` for each event from now on, one after the other, on a thread for handlers: a
  /// slow one delays others and blocks nothing else. Beyond 10,000 that wait the oldest are dropped
  /// and counted (`GroupStatus::events_dropped`). What it throws is caught, logged, counted. It may
  /// call the store. Returns its name for `remove_handler`. Failure: invalid_argument for an empty
  /// one; precondition_failed (closed).
  [[nodiscard]] Result<std::uint64_t> on_event(EventHandler handler);
  /// It is not called any more when this returns, which waits for a call that is under way; from
  /// within it, after this call of it. Not on the engine's thread.
  void remove_handler(std::uint64_t handler);

 private:
  friend class ReplicationManager;
  friend class ReplicationJob;
  friend class api::ObjectCalls;
  struct Impl;
  explicit ReplicatedStore(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace godwit
