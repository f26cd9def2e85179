#pragma once

#include <deque>
#include <functional>
#include <map>

#include "replica/decide/recovery_point.h"
#include "replica/named_bodies.h"
#include "replica/opening.h"
#include "replica/stager.h"

// The entries between a store's log and its catalog, whether the store is a primary or a target.
//
// An entry passes three marks:
//
//   received   The entry is in the log. Its bodies may still be on their way.
//   complete   The log says that the store has every body of the bucket's state after the entry, or
//              after a later one. A body that a later entry replaces may never arrive.
//   applied    The entry is also committed, and the catalog shows it.
//
// Each bucket is a *stream* of its own, so one large body delays no other bucket. While an entry
// without a bucket is incomplete, all entries form the stream "".
//
// No entry ever leaves the log. To undo entries, a store appends a *restoring* entry, which becomes
// complete and is applied only together with them.
//
// A start and a `flush` apply entries whose commit is unknown. A later epoch can undo those, and no
// other store may have the bodies that they replace. The store therefore releases no body until a
// commit covers all applied entries.
namespace godwit::log {

/// An entry, with those of its bodies that this store has staged.
struct Delivery {
  format::Entry entry;
  std::vector<StagedBody> bodies = {};
};

/// Errors of all calls: the error that has ended the run; those of the catalog and the context.
/// Thread safety: engine executor only.
class Journal {
 public:
  /// The parts of the replica. All outlive the journal.
  struct Parts {
    Run& run;
    Catalog& catalog;
    Bodies& bodies;
    Installer& installer;
    std::function<void()> on_applied;
  };
  /// The amount of log that has been applied.
  struct Growth {
    std::size_t segments = 0;
    Bytes bytes = 0;
    std::size_t entries = 0;
  };
  /// An argument of `commit` for a store that waits for no other.
  static constexpr std::uint64_t kEverything = std::numeric_limits<std::uint64_t>::max();

  explicit Journal(Parts parts);

  /// Continues from the end of an opened log. Call this first.
  [[nodiscard]] Task<void> start(const Context& context, const Remainder& remainder);
  /// Applies entries until `context` is cancelled or the run has ended.
  [[nodiscard]] asio::awaitable<void> run(Context context);

  /// Appends an entry that this store has decided, and whose bodies it has or may lack.
  /// REQUIRES: all earlier entries are complete, or will be once they are durable.
  [[nodiscard]] Result<void> append(Delivery delivery);
  /// Appends entries whose bodies may be elsewhere, and takes the bodies of `deliveries`. After an
  /// error of the catalog or the context, nothing has changed. REQUIRES: one call at a time; all
  /// pieces of an entry are in one call; `flush` precedes a restoring entry.
  [[nodiscard]] Task<void> receive(const Context& context, std::span<Delivery> deliveries);

  /// Returns the streams that have an incomplete entry.
  [[nodiscard]] std::vector<std::string> incomplete_streams() const;
  /// Returns the rows whose bodies the store awaits for the state of `stream` after the entry
  /// `index`, in the log's order. The stream "" has all rows.
  [[nodiscard]] std::vector<format::Row> awaited_rows(const std::string& stream = {},
                                                      std::uint64_t index = kEverything) const;
  /// Adds an awaited body, and drops any other. Call `advance` after some bodies.
  void add_body(StagedBody body);
  /// Completes the longest possible prefix of each stream. Takes time in proportion to the
  /// incomplete rows.
  void advance();

  /// Lets the entries up to `index` be applied, and no others.
  void commit(std::uint64_t index);
  /// Applies every entry that can be complete, whether or not it is committed, and then commits
  /// nothing. Errors: also `fault`.
  [[nodiscard]] Task<void> flush(const Context& context);
  /// Waits until `is_met` returns true. Tests again after any progress. Errors: also `fault`.
  [[nodiscard]] Task<void> wait_until(const Context& context, std::function<bool()> is_met);
  /// Makes the waiting calls test their conditions again.
  void wake() { progress_.notify_all(); }

  /// Appends `change`, and returns the segment that has it.
  [[nodiscard]] Result<Place> note(const format::Notes& change);
  [[nodiscard]] const format::Notes& notes() const { return notes_; }

