#pragma once

#include "log/local/journal.h"
#include "world/failure_log.h"

// Decides when to write a checkpoint, and of which kind.
//
// A delta follows every few segments, so that opening a store reads few objects. A new delta
// absorbs the last ones unless those are much larger, so their number grows only logarithmically. A
// full checkpoint follows once the log has outgrown the last one, and lets old segments go.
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

  // Errors of these calls: those of Run::checkpoint, and the catalog's.

  [[nodiscard]] Task<void> write_if_due(const Context& context);
  /// Writes a full checkpoint, so that even a quiet log forgets deleted data, and has no object
  /// that is old enough for a bucket's lifecycle rules.
  [[nodiscard]] Task<void> renew(const Context& context);
  /// Writes a full checkpoint that depends on no earlier segment.
  [[nodiscard]] Task<void> rewrite_log(const Context& context);
  /// Returns true if the last checkpoint builds on one that the store no longer has.
  [[nodiscard]] bool has_lost_base() const { return has_lost_base_; }

 private:
  enum class Kind : std::uint8_t { delta, full, rewrite };
  /// A checkpoint that later ones build on.
  struct Base {
    format::Manifest manifest;
    std::optional<ChangedKeys> keys = {};  ///< only for a delta of this process
  };

  [[nodiscard]] Journal::Growth growth() const;
  [[nodiscard]] bool is_due() const;
  [[nodiscard]] Kind next_kind() const;
  [[nodiscard]] Task<format::Manifest> begin_manifest(const Context& context);
  [[nodiscard]] Task<void> write(const Context& context, Kind kind);

  const Parts parts_;
  const std::size_t interval_;
  std::vector<Base> chain_;               ///< ends with the newest checkpoint
  std::optional<ChangedKeys> unwritten_;  ///< changed since then; absent: unknown
  Journal::Growth inherited_;             ///< by earlier processes since their last checkpoint
  Journal::Growth covered_;               ///< by this process's checkpoints
  bool has_lost_base_ = false;
  KeyLocks writer_;
  ConditionVariable became_due_;
};

}  // namespace godwit::log
