#include "model/log/checkpoints_model.h"

#include <algorithm>
#include <span>

#include "replica/log/open_step.h"

namespace godwit::log::model::checkpoints {
namespace {

using Number = std::uint8_t;  ///< of a segment, which has one entry with an inline body
constexpr Number kMaxSegments = 4;

enum class Health : std::uint8_t { absent, intact, damaged };

struct Checkpoint {
  Health health = Health::absent;
  Number received = 0;
  Number applied = 0;  ///< The checkpoint has the rows up to this entry.
  bool is_old = false;
};

struct Store {
  bool has_marker = true;
  std::array<Checkpoint, 3> checkpoints = {
      {{}, {Health::intact}, {Health::intact}}};  ///< newest first
  Set segments = 0;
  Set old_segments = 0;
  std::array<Number, kMaxSegments + 1> last_durable = {};
};

/// The checkpoint that is being written has the first slot.
constexpr std::size_t kNew = 0;
constexpr std::size_t kNewer = 1;
constexpr std::size_t kOlder = 2;

enum class Space : std::uint8_t { free, reserve_only, none };

struct State {
  Store store = {};
  Store snapshot = {};
  Space space = Space::free;
  Set objects = 0;  ///< the bodies that have an object of their own
  // The process.
  Number sent = 0;
  Set in_flight = 0;
  Number acknowledged = 0;
  Number applied = 0;  ///< the position of the catalog
  bool is_unlinked = false;
  // The checker.
  Number forfeited = 0;  ///< a wipe or a restore has taken the entries up to this one
  bool may_refuse = false;
  bool is_continued = false;  ///< by another process, after a restore
  Budget left = {};
};

using Successors = model::Successors<State>;

constexpr Set up_to(Number last) { return Set((2U << last) - 2); }

class Model {
 public:
  explicit Model(Mutant mutant) : mutant_(mutant) {}

  [[nodiscard]] Successors progress(const State& state) const {
    Successors next;
    add_checkpoints(state, next);
    add_appends(state, next);
    if (state.applied < state.acknowledged)
      ++next.emplace_back("an entry is applied", state).second.applied;
    if (!includes(state.objects, up_to(state.applied)))
      next.emplace_back("bodies are installed", state).second.objects = up_to(state.applied);
    if (state.space == Space::reserve_only)
      next.emplace_back("a delete is appended, and frees space", state).second.space = Space::free;
    return next;
  }

  [[nodiscard]] static bool is_final(const State& state) { return state.space == Space::free; }

  [[nodiscard]] Successors disturbances(const State& state) const {
    Successors next;
    const bool has_space = state.space == Space::free ||
                           (state.space == Space::reserve_only && is(Mutant::puts_use_the_reserve));
    if (state.left.writes > 0 && has_space && state.sent < state.acknowledged + 2) {
      State& after = spend(state, "a segment is sent", &Budget::writes, next);
      after.in_flight |= only(++after.sent);
      after.store.last_durable.at(after.sent) = state.acknowledged;
      if (state.space != Space::free) after.space = Space::none;
    }
    if (state.left.fillings > 0) {
      spend(state, "the store fills up", &Budget::fillings, next).space =
          is(Mutant::keeps_no_reserve) ? Space::none : Space::reserve_only;
    }
    add_damage(state, next);
    add_other_programs(state, next);
    return next;
  }

  [[nodiscard]] const char* broken_rule(const State& state) const {
    const Set with_body = state.objects | state.store.segments;
    if (!state.may_refuse &&
        !includes(with_body | up_to(state.forfeited), up_to(state.acknowledged)))
      return "an inline body is lost";
    const auto [log, end] = read_log(state.store);
    if (state.is_continued) {
      const bool is_rewritten = is(Mutant::draft_rewrites_log_from_diverged_catalog);
      const OpenStep step =
          open_step({log, is_rewritten ? CatalogState::ahead : CatalogState::diverged});
      return step == OpenStep::rewrite ? "another process's entries are erased" : nullptr;
    }
    const bool is_ahead = state.applied > end && !is(Mutant::trusts_log_behind_catalog);
    for (const CatalogState catalog :
         {is_ahead ? CatalogState::ahead : CatalogState::contained, CatalogState::absent}) {
      const Number known = catalog == CatalogState::absent ? Number{0} : state.applied;
      Number rows = 0;
      switch (open_step({.log = log, .catalog = catalog})) {
        case OpenStep::replay: rows = end; break;
        case OpenStep::rewrite: rows = known; break;
        case OpenStep::refill:
        case OpenStep::adopt:
          if (state.store.has_marker) return "a store with a history is adopted";
          break;
        case OpenStep::refuse:
          if (!state.may_refuse) return "a sound store is refused";
          continue;
      }
      if (rows < known) return "the catalog's rows are discarded";
      // With the catalog, only the entries that it lacks may have been in a damaged segment.
      const bool is_excused =
          state.acknowledged <= state.forfeited || (state.may_refuse && known != 0);
      if (rows < state.acknowledged && !is_excused) return "an acknowledged entry is lost silently";
    }
    return nullptr;
  }

 private:
  [[nodiscard]] bool is(Mutant mutant) const { return mutant_ == mutant; }

  static State& spend(const State& state, const char* event, std::uint8_t Budget::* kind,
                      Successors& next) {
    State& after = next.emplace_back(event, state).second;
    --(after.left.*kind);
    return after;
  }

