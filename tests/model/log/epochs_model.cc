#include "model/log/epochs_model.h"

#include <algorithm>

namespace godwit::log::model::epochs {
namespace {

using Id = std::uint8_t;  ///< of an entry, and of the body that the entry writes; 0 is the root
/// The number of an epoch times 8, plus its ID. Candidates choose their numbers independently.
using Epoch = std::uint8_t;
constexpr Epoch kFirstEpoch = 8;
constexpr std::uint8_t kStores = 3;
constexpr std::uint8_t kBuckets = 2;  ///< each has one key
using PerBucket = std::array<Id, kBuckets>;

/// The entries form a tree, because logs can diverge.
struct Entry {
  Id parent = 0;
  PerBucket rows = {};  ///< the body of each bucket's key after this entry
};

/// The durable state of a store.
struct Store {
  Id received = 0;
  Id jumped_to = 0;      ///< the log has the entries from this one to `received`
  PerBucket floor = {};  ///< the entry at which each bucket stands until a later one is complete
  Set bodies = 1;
  Epoch promised = kFirstEpoch;  ///< the store refuses earlier epochs
};

/// The group's state at the coordinator.
struct Record {
  Epoch epoch = kFirstEpoch;
  std::uint8_t primary = 0;
  Set named = 0;
  bool operator==(const Record&) const = default;
};

enum class Role : std::uint8_t { following, asking, closing, recording, leading };

struct Process {
  Role role = Role::following;
  Epoch epoch = 0;
  Record read = {};  ///< the state that an election will replace
  Id tail = 0;
  Id commit = 0;
  Set required = 0;
};

struct State {
  std::array<Entry, 8> entries = {};
  Id last_id = 0;
  std::array<Store, kStores> stores = {};
  std::array<Process, kStores> processes = {};
  Record record = {};
  Store snapshot = {};       ///< of store 0
  PerBucket committed = {};  ///< the last write of each bucket that a client may have seen
  bool has_forked = false;
  Budget left = {};

  [[nodiscard]] bool descends(Id entry, Id ancestor) const {
    while (entry > ancestor) entry = entries[entry].parent;
    return entry == ancestor;
  }
  [[nodiscard]] Id add(Entry entry) {
    entries.at(++last_id) = entry;
    return last_id;
  }
  /// Returns the last entry up to `end` at which `store` has the body of `bucket`.
  [[nodiscard]] Id complete(const Store& store, std::uint8_t bucket, Id end) const {
    for (Id at = end; descends(at, store.jumped_to); at = entries[at].parent) {
      if (has(store.bodies, entries[at].rows[bucket])) return at;
    }
    return store.floor[bucket];
  }
  /// Returns true if `store` would take over with the writes `rows`, or with later ones.
  [[nodiscard]] bool holds(const Store& store, const PerBucket& rows) const {
    for (std::uint8_t bucket = 0; bucket < kBuckets; ++bucket) {
      const Id body = entries[complete(store, bucket, store.received)].rows[bucket];
      if (!descends(body, rows[bucket])) return false;
    }
    return true;
  }
};

using Successors = model::Successors<State>;

class Model {
 public:
  explicit Model(Mutant mutant) : mutant_(mutant) {}

  [[nodiscard]] static Successors progress(const State& /*state*/) { return {}; }
  [[nodiscard]] static bool is_final(const State& /*state*/) { return true; }

  [[nodiscard]] Successors disturbances(const State& state) const {
    Successors next;
    for (std::uint8_t self = 0; self < kStores; ++self) {
      add_election(state, self, next);
      if (state.processes[self].role == Role::leading) add_leading(state, self, next);
      for (std::uint8_t other = 0; other < kStores; ++other) {
        if (other == self) continue;
        add_following(state, self, other, next);
        if (state.processes[self].role == Role::leading) add_exchange(state, self, other, next);
      }
    }
    if (state.left.restores > 0 && state.record.primary == 0 && state.record.named != 0) {
      next.emplace_back("a snapshot is taken", state).second.snapshot = state.stores[0];
      State& after = next.emplace_back("the primary's machine is restored", state).second;
      after.stores[0] = std::exchange(after.snapshot, {});
      after.processes[0] = {};
      if (!is(Mutant::draft_trusts_restored_promise)) after.stores[0].promised = state.record.epoch;
      --after.left.restores;
    }
    return next;
  }

  [[nodiscard]] static const char* broken_rule(const State& state) {
    if (state.has_forked) return "a commit or an epoch omits an earlier commit";
    for (std::uint8_t each = 0; each < kStores; ++each) {
      const Store& store = state.stores[each];
      if (has(state.record.named, each) && !state.holds(store, state.committed))
        return "a named target lacks a commit";
      const Process& process = state.processes[each];
      const auto is_held = [&store](Id body) { return has(store.bodies, body); };
      if (process.role == Role::leading &&
          !std::ranges::all_of(state.entries[process.commit].rows, is_held))
        return "a primary lacks a body";
    }
    return nullptr;
  }