  /// Includes the entries that are not durable yet.
  [[nodiscard]] const EpochEnds& received() const { return received_; }
  /// Returns the entry up to which all entries are durably complete.
  [[nodiscard]] Position complete() const { return complete_position_; }
  /// Returns the same position for each bucket that is further.
  [[nodiscard]] const std::map<std::string, Position>& ahead() const { return ahead_; }
  /// Waits until the entries that are complete now are so durably. Errors: also `fault`.
  [[nodiscard]] Task<void> secure(const Context& context);
  /// Returns the prefix of the log in which all entries are applied.
  [[nodiscard]] const EpochEnds& applied() const { return applied_; }
  /// Returns the number of entries after that prefix.
  [[nodiscard]] std::size_t unapplied() const { return pending_.size(); }
  /// Passes the pieces of the unapplied entries to `visit`, in order, while that returns true.
  void visit_unapplied(const std::function<bool(const format::Entry&)>& visit) const;
  /// Returns the bodies of the unapplied entries. Call `advance` after excusing some.
  [[nodiscard]] NamedBodies& bodies() { return named_; }
  /// Returns the keys of this store's own writes that a start or a `flush` has applied without a
  /// known commit. Their commit empties the set, as does the jump that undoes them.
  [[nodiscard]] const std::set<std::string>& unconfirmed() const { return unconfirmed_; }

  /// Returns why the log or the catalog makes no progress, or null.
  [[nodiscard]] const Error* fault() const;

  /// Sets the functions that learn of each applied entry, and of all other progress and faults.
  void observe_entries(std::function<void(const format::Entry&)> observer) {
    entry_observer_ = std::move(observer);
  }
  void observe_progress(std::function<void()> observer) { observer_ = std::move(observer); }

  /// Describes the applied state in `manifest`: its history, the notes, and the next segment.
  void describe(format::Manifest& manifest) const;
  [[nodiscard]] Growth growth() const { return growth_; }

 private:
  enum class Mark : std::uint8_t { received, complete, secured, applied };
  /// An entry after the applied prefix, or a restoring entry with the entries before it.
  struct Pending {
    Place place;                         ///< of the first piece
    std::vector<Committed> pieces = {};  ///< without their rows, once applied
    Mark mark = Mark::received;
    /// An earlier process may have staged its bodies under their names.
    bool is_inherited = false;

    [[nodiscard]] const format::Entry& last() const { return pieces.back().entry; }
  };
  /// The entries that have become complete together, and are applied together.
  struct Step {
    Place noted_in;
    std::vector<Pending*> entries;
  };

  [[nodiscard]] Result<void> add(Delivery delivery, const NamedBodies::States& stored,
                                 NamedBodies::State otherwise);
  void enqueue(Place place, format::Entry entry);
  void add_step(Step step);
  void on_run_progress();
  void notify();
  [[nodiscard]] std::size_t count_applicable() const;
  [[nodiscard]] Task<void> apply(const Context& context, std::size_t steps);
  void finish(const Committed& piece);
  void retire(Pending& entry);

  const Parts parts_;
  std::function<void(const format::Entry&)> entry_observer_ = [](const format::Entry&) {};
  std::function<void()> observer_ = [] {};

  std::deque<Pending> pending_;
  std::size_t secured_ = 0;  ///< the number of pending entries up to `complete_position_`
  std::vector<Pending*> incomplete_;
  std::map<std::string, std::size_t> incomplete_buckets_;  ///< with the number of those entries
  std::deque<Step> steps_;                                 ///< unapplied
  std::size_t secured_steps_ = 0;
  std::uint64_t committed_ = 0;
  std::shared_ptr<void> replaced_bodies_;  ///< a pin, while an applied entry may lack its commit
  std::set<std::string> unconfirmed_;
  std::set<std::string> saved_unconfirmed_;  ///< in the catalog
  NamedBodies named_{parts_.catalog};

  EpochEnds received_;
  Position complete_position_;
  std::map<std::string, Position> ahead_;
  EpochEnds applied_;
  std::uint64_t last_sequence_ = 0;
  std::uint64_t applied_sequence_ = 0;
  format::Notes notes_;
  Growth growth_;
  std::optional<Error> apply_error_;
  ConditionVariable has_work_;
  ConditionVariable progress_;
};

/// Returns the last change of each row in the unapplied entries, as the catalog would keep it.
[[nodiscard]] std::map<RowId, format::Row> unapplied_rows(const Journal& journal);
/// Returns false only if no unapplied entry changes a row of `key`. Takes a bounded time.
[[nodiscard]] bool may_change(const Journal& journal, const std::string& key);

}  // namespace godwit::log