  /// Returns the state of the log, and its last entry.
  [[nodiscard]] std::pair<LogState, Number> read_log(const Store& store) const {
    const auto checkpoint =
        std::ranges::find(store.checkpoints, Health::intact, &Checkpoint::health);
    if (checkpoint == store.checkpoints.end()) {
      const bool has_marker = store.has_marker && !is(Mutant::adopts_store_with_marker);
      return {has_marker || store.segments != 0 ? LogState::damaged : LogState::absent, 0};
    }
    std::vector<SegmentSummary> segments;
    for (Number number = checkpoint->applied + 1; number <= kMaxSegments; ++number) {
      if (has(store.segments, number))
        segments.push_back({.number = number, .last_durable = store.last_durable[number]});
    }
    RunEnd end = find_end(checkpoint->applied, segments);
    end.is_damaged |= end.last < checkpoint->received;
    if (is(Mutant::takes_gap_for_end)) end.is_damaged = false;
    if (is(Mutant::takes_every_gap_for_damage))
      end.is_damaged = !segments.empty() && segments.back().number > end.last;
    return {end.is_damaged ? LogState::damaged : LogState::intact, Number(end.last)};
  }

  void add_appends(const State& state, Successors& next) const {
    for (Number number = 1; number <= state.sent; ++number) {
      if (!has(state.in_flight, number)) continue;
      State& after = next.emplace_back("a segment is written", state).second;
      after.in_flight ^= only(number);
      if (!state.is_unlinked) after.store.segments |= only(number);
    }
    // The process finds an unlinked file before it acknowledges, and then opens the store again.
    if (state.is_unlinked && !is(Mutant::appends_to_unlinked_file)) return;
    for (Number number = state.acknowledged + 1; number <= state.sent; ++number) {
      if (!has(state.in_flight, number))
        next.emplace_back("an entry is acknowledged", state).second.acknowledged = number;
      if (!is(Mutant::acknowledges_out_of_order)) break;
    }
  }

  void add_checkpoints(const State& state, Successors& next) const {
    if (state.is_unlinked) return;
    const auto& checkpoints = state.store.checkpoints;
    if (checkpoints[kNew].health == Health::absent) {
      const Checkpoint& oldest = checkpoints[is(Mutant::keeps_one_checkpoint) ? kNewer : kOlder];
      if (oldest.applied < state.applied ||
          (oldest.is_old && !is(Mutant::never_renews_checkpoints))) {
        next.emplace_back("a checkpoint is written", state).second.store.checkpoints[kNew] = {
            Health::intact, state.acknowledged, state.applied};
      }
    } else {
      auto& after = next.emplace_back("a checkpoint is read back", state).second.store.checkpoints;
      const Checkpoint written = std::exchange(after[kNew], {});
      if (written.health == Health::intact || is(Mutant::trusts_checkpoint_without_reading)) {
        after[kOlder] = is(Mutant::keeps_one_checkpoint) ? Checkpoint{} : after[kNewer];
        after[kNewer] = written;
      }
    }
    const bool by_newest =
        is(Mutant::collects_up_to_newest_checkpoint) || is(Mutant::keeps_one_checkpoint);
    const Checkpoint& basis = checkpoints[by_newest ? kNewer : kOlder];
    const bool by_received = is(Mutant::draft_collects_unapplied_entries);
    Set garbage = state.store.segments & up_to(by_received ? basis.received : basis.applied);
    if (!is(Mutant::collects_segment_with_inline_body)) garbage &= state.objects;
    if (garbage != 0)
      next.emplace_back("segments are collected", state).second.store.segments ^= garbage;
  }

  static void add_damage(const State& state, Successors& next) {
    for (const std::size_t slot : {kNew, kNewer, kOlder}) {
      const auto kind = slot == kNew ? &Budget::bad_writes : &Budget::damaged_checkpoints;
      if (state.left.*kind > 0 && state.store.checkpoints[slot].health == Health::intact)
        spend(state, "a checkpoint is damaged", kind, next).store.checkpoints[slot].health =
            Health::damaged;
    }
    Number named = 0;
    for (Number number = 1; number <= state.sent; ++number) {
      if (has(state.store.segments, number)) named = state.store.last_durable[number];
    }
    for (Number number = 1; number <= named && state.left.damaged_segments > 0; ++number) {
      State& after = spend(state, "a segment is damaged", &Budget::damaged_segments, next);
      after.store.segments &= Set(~only(number));
      after.may_refuse = true;
    }
  }

  void add_other_programs(const State& state, Successors& next) const {
    // A period is long enough for the process to finish its work.
    if (state.left.periods > 0 && progress(state).empty()) {
      Store& store = spend(state, "a period passes", &Budget::periods, next).store;
      store.segments &= Set(~store.old_segments);
      store.old_segments = store.segments;
      for (Checkpoint& checkpoint : std::span(store.checkpoints).subspan(kNewer)) {
        if (std::exchange(checkpoint.is_old, true)) checkpoint.health = Health::absent;
      }
    }
    for (const bool keeps_marker : {false, true}) {
      if (state.left.wipes == 0) break;
      State& after = spend(state, "the log is deleted", &Budget::wipes, next);
      after.store = {.has_marker = keeps_marker, .checkpoints = {}};
      after.is_unlinked = true;
      after.may_refuse = keeps_marker;
      after.forfeited = state.acknowledged;
    }
    if (state.is_unlinked && read_log(state.store).second < state.applied &&
        read_log(state.store).first == LogState::intact)
      next.emplace_back("another process continues the log", state).second.is_continued = true;
    if (state.left.restores == 0) return;
    next.emplace_back("a snapshot is taken", state).second.snapshot = state.store;
    State& after = spend(state, "the store is restored", &Budget::restores, next);
    after.store = std::exchange(after.snapshot, {});
    after.is_unlinked = true;
    after.forfeited = state.acknowledged;
  }

  const Mutant mutant_;
};

}  // namespace

Exploration explore(Budget budget, Mutant mutant) {
  const Model model(mutant);
  return Search<State, Model>(model).run({.left = budget});
}

}  // namespace godwit::log::model::checkpoints