 private:
  [[nodiscard]] bool is(Mutant mutant) const { return mutant_ == mutant; }

  static void commit(State& state, std::uint8_t self, Id entry) {
    state.processes[self].commit = entry;
    for (std::uint8_t bucket = 0; bucket < kBuckets; ++bucket) {
      const Id body = state.entries[entry].rows[bucket];
      state.has_forked |= !state.descends(body, std::exchange(state.committed[bucket], body));
    }
  }

  /// Returns true if `target` acknowledges `entry` and its bodies to the process `self`.
  [[nodiscard]] bool acknowledges(const State& state, std::uint8_t target, std::uint8_t self,
                                  Id entry) const {
    Store store = state.stores[target];
    if (store.promised > state.processes[self].epoch && !is(Mutant::acknowledges_after_promise))
      return false;
    if (is(Mutant::commits_without_bodies)) store.bodies = Set(~0U);
    const auto is_held = [&store](Id body) { return has(store.bodies, body); };
    return state.descends(store.received, entry) && state.descends(entry, store.jumped_to) &&
           std::ranges::all_of(state.entries[entry].rows, is_held);
  }

  /// Returns true if `store` ends where the epoch of `first` begins, and has that entry's bodies.
  [[nodiscard]] static bool has_same_state(const State& state, const Store& store, Id first) {
    const Entry& entry = state.entries[first];
    for (std::uint8_t bucket = 0; bucket < kBuckets; ++bucket) {
      const Id at = state.complete(store, bucket, store.received);
      if (state.entries[at].rows[bucket] != entry.rows[bucket]) return false;
    }
    return store.received == entry.parent || store.received == first;
  }

  void add_leading(const State& state, std::uint8_t self, Successors& next) const {
    const Process& process = state.processes[self];
    for (std::uint8_t bucket = 0; bucket < kBuckets && state.left.writes > 0; ++bucket) {
      State& after = next.emplace_back("a client writes", state).second;
      --after.left.writes;
      const Id id = after.add({process.tail, state.entries[process.tail].rows});
      after.entries[id].rows[bucket] = after.processes[self].tail = id;
      after.stores[self].bodies |= only(id);
      if (state.last_id == 0) break;  // the buckets are symmetric
    }
    if (state.stores[self].received != process.tail)
      next.emplace_back("the primary appends", state).second.stores[self].received = process.tail;
    const Id end =
        is(Mutant::commits_without_own_append) ? process.tail : state.stores[self].received;
    for (Id entry = end; entry > process.commit; entry = state.entries[entry].parent) {
      bool is_held = true;
      for (std::uint8_t target = 0; target < kStores; ++target)
        is_held &= !has(process.required, target) || acknowledges(state, target, self, entry);
      if (is_held)
        return commit(next.emplace_back("the primary commits", state).second, self, entry);
    }
  }

  void add_exchange(State state, std::uint8_t self, std::uint8_t target, Successors& next) const {
    Process& process = state.processes[self];
    if (state.record.epoch != process.epoch) return;
    const bool is_required = has(process.required, target);
    const bool is_named = has(state.record.named, target);
    if (!is_named && (is_required || is(Mutant::names_before_requiring)) &&
        (acknowledges(state, target, self, process.commit) || is(Mutant::names_before_caught_up)))
      next.emplace_back("a target is named", state).second.record.named |= only(target);
    if (state.left.exchanges == 0) return;
    --state.left.exchanges;
    process.required ^= only(target);
    if (!is(Mutant::commits_before_drop_is_recorded)) state.record.named &= Set(~only(target));
    next.emplace_back(is_required ? "a target is dropped" : "a target is required", state);
  }

  void add_following(State state, std::uint8_t self, std::uint8_t source, Successors& next) const {
    const Process& leader = state.processes[source];
    Store& store = state.stores[self];
    if (leader.role < (is(Mutant::follows_unrecorded_epoch) ? Role::recording : Role::leading))
      return;
    // A body belongs to no epoch, so a copy can finish at any time.
    for (Id at = store.received; at != 0; at = state.entries[at].parent) {
      if (!has(store.bodies, at) && has(state.stores[source].bodies, at))
        next.emplace_back("a body arrives", state).second.stores[self].bodies |= only(at);
    }
    if (leader.epoch < store.promised || store.received == leader.tail) return;
    state.processes[self] = {};
    store.promised = leader.epoch;
    if (state.descends(leader.tail, store.received)) {
      Id entry = leader.tail;
      while (state.entries[entry].parent != store.received) entry = state.entries[entry].parent;
      store.received = entry;
      next.emplace_back("an entry arrives", state);
      return;
    }
    // Until the bodies of the jump have arrived, each bucket keeps its recovery point.
    for (std::uint8_t bucket = 0; bucket < kBuckets; ++bucket)
      store.floor[bucket] = state.complete(store, bucket, store.received);
    store.received = store.jumped_to = leader.tail;
    next.emplace_back("a diverged store jumps", state);
  }

