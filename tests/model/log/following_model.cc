#include "model/log/following_model.h"

#include <algorithm>

#include "replica/decide/recovery_point.h"

namespace godwit::log::model::following {
namespace {

using Index = std::uint8_t;  ///< of an entry, and of the body that the entry writes
constexpr std::uint8_t kKeys = 3;
constexpr std::uint8_t kBuckets = 2;
constexpr Index kFirstState = kKeys - 1;  ///< The entries up to this one write each key once.
constexpr Index kNoGoal = 0;
using PerBucket = std::array<Index, kBuckets>;

constexpr std::uint8_t bucket_of(std::uint8_t key) { return key / 2; }

enum class Kind : std::uint8_t { put, erase, weak_put, inferred_put, given_up };

struct Entry {
  std::uint8_t key = 0;
  Kind kind = Kind::put;
  [[nodiscard]] bool has_body() const { return kind != Kind::erase && kind != Kind::given_up; }
  [[nodiscard]] bool is_inferred() const { return kind >= Kind::inferred_put; }
};

/// The target's own records. The next segment makes these notes durable.
struct Notes {
  PerBucket applied = {kFirstState, kFirstState};
  Set holes = 0;
  bool is_incomplete = false;
  bool operator==(const Notes&) const = default;
};

struct State {
  // The primary.
  std::array<Entry, 8> log = {{{0}, {1}, {2}}};
  Index end = kFirstState;
  Index commit = kFirstState;
  Set source = 0b111;  ///< the bodies in the primary's store
  PerBucket goals = {};
  Set reviewed = 0;
  // The target.
  Index received = kFirstState;
  Set bodies = 0b111;
  Notes notes = {};
  Notes durable = {};
  // The faults and the checker.
  Set refused = 0;
  Set endless = 0;
  Set destroyed = 0;  ///< at the primary, by damage or by another program
  Set given_up = 0;
  bool has_ignored_copy = false;
  Set ever_held = 0b111;
  Budget left = {};

  /// Returns the bodies of `key` up to the entry `last`, since the key's last delete.
  [[nodiscard]] Set lineage(std::uint8_t key, Index last) const {
    Set found = 0;
    for (Index at = 0; at <= last; ++at) {
      if (log[at].key == key) found = log[at].has_body() ? found | only(at) : 0;
    }
    return found;
  }
  /// Returns the current bodies of `bucket` after the entry `last`.
  [[nodiscard]] Set current(std::uint8_t bucket, Index last) const {
    Set found = 0;
    for (std::uint8_t key = 0; key < kKeys; ++key) {
      if (bucket_of(key) == bucket) found |= std::bit_floor(lineage(key, last));
    }
    return found;
  }
  [[nodiscard]] Set current(PerBucket last) const {
    return current(0, last[0]) | current(1, last[1]);
  }
  [[nodiscard]] Set committed() const { return current({commit, commit}); }
};

using Successors = model::Successors<State>;

class Model {
 public:
  explicit Model(Mutant mutant) : mutant_(mutant) {}

  [[nodiscard]] Successors progress(const State& state) const {
    Successors next;
    add_primary(state, next);
    add_target(state, next);
    add_copies(state, next);
    return next;
  }

  [[nodiscard]] static Successors disturbances(const State& state) {
    Successors next;
    add_writes(state, next);
    const auto fault = [&](const char* event, std::uint8_t Budget::* kind) -> State& {
      State& after = next.emplace_back(event, state).second;
      --(after.left.*kind);
      return after;
    };
    if (state.left.crashes > 0) {
      State& after = fault("the target crashes", &Budget::crashes);
      after.notes = state.durable;
      after.goals = {};
      fault("the primary forgets its pins", &Budget::crashes).goals = {};
    }
    for (Index body = 0; body <= state.end; ++body) {
      if (state.left.damages > 0 && has(state.committed() & state.source, body)) {
        State& after = fault("a body is damaged at the primary", &Budget::damages);
        destroy(after, only(body));
      }
      if (!state.log[body].has_body() || has(state.ever_held, body)) continue;
      if (state.left.refusals > 0)
        fault("the target's store refuses a body", &Budget::refusals).refused |= only(body);
      if (state.left.endless_copies > 0)
        fault("a copy takes forever", &Budget::endless_copies).endless |= only(body);
    }
    if (state.refused != 0) next.emplace_back("the store is repaired", state).second.refused = 0;
    if (state.left.emptyings > 0) {
      State& after = fault("the target is emptied, and takes all rows", &Budget::emptyings);
      after.bodies = after.ever_held = 0;
      after.received = state.commit;
      after.notes = after.durable = {{state.commit, state.commit}, 0, true};
    }
    return next;
  }

