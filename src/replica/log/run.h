#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <optional>

#include "replica/log/checkpoints.h"
#include "replica/log/frame.h"
#include "replica/log/reader.h"
#include "world/condition.h"
#include "world/signal.h"

// Appends to the log of one store.
//
// Each process writes its own run of segments. Opening a run stops the previous run, by a seal or a
// claim (see Fencing). One rule keeps a displaced process from acknowledging an entry that its
// successor has not read:
//
//   An entry is acknowledged only if, after its append, the last check for a newer run is recent.
//
// A hosted store bills each segment. While a segment is in flight, the next one therefore lingers
// for a moment and collects entries. A directory appends one segment at a time to a file.
namespace godwit::log {

/// The time for which a check counts as recent. With seals, every append is also a check. With
/// revocations, a check follows every append.
inline constexpr Duration kSealCheckLifetime = std::chrono::minutes(1);
inline constexpr Duration kClaimCheckLifetime = std::chrono::seconds(5);
inline constexpr Duration kInstallCheckLifetime = kClaimCheckLifetime;
/// The time after an opening for which the displaced process may still send requests. Outlasts its
/// check even if the clocks' rates differ by a tenth.
inline constexpr Duration kHandoverTime = kClaimCheckLifetime * 6 / 5;

/// The segments of this process. A failed append is repeated with the same bytes, and the run is
/// *stalled* meanwhile. Only another process or `close` ends the run, and every call then fails.
/// Thread safety: engine executor only.
class Run {
 public:
  struct Opened {
    std::unique_ptr<Run> run;
    Tail tail;  ///< has every entry that an earlier run has acknowledged, or still can
  };

  /// Stops the previous run, reads the log into `loader`, and begins a new run. With claims, takes
  /// six seconds unless the previous run was closed. The run's appends use `background`.
  /// Errors: those of LogReader::read; precondition_failed if another process prevails.
  [[nodiscard]] static Task<Opened> open(const Context& context, const Context& background,
                                         LogObjects& objects, RowLoader& loader);

  /// Begins a run that continues no other, in a store whose log is absent or damaged. The run is
  /// part of a log only after its first full checkpoint. Errors: the store's.
  [[nodiscard]] static Task<std::unique_ptr<Run>> begin_anew(const Context& context,
                                                             const Context& background,
                                                             LogObjects& objects, RunId last_known);

  /// Returns the error for a new entry while the run is stalled or far behind, or once it has
  /// ended.
  [[nodiscard]] Result<void> admit() const;
  /// Queues an entry behind all earlier ones, and returns the place of its segment.
  /// Errors, after which nothing is queued: limit_exceeded above `kMaxSegmentContent` bytes; the
  /// error that has ended the run.
  [[nodiscard]] Result<Place> add(format::Entry entry, std::span<const InlineBody> bodies = {});
  [[nodiscard]] Result<Place> add(const format::Notes& notes,
                                  std::span<const InlineBody> bodies = {});
  /// Makes a hosted store write at most one segment a second, if `is_lazy`.
  void set_lazy(bool is_lazy);
  /// Sets the function that learns of each change of `durable` and `fault`.
  void observe(std::function<void()> observer) { observer_ = std::move(observer); }

  /// Waits until the segment at `place` and all earlier ones are a lasting part of the log.
  /// Errors, all with an unknown outcome: precondition_failed if another process has opened the
  /// store; the store's while the run is stalled; those of `context`.
  [[nodiscard]] Task<void> wait(const Context& context, Place place);

  [[nodiscard]] const RunId& id() const { return id_; }
  /// Returns the last acknowledged segment.
  [[nodiscard]] Place durable() const { return {id_, durable_}; }
  /// Returns the error that has ended the run, if any.
  [[nodiscard]] const std::optional<Error>& error() const { return error_; }

  /// Returns the error that has ended or stalled the run, or null.
  [[nodiscard]] const Error* fault() const;

  /// Returns when the oldest segment in flight was sent, or else kNoDeadline.
  [[nodiscard]] MonoTime busy_since() const;
  /// Returns when the oldest segment will have been in flight for `patience`, and for the time that
  /// a slow link needs for the segments' bytes. Returns kNoDeadline if no segment is in flight.
  [[nodiscard]] MonoTime overdue_at(Duration patience) const;
  [[nodiscard]] bool is_hung(Duration patience) const {
    return background_.world().mono_now() >= overdue_at(patience);
  }

