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
#include "godwit/status.h"
#include "godwit/types.h"
#include "godwit/verification.h"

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
  Priority priority = Priority::normal;  ///< of its deliveries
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

/// A write that a target will not get unless somebody acts.
struct DeadLetter {
  std::string key;
  Version version;
  bool is_removal = false;
  Code code = Code::internal;  ///< precondition_failed: a conflict that waits for `resolve`
  std::string message;
  WallTime written{};  ///< when the oldest write was acknowledged that the target lacks
  WallTime buried{};
};

/// What `full_sync` did. Deliveries of other writes meanwhile are counted too.
struct SyncReport {
  std::uint64_t items_synced = 0;  ///< that were copied, or removed
  std::uint64_t items_failed = 0;  ///< that are dead letters now
  Duration duration{};
};

/// What the journal holds for one target.
struct TargetBacklog {
  std::string target;
  std::uint64_t tasks = 0;
  std::uint64_t dead_letters = 0;
};

/// What was left when a store was closed. It is kept, and goes on when the store is opened again.
struct CloseReport {
  bool drained = false;  ///< nothing is left
  std::uint64_t unsettled = 0;
  std::vector<TargetBacklog> backlogs;  ///< of targets that lack something
};

/// One replicated store: a primary that takes the writes, and targets that get all of them.
///
/// A write is promised to every target before it is acknowledged, and the promise is kept over
/// crashes (docs/write-path.md). Reads are never older than what was acknowledged before them,
/// unless `ReadOptions::from` asks for that.
///
/// Effect, failure and cost are those of the stores, and in common:
/// - invalid_argument for keys under ".godwit/", bad names and bad options, with the nearest match;
/// - timed_out with Outcome::applied when too few targets have acknowledged a write in time
///   (cancelled, when the store is closed first): it stays, and will be delivered;
/// - what the journal said (no_space) when a write could not be promised: then nothing was written;
/// - unavailable for a write of which nobody knows whether a primary that was lost has taken it.
/// One
///   that it certainly has not taken waits for the next primary, unless its body is larger than
///   8 MiB: then it fails too;
/// - precondition_failed, from then on, once another node serves the group (`taken_over`), and once
///   the store is closed; and for blocking calls on the engine's thread (in a callback, a merger),
///   which could never end;
/// - limit_exceeded beyond `max_pending_calls`.
/// Whether a write that failed took effect says `outcome()`, whatever the code. Where it is
/// unknown, as with precondition_failed when another node took over meanwhile, read before you
/// decide. The next write of the key waits until that is settled: hardly longer than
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
  /// Opens the stores, the journal in `config.data_dir` and who is primary there; what was promised
  /// before is delivered from now on. A directory or database that does not exist is made, but for
  /// that of a primary that was there before: it would be a lost one. A store that cannot be
  /// reached is no failure: it is unhealthy.
  ///
  /// Takes up to twice `health_check_timeout` for each store that does not answer. Where a node
  /// with another data_dir has served the group, and has not closed it well, it waits for that
  /// one's answer, 10 seconds and `late_write_window` at most; the log tells.
  ///
  /// Failure: invalid_argument as `ReplicationConfig::validate`, and for two stores that are one
  /// place, or of which one lies inside the other, or a store that keeps no user metadata;
  /// not_found when the config does not name the store that is primary by now; what the disk fails
  /// with; unsupported for what a newer release has left; corrupted. And precondition_failed, with
  /// what to do, when
  /// - another process has the data_dir;
  /// - another node serves the group, or has served it since this data_dir did;
  /// - a store belongs to another group, or has another name in this one;
  /// - data_dir is new, and the primary was emptied, or is another place than the targets know, or
  ///   another store was primary last;
  /// - data_dir is an older copy of itself; or the primary of today is a read replica in the
  ///   config.
  [[nodiscard]] static Result<std::unique_ptr<ReplicatedStore>> open(ReplicationConfig config);

  ReplicatedStore(ReplicatedStore&&) = delete;
  /// As `close` with no time to drain; waits for a handler of events that is running. Not on the
  /// engine's thread, nor in such a handler.
  ~ReplicatedStore();

  /// Refuses further calls, waits up to `drain_for` until those under way have ended and every
  /// target that is not paused and answers has everything, cancels the rest, and lets go of stores
  /// and data_dir. What is not delivered stays in the journal and is in the report.
  /// Failure: precondition_failed when it was closed already; the journal's: then perhaps work of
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
  /// be of any size. Without `options.timeout` it may take as long as it likes: nothing waits for
  /// it, also no other write of the key. Its version is that of its beginning: when another write
  /// of the key was acknowledged meanwhile, that one stays, and the receipt says `superseded`.
  /// Beyond 8 MiB the body goes to the targets too while it comes in. What `source` throws comes
  /// out here.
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

  /// Looks at a key of the primary, and promises what is new there to every target, as of now. For
  /// whoever hears of a change; may be called any number of times, in any order, also for keys of
  /// which nothing is to be told. The primary's object is not touched. Of an object that only its
  /// metadata have changed nothing is told.
  /// Whoever was told of a write, which the primary may not show yet, says that it is no removal:
  /// then a key that is not there is `kept`.
  /// Failure: unavailable while a write of that key is under way, for what is younger than
  /// `Detection::settle`, or when the primary does not answer: call it again later;
  /// precondition_failed for a removal where the primary has lost its marker (.godwit/group), as
  /// one that was emptied or is not mounted, or was set back to an old copy.
  [[nodiscard]] Result<Notice> notice(std::string_view key, const NoticeOptions& options = {});
  /// The same with a callback, as those of objects.
  [[nodiscard]] Result<void> notice_async(std::string key, const NoticeOptions& options,
                                          Callback<Notice> callback);
  /// The same for all keys that differ, by the listings of the primary and of the targets that can
  /// be asked; for what nobody has told of. Cost: two listings per target, and what differs.
  /// What breaks it off, timed_out after `timeout` too, is in the report.
  [[nodiscard]] Result<ScanReport> scan(Duration timeout = std::chrono::hours(1));

  // Targets. All fail with not_found for a name that is none, with the nearest one.

  /// A target more, from now on: it is compared as a whole, while writes go on. Name it in the
  /// config too, for the next opening. Failure: as `open`, of this target; precondition_failed
  /// while the primary is being moved.
  [[nodiscard]] Result<void> add_target(const ReplicaTarget& target);
  /// A target less: what waits for it is forgotten, its objects stay. Take it out of the config
  /// too.
  /// Failure: precondition_failed while the primary is being moved; invalid_argument where those
  /// that remain are too few for `min_sync_replicas`.
  [[nodiscard]] Result<void> remove_target(std::string_view target);
  /// Nothing is sent to it, nor read from it, but for what a failover finds nowhere else; what it
  /// misses waits in the journal. Also after a restart. Failure: the journal's, and it is not
  /// paused.
  [[nodiscard]] Result<void> pause(std::string_view target);
  /// Failure: the same; precondition_failed for one that is not paused.
  [[nodiscard]] Result<void> resume(std::string_view target);
  /// Compares a target with the primary as a whole and copies what differs, removes what the
  /// primary has not. Objects that others put there stay. Live writes go on beside it.
  /// Failure: precondition_failed while it is paused or failed, or was primary and is being
  /// compared anyway; unavailable when it does not answer, timed_out after `timeout`, cancelled
  /// when `stop` asks for it: then it goes on by itself.
  /// `progress` is called on this thread. Cost: two listings, and what differs.
  [[nodiscard]] Result<SyncReport> full_sync(std::string_view target,
                                             Duration timeout = std::chrono::hours(1),
                                             const std::stop_token& stop = {},
                                             const ProgressSink& progress = {});
  /// Those after the key `start_after`, in the order of keys.
  [[nodiscard]] Result<std::vector<DeadLetter>> dead_letters(std::string_view target,
                                                             std::string_view start_after = {},
                                                             std::size_t most = 1000);
  /// Has a dead letter tried again, and does not wait for that; nothing happens when there is none.
  [[nodiscard]] Result<void> redrive(std::string_view target, std::string_view key);
  /// Ends a conflict that waits for a person (ConflictPolicy::manual): the primary's object stays,
  /// or the target's becomes a new write. The other one stays where it was, under
  /// ".godwit/rescue/", see `rescued`. Failure: not_found where the target's is to stay, and it has
  /// none; precondition_failed when the key is written meanwhile.
  [[nodiscard]] Result<void> resolve(std::string_view target, std::string_view key, Standing keep);
  /// Of a group without a primary: takes another `token`, and reads the files of the certificate
  /// anew; where it listens stays. Of other groups it does nothing. Failure: invalid_argument
  /// naming the file; precondition_failed for a certificate where there was none. Then all is as
  /// before.
  [[nodiscard]] Result<void> renew_nodes(const NodeLink& nodes);
  /// A merger of the caller's, to be named in `ReplicationConfig::merger`. Prefer
  /// `ReplicationConfig::mergers`: there it is known before the first conflict.
  /// Failure: precondition_failed if the name is taken.
  [[nodiscard]] Result<void> add_merger(const std::string& name, Merger merger);

  // What has lost a conflict, and is kept for `ReplicationConfig::rescue_retention` in the store
  // where it was: a target or the primary. All fail with not_found for other names, and with
  // precondition_failed for a target that is paused.

  /// Those after the name `start_after`, in the order of names, which is that of versions.
  [[nodiscard]] Result<std::vector<RescuedObject>> rescued(std::string_view store,
                                                           std::string_view start_after = {},
                                                           std::size_t most = 1000);
  /// Makes one a new write of its key, as `put`; it may take as long as bytes move. What the
  /// primary had there is kept in its turn.
  /// Failure also: not_found; precondition_failed when the key is written meanwhile. Whatever
  /// fails, what was to be restored is kept.
  [[nodiscard]] Result<Receipt> restore_rescued(std::string_view store, std::string_view name);
  /// Removes one for good. Failure also: not_found.
  [[nodiscard]] Result<void> drop_rescued(std::string_view store, std::string_view name);

  // The primary.

  /// Makes `options.to` (or the best target, if it is empty) the primary, planned
  /// (MoveKind::switchover: waits until it has everything) or not (MoveKind::failover: what it
  /// lacks and nobody can give it is named in the report). Writes wait while the roles change. With
  /// `dry_run` nothing changes.
  /// Gives up after twice `options.patience` and `call_timeout`.
  /// Failure: not_found, precondition_failed, unavailable for a target that cannot be primary, or
  /// while another move is under way; precondition_failed for a switchover to one with dead
  /// letters; timed_out where it did not catch up. Then nothing has changed, unless the outcome is
  /// unknown: then writes wait until a later call has found out.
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
