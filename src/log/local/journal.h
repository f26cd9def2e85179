#pragma once

#include <deque>
#include <functional>
#include <map>

#include "log/local/opening.h"
#include "log/local/stager.h"
#include "log/recovery_point.h"

// The entries between a store's log and its catalog, whether the store is a primary or a target.
//
// An entry passes three marks:
//
//   received   The entry is in the log. Its bodies may still be on their way.
//   complete   The log says that the store has every body of the state after the entry. A body that
//              a later entry replaces may never arrive, so not every entry becomes complete.
//   applied    The entry is also committed, and the catalog shows it.
//
// No entry ever leaves the log. To undo entries, a store appends a *restoring* entry, which becomes
// complete and is applied only together with them.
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

  /// Returns the rows of the received state whose bodies the store awaits, in the log's order.
  [[nodiscard]] std::vector<format::Row> awaited_rows() const;
  /// Adds an awaited body, and drops any other. Call `advance` after some bodies.
  void add_body(StagedBody body);
  /// Lets the entries be applied without the body `id`, which is then missing. Call `advance` too.
  void excuse(const std::string& id);
  /// Makes the longest possible prefix complete. Takes time in proportion to the incomplete rows.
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
  /// Returns the last entry that is durably complete.
  [[nodiscard]] Position complete() const { return complete_position_; }
  [[nodiscard]] const EpochEnds& applied() const { return applied_; }
  [[nodiscard]] std::size_t unapplied() const { return pending_.size(); }
  /// Returns the last change of each row in the unapplied entries, as the catalog would keep it.
  [[nodiscard]] std::map<RowId, format::Row> unapplied_rows() const;
  /// Returns a body that the catalog does not know yet, or null.
  [[nodiscard]] const StagedBody* find_staged(const std::string& id) const;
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
  /// An unapplied entry, or a restoring entry with the entries before it.
  struct Pending {
    Place place;  ///< of the first piece
    std::vector<Committed> pieces = {};
    std::optional<Place> completed_in = {};  ///< the segment that declares it complete
    bool is_inherited =
        false;  ///< An earlier process may have staged its bodies under their names.

    [[nodiscard]] const format::Entry& last() const { return pieces.back().entry; }
  };

  /// A body that an unapplied entry names.
  struct Named {
    enum class State : std::uint8_t { awaited, staged, stored, excused };
    State state = State::awaited;
    std::optional<StagedBody> staged = {};
    std::uint64_t last_sequence = 0;  ///< of the last entry that names the body
  };
  using States = std::map<std::string, Named::State>;

  [[nodiscard]] Task<States> look_up(const Context& context,
                                     std::span<const format::Entry* const> entries);
  void name_bodies(const format::Entry& entry, const States& stored, Named::State otherwise);
  [[nodiscard]] BodyStatus status_of(const format::Row& row) const;
  [[nodiscard]] Result<void> add(Delivery delivery, const States& stored, Named::State otherwise);
  void enqueue(Place place, format::Entry entry);
  void keep(StagedBody body, const Place& segment);
  void on_run_progress();
  void notify();
  [[nodiscard]] std::size_t count_applicable() const;
  [[nodiscard]] Task<bool> may_revive(const Context& context, std::size_t count);
  [[nodiscard]] Task<void> apply(const Context& context, std::size_t count);
  void finish(const Committed& piece);

  const Parts parts_;
  std::function<void(const format::Entry&)> entry_observer_ = [](const format::Entry&) {};
  std::function<void()> observer_ = [] {};

  std::deque<Pending> pending_;
  std::size_t completed_ = 0;  ///< the number of pending entries up to the last complete one
  std::size_t secured_ = 0;    ///< the same, as far as that is durable
  std::uint64_t committed_ = 0;
  std::map<std::string, Named> named_;  ///< by ID

  EpochEnds received_;
  Position complete_position_;
  EpochEnds applied_;
  std::uint64_t last_sequence_ = 0;
  std::uint64_t applied_sequence_ = 0;
  format::Notes notes_;
  Growth growth_;
  std::optional<Error> apply_error_;
  ConditionVariable has_work_;
  ConditionVariable progress_;
};

}  // namespace godwit::log
