#include "model/log/jumps_model.h"

#include <algorithm>
#include <span>

#include "replica/decide/jump.h"

namespace godwit::log::model::jumps {
namespace {

using Id = std::uint8_t;    ///< of an entry; 0 is the root
using Time = std::uint8_t;  ///< of a write, which also identifies the write; 0 is none
constexpr std::uint8_t kMaxStores = 3;

/// The row or the tombstone of the only key.
struct Row {
  Time write = 0;
  Time time = 0;  ///< differs from `write` only in a mutant
  Id changed_by = 0;
};

/// The entries form a tree, because logs can diverge.
struct Entry {
  Id parent = 0;
  Id epoch = 0;  ///< the epoch's first entry
  std::uint8_t number = 1;
  std::uint8_t index = 0;
};

struct Store {
  Id end = 0;
  Row row = {1, 1, 0};
  std::uint8_t horizon_index = 0;
  Time horizon_time = 0;
  Set review = 0;
  Set aside = 0;
  Set handed_over = 0;  ///< the part of `aside` that the present primary has taken

  [[nodiscard]] Horizon horizon() const { return {horizon_index, horizon_time}; }
  [[nodiscard]] bool holds(Time write) const {
    return row.write == write || has(review | aside, write);
  }
};

struct State {
  std::array<Entry, 20> entries = {};
  Id last_id = 0;
  std::array<Store, kMaxStores> stores = {};
  std::uint8_t primary = 0;
  // The checker.
  Time last_write = 1;
  Set deletes = 0;
  Set holders = 0b111;  ///< the stores that have had the last write
  bool has_expired = false;
  bool is_jump_wrong = false;
  Budget left = {};

  [[nodiscard]] Time body_of(const Row& row) const {
    return has(deletes, row.write) ? Time{0} : row.write;
  }
};

using Successors = model::Successors<State>;

class Model {
 public:
  Model(std::uint8_t stores, Mutant mutant) : stores_(stores), mutant_(mutant) {}

  [[nodiscard]] Successors progress(const State& state) const {
    Successors next;
    for (std::uint8_t self = 0; self < stores_; ++self) {
      add_collection(state, self, next);
      add_handover(state, self, next);
      if (state.stores[self].end != state.stores[state.primary].end)
        next.emplace_back("a target jumps", jumped(state, self));
    }
    return next;
  }

  [[nodiscard]] Successors disturbances(const State& state) const {
    Successors next;
    for (const bool is_delete : {false, true}) {
      if (state.left.writes == 0) break;
      State& after = next.emplace_back(is_delete ? "a delete" : "a put", state).second;
      --after.left.writes;
      const Time write = ++after.last_write;
      if (is_delete) after.deletes |= only(write);
      after.stores[state.primary].row = {write, write, append(after)};
      after.holders = only(state.primary);
    }
    for (std::uint8_t self = 0; self < stores_; ++self) {
      if (state.left.epochs > 0 && self != state.primary) {
        State& after = next.emplace_back("another store begins an epoch", state).second;
        --after.left.epochs;
        after.primary = self;
        Entry& first = after.entries[append(after)];
        first.epoch = after.last_id;
        ++first.number;
        for (Store& store : after.stores) store.handed_over = 0;
      }
      if (state.left.expiries > 0 && has(state.deletes, state.stores[self].row.write)) {
        State& after = next.emplace_back("a tombstone expires", state).second;
        --after.left.expiries;
        after.has_expired = true;
        drop_tombstone(after, after.stores[self]);
      }
    }
    return next;
  }

  [[nodiscard]] const char* broken_rule(const State& state) const {
    if (state.is_jump_wrong) return "a jump does not yield the primary's row";
    for (std::uint8_t self = 0; self < stores_ && !has(state.deletes, state.last_write); ++self) {
      if (has(state.holders, self) && !state.stores[self].holds(state.last_write))
        return "a store drops the latest put";
    }
    const bool has_diverged = state.entries[state.last_id].epoch != 0;
    return !has_diverged && state.stores[0].review != 0 ? "a needless review item" : nullptr;
  }

  /// Returns true if the latest write has won.
  [[nodiscard]] static bool is_final(const State& state) {
    const Store& primary = state.stores[state.primary];
    const bool is_delete = has(state.deletes, state.last_write);
    if (state.body_of(primary.row) == (is_delete ? 0 : state.last_write)) return true;
    return state.has_expired && (is_delete || has(primary.review, state.last_write));
  }

 private:
  [[nodiscard]] bool is(Mutant mutant) const { return mutant_ == mutant; }

  /// Appends an entry at the primary.
  static Id append(State& state) {
    Id& end = state.stores[state.primary].end;
    Entry& entry = state.entries.at(++state.last_id) = state.entries[end];
    entry.parent = end;
    ++entry.index;
    return end = state.last_id;
  }