  [[nodiscard]] const char* broken_rule(const State& state) const {
    const bool vouches = !state.durable.is_incomplete || is(Mutant::incomplete_store_vouches);
    for (std::uint8_t bucket = 0; bucket < kBuckets; ++bucket) {
      const Index applied = state.notes.applied[bucket];
      if (applied > state.commit) return "a plain object shows an uncommitted write";
      const Index point = complete_end(state, state.durable, bucket, state.received);
      const Set permitted = state.bodies | state.durable.holes | external(state);
      if (vouches && !includes(permitted, state.current(bucket, point)))
        return "the target's store alone lacks a body of its recovery point";
      const Index goal = state.goals[bucket];
      const Set reachable = state.source | state.bodies | state.destroyed;
      if (goal > applied && !includes(reachable, state.current(bucket, goal)))
        return "a goal needs a body that is gone";
    }
    if (reports_nothing_at_risk(state) && !includes(state.bodies, state.committed()))
      return "status overstates";
    if (!includes(state.reviewed, state.given_up)) return "a write is given up silently";
    if (state.has_ignored_copy) return "a write is given up although a store has it";
    return lost_fallback(state);
  }

  /// Returns true if each bucket without an endless copy has converged, with no needless body.
  [[nodiscard]] static bool is_final(const State& state) {
    if (!includes(state.source, state.committed())) return false;
    for (std::uint8_t key = 0; key < kKeys; ++key) {
      const Set wanted = state.current(bucket_of(key), state.end);
      if ((wanted & state.endless & ~external(state)) != 0) continue;
      if (state.notes.applied[bucket_of(key)] != state.end) return false;
      if (!includes(state.bodies | state.refused | state.endless, wanted)) return false;
      const Set held = state.bodies & state.lineage(key, state.end) & Set(~kept_versions(state));
      if (std::popcount(held) > 1) return false;
    }
    return true;
  }

 private:
  [[nodiscard]] bool is(Mutant mutant) const { return mutant_ == mutant; }

  /// Returns the bodies whose entries may be applied without them.
  [[nodiscard]] static Set external(const State& state) {
    Set found = 0;
    for (Index at = 0; at <= state.end; ++at) {
      if (state.log[at].kind >= Kind::weak_put) found |= only(at);
    }
    return found;
  }

  /// Returns the target's last body before each inferred change.
  [[nodiscard]] static Set kept_versions(const State& state) {
    Set found = 0;
    for (Index at = 1; at <= state.end; ++at) {
      if (state.log[at].is_inferred())
        found |= std::bit_floor(Set(state.lineage(state.log[at].key, at - 1) & state.bodies));
    }
    return found;
  }

  /// Checks that no key, and no version before an inferred change, has lost all its bodies.
  [[nodiscard]] static const char* lost_fallback(const State& state) {
    const auto is_lost = [&state](std::uint8_t key, Index last) {
      const Set lineage = state.lineage(key, last);
      return (lineage & state.ever_held) != 0 && (lineage & state.bodies) == 0;
    };
    for (std::uint8_t key = 0; key < kKeys; ++key) {
      if (is_lost(key, state.end)) return "a key has neither its new body nor an old one";
    }
    for (Index at = 1; at <= state.end; ++at) {
      if (state.log[at].is_inferred() && is_lost(state.log[at].key, at - 1))
        return "an inferred change destroys the last good copy";
    }
    return nullptr;
  }