  // A checkpoint takes `begin_checkpoint`, `write_layer` and `end_checkpoint`, while appends
  // continue. Errors of both calls: those of `wait`, and of `write_manifest`.

  /// Sets the `place` of `manifest`. The caller sets the other fields, except `log_end`.
  [[nodiscard]] Task<void> begin_checkpoint(const Context& context, format::Manifest& manifest);
  /// Completes `manifest`, for `collect`. REQUIRES: no other checkpoint has begun meanwhile; the
  /// rows are from acknowledged entries.
  [[nodiscard]] Task<void> end_checkpoint(const Context& context, format::Manifest& manifest);

  /// Checks that no other process had opened the store `kInstallCheckLifetime` ago. Call this
  /// before each request that destroys an object. Errors: as for `wait`.
  [[nodiscard]] Task<void> check_tenure(const Context& context);

  enum class Check : std::uint8_t {
    full,
    before_checkpoint,  ///< Leaves the gaps to `collect`, which lists the segments anyway.
    routine  ///< At a hosted store, looks for the checkpoint and for gaps only every five minutes.
  };
  /// Returns false if the store has been emptied or restored since the last call, so that its log
  /// needs a full checkpoint. Errors: as for `check_tenure`.
  [[nodiscard]] Task<bool> is_intact(const Context& context, Check check = Check::full);

  /// Appends a last segment, and waits for all appends, for up to ten seconds. `late_until` is the
  /// time until which an earlier request can still change an object. Must end before the run is
  /// destroyed, even after an error. Errors: those of `wait`.
  [[nodiscard]] Task<void> close(WallTime late_until = {});

 private:
  enum class Progress : std::uint8_t { queued, sent, written };

  /// An object of this run, up to the end of one segment.
  struct Extent {
    Place holder;
    Bytes size = 0;
    bool operator==(const Extent&) const = default;
  };

  struct Batch {
    format::Segment segment;
    std::string inline_bodies = {};
    Bytes size = 0;
    Progress progress = Progress::queued;
    MonoTime due = {};
    MonoTime sent_at = {};
    std::optional<Error> failure = {};  ///< of the last attempt
    Extent written = {};
  };

  Run(const Context& background, LogObjects& objects, RunId id, const Tail& tail,
      MonoTime checked_at);

  [[nodiscard]] Result<Batch*> batch_with_room(Bytes size);
  [[nodiscard]] Task<void> append_empty_segment(const Context& context);
  void send_batches();
  void send_at_once();
  [[nodiscard]] asio::awaitable<void> send_at(MonoTime due);
  [[nodiscard]] asio::awaitable<void> append(Batch& batch);
  [[nodiscard]] Task<void> send(Batch& batch, const Place& place, std::string_view bytes);
  [[nodiscard]] bool fits_last_file(Bytes size) const;
  [[nodiscard]] Task<bool> has_witness(const Context& context);
  [[nodiscard]] Task<bool> has_no_gap(const Context& context);
  [[nodiscard]] Task<void> begin(const Context& context);
  [[nodiscard]] Task<void> confirm_tenure(const Context& context);
  [[nodiscard]] Task<void> look_for_newer_run(const Context& context);
  [[nodiscard]] Place add_bodies(Batch& batch, std::span<const InlineBody> bodies);
  void notify();
  [[nodiscard]] asio::awaitable<void> abort_soon();
  void end_with(Error error);

  CancelSource abort_;  ///< ends the appends in flight
  const Context background_;
  LogObjects& objects_;
  const RunId id_;
  const Place predecessor_;
  Place checkpoint_;            ///< the newest checkpoint read or written by this process
  Place last_attempt_;          ///< of a checkpoint, whose name must not be written again
  Extent last_written_;         ///< ends with the last durable segment
  Extent last_seen_;            ///< `last_written_` at the previous `is_intact`
  bool has_lost_file_ = false;  ///< an append has found its file gone or shortened since then
  Place last_skipped_;          ///< the last segment that `is_intact` has passed over
  Place last_listed_;           ///< the end of the segments that `has_no_gap` has found
  MonoTime checked_at_;         ///< when the last check began that found no newer run
  std::deque<Batch> batches_;   ///< the segments after `durable_`
  std::uint64_t durable_ = 0;
  std::optional<Error> error_;
  bool is_lazy_ = false;
  MonoTime last_sent_at_{};
  MonoTime next_full_check_{};
  std::function<void()> observer_ = [] {};
  ConditionVariable progress_;
  CancelSource closing_;  ///< ends the repetitions
  TaskGroup appends_;
};

}  // namespace godwit::log