  void add_election(const State& state, std::uint8_t self, Successors& next) const {
    const Process& process = state.processes[self];
    const bool is_starter = state.record.primary == self;
    if (state.left.elections > 0 &&
        (is_starter || has(state.record.named, self) || is(Mutant::promotes_unnamed_target))) {
      State& after =
          next.emplace_back(is_starter ? "the primary restarts" : "a target takes over", state)
              .second;
      --after.left.elections;
      const int number = std::max(state.record.epoch, state.stores[self].promised) / 8 + 1;
      const int id = is(Mutant::draft_promises_only_a_number) ? 0 : self * 2 + after.left.elections;
      const Epoch epoch = after.stores[self].promised = Epoch(number * 8 + id);
      const bool asks = is_starter && state.record.named != 0 && !is(Mutant::starts_without_asking);
      after.processes[self] = {asks ? Role::asking : Role::closing, epoch, state.record};
    }
    for (std::uint8_t target = 0; target < kStores && process.role == Role::asking; ++target) {
      if (has(process.read.named, target)) add_question(state, self, target, next);
    }
    if (process.role == Role::closing) {
      State& after = next.emplace_back("the first entry is appended", state).second;
      Store& store = after.stores[self];
      Entry first{store.received};
      for (std::uint8_t bucket = 0; bucket < kBuckets; ++bucket) {
        const bool takes_all = is(Mutant::applies_entries_without_bodies);
        const Id at = takes_all ? store.received : state.complete(store, bucket, store.received);
        first.rows[bucket] = state.entries[at].rows[bucket];
      }
      store.received = after.processes[self].tail = after.add(first);
      after.processes[self].role = Role::recording;
    }
    if (process.role == Role::recording) add_recording(state, self, next);
  }

  void add_recording(const State& state, std::uint8_t self, Successors& next) const {
    const Process& process = state.processes[self];
    Set named = is(Mutant::keeps_named_targets) ? Set(state.record.named & ~only(self)) : Set{0};
    for (std::uint8_t target = 0; target < kStores; ++target) {
      const Store& store = state.stores[target];
      if (target == self || !has_same_state(state, store, process.tail)) continue;
      if (store.promised == process.epoch || is(Mutant::draft_names_target_without_promise)) {
        named |= only(target);
      } else if (store.promised < process.epoch) {
        State& after = next.emplace_back("a target refuses earlier epochs", state).second;
        after.stores[target].promised = process.epoch;
        after.processes[target] = {};
      }
    }
    if (state.record != process.read && !is(Mutant::swaps_without_comparing)) return;
    State& after = next.emplace_back("the epoch is recorded", state).second;
    after.record = {process.epoch, self, named};
    after.processes[self] = {Role::leading, process.epoch, {}, process.tail, 0, named};
    commit(after, self, process.tail);
  }

  /// Lets a starting primary, whose machine may have been restored, catch up with a named target.
  void add_question(State state, std::uint8_t self, std::uint8_t target, Successors& next) const {
    Store& own = state.stores[self];
    Store& theirs = state.stores[target];
    if (theirs.promised > state.processes[self].epoch) return;
    theirs.promised = state.processes[self].epoch;
    state.processes[target] = {};
    const bool lacks_entries = !state.descends(own.received, theirs.received);
    const bool lacks_bodies = (theirs.bodies & ~own.bodies) != 0;
    if (lacks_entries && lacks_bodies && !is(Mutant::draft_starter_follows_entries_first)) {
      own.bodies |= theirs.bodies;
      next.emplace_back("the starter copies the target's bodies", state);
    } else if (lacks_entries) {
      own = {theirs.received, theirs.jumped_to, theirs.floor, own.bodies, own.promised};
      next.emplace_back("the starter copies the target's entries", state);
      state.stores[self].bodies |= theirs.bodies;
      next.emplace_back("the starter copies the target's entries and bodies", state);
    } else {
      state.processes[self].role = Role::closing;
      next.emplace_back("the target has no entry that the starter lacks", state);
    }
  }

  const Mutant mutant_;
};

}  // namespace

Exploration explore(Budget budget, Mutant mutant) {
  const Model model(mutant);
  State first{.record = {.named = budget.named}, .left = budget};
  first.processes[0] = {.role = Role::leading, .epoch = kFirstEpoch, .required = budget.named};
  return Search<State, Model>(model).run(first);
}

}  // namespace godwit::log::model::epochs