  [[nodiscard]] bool reports_nothing_at_risk(const State& state) const {
    Set missing = state.current(state.notes.applied) & Set(~state.bodies);
    if (is(Mutant::hole_counts_as_copied)) missing &= Set(~state.notes.holes);
    return missing == 0 && std::ranges::min(state.notes.applied) == state.commit;
  }

  // The target.

  [[nodiscard]] Index complete_end(const State& state, const Notes& notes, std::uint8_t bucket,
                                   Index limit) const {
    Set excused = notes.is_incomplete ? Set(~0U) : notes.holes;
    if (!is(Mutant::waits_for_external_change)) excused |= external(state);
    if (is(Mutant::applies_entries_without_bodies)) excused = Set(~0U);
    std::vector<RowChange> changes;
    for (Index at = notes.applied[bucket] + 1; at <= limit; ++at) {
      const Entry& entry = state.log[at];
      const bool counts =
          bucket_of(entry.key) == bucket || is(Mutant::advances_all_buckets_together);
      BodyStatus body = has(excused, at) ? BodyStatus::excused : BodyStatus::awaited;
      if (!counts || !entry.has_body() || has(state.bodies, at)) body = BodyStatus::held;
      changes.push_back({at, entry.key, body});
    }
    return Index(recovery_point(notes.applied[bucket], changes));
  }

  /// Returns the bodies that the target keeps.
  [[nodiscard]] Set references(const State& state) const {
    Set found = is(Mutant::inferred_change_keeps_nothing) ? Set{0} : kept_versions(state);
    for (std::uint8_t key = 0; key < kKeys; ++key) {
      const Index applied = state.notes.applied[bucket_of(key)];
      const Set lineage = state.lineage(key, applied);
      const Set current = std::bit_floor(lineage);
      Set fallback = std::bit_floor(Set(lineage & state.bodies));
      if (is(Mutant::drops_body_before_its_successor_arrives)) fallback = 0;
      if (is(Mutant::draft_keeps_only_the_replaced_body))
        fallback &= std::bit_floor(Set(lineage ^ current));
      if (is(Mutant::hole_keeps_every_replaced_body) && state.notes.holes != 0) fallback = lineage;
      found |= current | fallback;
      for (Index at = applied + 1; at <= state.received; ++at) {
        if (state.log[at].key == key && !is(Mutant::collects_bodies_of_unapplied_entries))
          found |= only(at);
      }
    }
    return found;
  }

  void add_target(const State& state, Successors& next) const {
    if (state.received < state.end) ++next.emplace_back("an entry arrives", state).second.received;
    if (state.durable != state.notes)
      next.emplace_back("the notes are appended", state).second.durable = state.notes;
    // Bodies and entries are durable, so only a missing body has to be noted before it is applied.
    Notes basis = state.notes;
    basis.is_incomplete &= state.durable.is_incomplete;
    if (!is(Mutant::applies_hole_before_noting_it)) basis.holes = state.durable.holes;
    const Index limit = is(Mutant::applies_uncommitted_entries)
                            ? state.received
                            : std::min(state.received, state.commit);
    for (std::uint8_t bucket = 0; bucket < kBuckets; ++bucket) {
      const Index point = complete_end(state, basis, bucket, limit);
      if (point > state.notes.applied[bucket])
        next.emplace_back("a bucket advances", state).second.notes.applied[bucket] = point;
    }
    if (const Set kept = state.bodies & references(state); kept != state.bodies)
      next.emplace_back("the target destroys replaced bodies", state).second.bodies = kept;
    Set needed = state.current(state.notes.applied) & Set(~(state.notes.holes | external(state)));
    if (is(Mutant::completes_with_missing_bodies)) needed &= 0b111;
    if (state.notes.is_incomplete && includes(state.bodies, needed))
      next.emplace_back("the target is complete", state).second.notes.is_incomplete = false;
  }