  [[nodiscard]] Position position_of(const State& state, Id id) const {
    const Entry& entry = state.entries[id];
    return {{entry.number, is(Mutant::identifies_epoch_by_number) ? 0U : entry.epoch}, entry.index};
  }

  [[nodiscard]] std::vector<Position> history_of(const State& state, Id end) const {
    std::vector<Position> history{position_of(state, end)};
    while (state.entries[end].epoch != 0) {
      end = state.entries[state.entries[end].epoch].parent;
      history.insert(history.begin(), position_of(state, end));
    }
    return history;
  }

  [[nodiscard]] State jumped(State state, std::uint8_t self) const {
    Store& target = state.stores[self];
    const Store& primary = state.stores[state.primary];
    const std::vector<Position> history = history_of(state, primary.end);
    const auto common = common_point(history_of(state, target.end), history);
    const auto has_changed = [&](const Row& row) {
      return row.write != 0 && state.entries[row.changed_by].index > common.value().index;
    };
    const bool compares_all =
        scope_of_jump(common, target.horizon(), primary.horizon()) == JumpScope::all_rows;
    if (compares_all || (has_changed(target.row) && !is(Mutant::omits_rows_of_target)) ||
        (has_changed(primary.row) && !is(Mutant::omits_rows_of_primary))) {
      const bool is_diverged = !contains(history, position_of(state, target.row.changed_by)) ||
                               is(Mutant::sets_common_writes_aside);
      if (target.row.write != 0 && is_diverged && !is(Mutant::sets_nothing_aside))
        target.aside |= only(target.row.write);
      target.row = primary.row;
    }
    if (!is(Mutant::forgets_horizon_of_primary)) {
      target.horizon_index = std::max(target.horizon_index, primary.horizon_index);
      target.horizon_time = std::max(target.horizon_time, primary.horizon_time);
    }
    const Set dropped = std::exchange(target.review, primary.review);
    target.aside = Set(target.aside | (dropped & ~primary.review));
    target.end = primary.end;
    state.is_jump_wrong = state.body_of(target.row) != state.body_of(primary.row);
    if (target.row.write == state.last_write) state.holders |= only(self);
    return state;
  }

  void add_handover(State state, std::uint8_t self, Successors& next) const {
    Store& store = state.stores[self];
    Store& primary = state.stores[state.primary];
    if (store.end != primary.end || store.aside == 0) return;
    if (store.handed_over != 0) {
      store.aside &= Set(~std::exchange(store.handed_over, 0));
      next.emplace_back("a store releases the writes that it has handed over", state);
      return;
    }
    const auto write = Time(std::countr_zero(store.aside));
    const bool is_delete = has(state.deletes, write);
    std::optional<Write> current;
    if (primary.row.write != 0) current = {primary.row.time, state.body_of(primary.row) == 0};
    Handover handover = handover_of({write, is_delete}, current, primary.horizon());
    if (is(Mutant::draft_replays_unconditionally)) handover = Handover::replay;
    if (is_delete && is(Mutant::replays_no_deletes)) handover = Handover::drop;
    if (handover == Handover::replay) {
      const Time time = is(Mutant::replay_gets_new_time) ? Time(state.last_write + 1) : write;
      primary.row = {write, time, append(state)};
    } else if (handover == Handover::review && !has(primary.review, write)) {
      primary.review |= only(write);
      append(state);
    }
    store.handed_over = only(write);
    if (is(Mutant::releases_before_own_log_has_handover))
      store.aside &= Set(~std::exchange(store.handed_over, 0));
    next.emplace_back("a set-aside write is handed over", state);
  }

  void drop_tombstone(const State& state, Store& store) const {
    const Row row = std::exchange(store.row, {});
    if (is(Mutant::draft_has_no_tombstones)) return;
    store.horizon_index = std::max(store.horizon_index, state.entries[row.changed_by].index);
    store.horizon_time = std::max(store.horizon_time, row.time);
  }

  void add_collection(State state, std::uint8_t self, Successors& next) const {
    Store& store = state.stores[self];
    const auto has_passed = [&](const Store& member) {
      return member.end == store.end && member.aside == 0;
    };
    const bool is_needed = !std::ranges::all_of(std::span(state.stores).first(stores_), has_passed);
    if (!has(state.deletes, store.row.write)) return;
    if (is_needed && !is(Mutant::draft_has_no_tombstones)) return;
    drop_tombstone(state, store);
    next.emplace_back("a tombstone is collected", state);
  }

  const std::uint8_t stores_;
  const Mutant mutant_;
};

}  // namespace

Exploration explore(Budget budget, Mutant mutant) {
  const Model model(budget.stores, mutant);
  return Search<State, Model>(model).run({.left = budget});
}

}  // namespace godwit::log::model::jumps
