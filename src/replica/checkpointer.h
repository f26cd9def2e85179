#pragma once

#include <map>

#include "replica/journal.h"
#include "world/failure_log.h"

// Decides when to write a checkpoint, and on which layers.
//
// A checkpoint follows every few segments, so that opening a store reads few objects. Each one adds
// a delta to the layers of the fallback. The previous checkpoint thereby becomes the fallback, and
// older segments can go. A delta absorbs the deltas below unless those are much larger, or the
// result would take long. A full layer follows once a quarter of the rows has changed.
//
// A new process does not know what has changed since the fallback. Such a process builds on the
// newest checkpoint instead, until the segments since the fallback outweigh a full layer.
namespace godwit::log {

/// Thread safety: engine executor only; calls may run concurrently.
class Checkpointer {
 public:
  /// The parts of the replica. All outlive the checkpointer.
  struct Parts {
    LogObjects& objects;
    Run& run;
    Catalog& catalog;
    const Bodies& bodies;
    const Journal& journal;
    FailureLog& failures;
  };

  /// A checkpoint is due after `interval` segments, or after 16 MiB. The default suits the store.
  Checkpointer(World& world, Parts parts, const OpenedLog& log,
               std::optional<std::size_t> interval);

  /// Writes the checkpoints that are due, until `context` is cancelled.
  [[nodiscard]] asio::awaitable<void> run(Context context);
  /// Reports that the journal has applied entries.
  void notify();

  // Errors of these calls: those of Run::end_checkpoint and `write_layer`, and the catalog's.

  /// A checkpoint is also due once the log has grown by any amount of `limit`.
  [[nodiscard]] Task<void> write_if_due(const Context& context,
                                        Journal::Growth limit = {SIZE_MAX, kGiB, SIZE_MAX});
  /// Replaces all layers, so that even a quiet log forgets deleted data, and has no object that is
  /// old enough for a bucket's lifecycle rules.
  [[nodiscard]] Task<void> renew(const Context& context);
  /// Writes a full checkpoint that depends on no earlier segment.
  [[nodiscard]] Task<void> rewrite_log(const Context& context);
  /// Returns true if the store has lost an object of a checkpoint since the last `rewrite_log`.
  [[nodiscard]] bool has_lost_objects() const { return has_lost_objects_; }

 private:
  /// The remains of a damaged log are no fallback, but may help an operator for a while.
  enum class Remains : std::uint8_t { deleted, kept };
  struct Attempt {
    format::Manifest manifest = {};
    Journal::Growth covered;
    bool keeps_fallback = false;
  };
  using Layers = google::protobuf::RepeatedPtrField<format::Layer>;

  [[nodiscard]] Journal::Growth growth() const;
  [[nodiscard]] bool is_due(Journal::Growth added) const;
  [[nodiscard]] Task<void> check_log(const Context& context);
  [[nodiscard]] Task<void> gather_changes(const Context& context);
  [[nodiscard]] bool knows_changes_since(const format::Place& checkpoint) const;
  [[nodiscard]] std::size_t count_changes_since(const format::Place& checkpoint) const;
  [[nodiscard]] std::vector<std::string> changes_since(const format::Place& checkpoint) const;
  void forget_old_changes();
  [[nodiscard]] bool can_extend_fallback() const;
  [[nodiscard]] Layers choose_bases() const;
  [[nodiscard]] bool is_worth_extending(const Layers& bases) const;
  [[nodiscard]] Task<Attempt> begin(const Context& context);
  [[nodiscard]] Task<void> write_delta(const Context& context, Layers bases);
  [[nodiscard]] Task<void> write_full(const Context& context, Remains remains = Remains::deleted);
  [[nodiscard]] Task<void> finish(const Context& context, Attempt attempt, Remains remains);

  World& world_;
  const Parts parts_;
  const std::size_t interval_;
  format::Manifest newest_;
  std::optional<format::Manifest> fallback_;  ///< according to the last collection
  std::optional<Place> unfinished_;           ///< the full layer that is being written
  Place gapless_until_;                       ///< The collector has seen the segments up to here.
  /// What has changed after the beginning of each recent checkpoint, and before the next.
  std::map<Place, ChangedKeys> changes_;
  Journal::Growth inherited_;  ///< by earlier processes since their last checkpoint
  Journal::Growth covered_;    ///< by this process's checkpoints
  bool has_lost_objects_ = false;
  std::int64_t renewed_;  ///< see format::Manifest
  MonoTime next_renewal_;
  /// Only a checkpoint deletes old parts, so a failed deletion makes one due in a quiet log.
  MonoTime next_retry_ = MonoTime::max();
  MonoTime failing_since_ = kNoDeadline;
  KeyLocks writer_;
  ConditionVariable became_due_;
};

}  // namespace godwit::log
