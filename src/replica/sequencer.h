#pragma once

#include <functional>
#include <map>

#include "clock/hybrid_clock.h"
#include "replica/decide/draft.h"
#include "replica/journal.h"

// Orders the writes of a primary: decide, append, and wait for the commit.
//
// One decision runs at a time, and reads the catalog together with the *tail*: the entries that are
// decided but not yet applied. So no write needs a lock, and no write waits for another's commit
// before the decision. The catalog applies only committed entries, so reads never wait for a write.
namespace godwit::log {

/// Fills the draft's entry, or refuses the write. Must be pure: it may run twice, on any thread.
using Decision = std::function<Result<void>(Draft&)>;

/// Thread safety: engine executor only; calls may run concurrently.
class Sequencer {
 public:
  /// The parts of the replica. All outlive the sequencer.
  struct Parts {
    Run& run;
    Catalog& catalog;
    Journal& journal;
  };
  /// Learns of each entry just before its append, with the bodies that were staged for it.
  using Listener = std::function<void(const format::Entry&, std::span<StagedBody>)>;

  /// See Draft for the flags.
  struct Options {
    bool keeps_versions = false;
    bool keeps_tombstones = false;
    Decision amend = {};  ///< completes each entry after its own decision
  };

  Sequencer(World& world, Parts parts, Options options)
      : world_(world), parts_(parts), options_(std::move(options)), decided_(world.executor()) {}

  /// Makes this store the primary. REQUIRES: the journal has no unapplied entry.
  void begin_epoch(const Epoch& epoch, Listener listener);
  /// Makes all writes fail, those that await their commit with an unknown outcome.
  void end_epoch();
  [[nodiscard]] bool is_leading() const { return epoch_.has_value(); }
  /// Gives all further entries of the epoch a time after `time`. REQUIRES: an epoch has begun.
  void raise_clock(HybridTime time) { clock_->raise(time); }

  /// Runs `decision`, appends its entry, and waits until the catalog shows the entry. A refusal
  /// also waits for the entries that it may have read.
  /// Errors: the decision's; limit_exceeded for a large entry; those of `admit` and Run::wait.
  [[nodiscard]] Task<void> write(const Context& context, Decision decision,
                                 std::vector<StagedBody> bodies = {});
  /// Like `write`, but returns right after the append.
  [[nodiscard]] Task<void> submit(const Context& context, Decision decision);
  /// Returns the error with which `write` would now refuse any write: that of Run::admit or of the
  /// catalog, or unavailable if this store is not the primary.
  [[nodiscard]] Result<void> admit() const;
  /// Waits until all entries so far are applied. Errors: as for `write`.
  [[nodiscard]] Task<void> drain(const Context& context);

 private:
  class RowsWithTail;
  struct Write;
  struct TailRow {
    format::Row row;
    std::uint64_t index = 0;  ///< of its entry
  };
  using TailRows = std::map<RowId, TailRow>;

  [[nodiscard]] asio::awaitable<void> enqueue(Write& write);
  [[nodiscard]] asio::awaitable<void> decide_queued();
  void decide(const CatalogRows& stored, std::span<Write* const>& writes, Position& last);
  void append(Write& write);
  [[nodiscard]] Task<void> wait(const Context& context, Position position);

  World& world_;
  const Parts parts_;
  const Options options_;
  std::optional<Epoch> epoch_;
  Position last_commit_;  ///< of the previous epoch
  std::optional<HybridClock> clock_;
  Listener listener_;

  std::vector<Write*> queued_;
  bool is_deciding_ = false;
  Signal decided_;
  TailRows tail_;  ///< may still have applied rows; belongs to `decide_queued`
  Epoch tail_epoch_;
};

/// Returns the error for a write at a store that is not the primary, or no longer.
[[nodiscard]] Error primary_has_moved();

}  // namespace godwit::log