  void add_copies(const State& state, Successors& next) const {
    Set wanted = state.current(state.notes.applied);
    for (Index at = 0; at <= state.received; ++at) {
      if (at > state.notes.applied[bucket_of(state.log[at].key)]) wanted |= only(at);
    }
    for (Index body = 0; body <= state.received; ++body) {
      if (!has(wanted & state.source, body) || has(state.bodies | state.endless, body)) continue;
      if (!has(state.refused, body)) {
        State& after = next.emplace_back("a body arrives", state).second;
        after.bodies |= only(body);
        after.ever_held |= only(body);
      } else if (!has(state.notes.holes, body) && !is(Mutant::waits_for_refused_body)) {
        next.emplace_back("a body becomes a hole", state).second.notes.holes |= only(body);
      }
    }
  }

  // The primary.

  static void destroy(State& state, Set bodies) {
    state.source &= Set(~bodies);
    state.destroyed |= bodies;
  }

  static void append(State& state, Entry entry) {
    state.log.at(++state.end) = entry;
    if (entry.has_body()) state.source |= only(state.end);
  }

  void add_primary(const State& state, Successors& next) const {
    if (state.commit < state.end) ++next.emplace_back("an entry commits", state).second.commit;
    Set kept = state.committed() | Set(~0U << (state.commit + 1));
    for (std::uint8_t bucket = 0; bucket < kBuckets; ++bucket) {
      const Index applied = state.notes.applied[bucket];
      const Index goal = is(Mutant::draft_target_chooses_its_goal)
                             ? std::min(state.received, state.commit)
                             : state.commit;
      if (state.goals[bucket] == kNoGoal) {
        if (goal > applied)
          next.emplace_back("a goal is pinned", state).second.goals[bucket] = goal;
      } else if (state.goals[bucket] <= applied) {
        next.emplace_back("a goal is reached", state).second.goals[bucket] = kNoGoal;
      } else if (!is(Mutant::pins_nothing)) {
        kept |= state.current(bucket, state.goals[bucket]);
      }
    }
    if (!includes(kept, state.source))
      next.emplace_back("the primary destroys replaced bodies", state).second.source &= kept;
    add_filler(state, next);
  }

  /// Fetches the primary's missing bodies from the target, or gives them up.
  void add_filler(const State& state, Successors& next) const {
    for (Index body = 0; body <= state.commit; ++body) {
      if (!has(state.current({state.end, state.end}), body) || has(state.source, body)) continue;
      if (has(state.bodies, body) && !is(Mutant::gives_up_without_asking)) {
        next.emplace_back("the primary is repaired", state).second.source |= only(body);
        continue;
      }
      State& after = next.emplace_back("a write is given up", state).second;
      append(after, {state.log[body].key, Kind::given_up});
      after.given_up |= only(body);
      after.has_ignored_copy = has(state.bodies, body);
      if (!is(Mutant::gives_up_without_review)) after.reviewed |= only(body);
    }
  }

  static void add_writes(const State& state, Successors& next) {
    for (std::uint8_t key = 0; key < kKeys; ++key) {
      const auto write = [&](const char* event, Kind kind, std::uint8_t Budget::* count) -> State& {
        State& after = next.emplace_back(event, state).second;
        --(after.left.*count);
        append(after, {key, kind});
        return after;
      };
      const Set replaced = std::bit_floor(state.lineage(key, state.end));
      if (state.left.writes > 0) {
        write("a client puts", Kind::put, &Budget::writes);
        if (replaced != 0) write("a client deletes", Kind::erase, &Budget::writes);
      }
      if (state.left.external_changes == 0) continue;
      write("a client puts in a weaker mode", Kind::weak_put, &Budget::external_changes);
      destroy(write("another program writes", Kind::inferred_put, &Budget::external_changes),
              replaced);
    }
  }

  const Mutant mutant_;
};

}  // namespace

Exploration explore(Budget budget, Mutant mutant) {
  const Model model(mutant);
  return Search<State, Model>(model).run({.left = budget});
}

}  // namespace godwit::log::model::following
