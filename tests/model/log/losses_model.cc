#include "model/log/losses_model.h"

#include <algorithm>

#include "replica/decide/recovery_point.h"

namespace godwit::log::model::losses {
namespace {

/// The writes of the two clients, each in its client's order. Only the pack has a large body.
enum Write : std::uint8_t { pack, index, erase_secret, make_public, narrow, make_private, kWrites };

struct Target {
  std::uint8_t received = 0;  ///< a number of entries
  bool has_pack = false;
  bool is_in_sync = true;  ///< may take over automatically
};

enum class Phase : std::uint8_t { first_epoch, stopped, refusing, accepting };

struct Bucket {
  Set applied = 0;
  bool is_public = false;
  void apply(Write write) {
    applied |= only(write);
    if (write >= make_public) is_public = write != make_private;
  }
};

struct State {
  std::array<Write, kWrites> log = {};  ///< of the first epoch
  std::uint8_t end = 0;
  std::array<Target, 2> targets = {};
  Phase phase = Phase::first_epoch;
  Bucket bucket = {};
  std::uint8_t inherited = 0;  ///< the number of entries that the successor has received
  bool was_forced = false;
  bool was_planned = false;
  bool has_returned = false;
  // The clients.
  Set acknowledged = 0;
  bool is_index_waiting = false;  ///< The request waits at a node for a primary.
  bool has_backup_failed = false;
};

using Successors = model::Successors<State>;

class Model {
 public:
  explicit Model(Mutant mutant) : mutant_(mutant) {}

  [[nodiscard]] static Successors progress(const State& /*state*/) { return {}; }
  [[nodiscard]] static bool is_final(const State& /*state*/) { return true; }

  [[nodiscard]] static const char* broken_rule(const State& state) {
    const Bucket& bucket = state.bucket;
    if (has(bucket.applied, index) && !has(bucket.applied, pack)) return "an index lacks its pack";
    if (bucket.is_public && !has(bucket.applied, erase_secret)) return "the secret is public";
    if (bucket.is_public && has(state.acknowledged, make_private) &&
        (!state.was_forced || state.has_returned))
      return "the bucket is public again";
    if (state.was_planned && !state.was_forced && !includes(bucket.applied, state.acknowledged))
      return "a planned stop loses a write";
    return nullptr;
  }

  [[nodiscard]] Successors disturbances(const State& state) const {
    Successors next;
    if (state.phase == Phase::first_epoch) {
      add_clients(state, next);
      add_replication(state, next);
    }
    if (state.phase <= Phase::stopped) {
      for (const Target& target : state.targets)
        next.emplace_back("a target takes over", failed_over(state, target));
    } else {
      add_second_epoch(state, next);
    }
    return next;
  }

 private:
  [[nodiscard]] bool is(Mutant mutant) const { return mutant_ == mutant; }

  [[nodiscard]] static bool wants_index(const State& state) {
    return has(state.acknowledged, pack) && !has(state.acknowledged, index) &&
           !state.has_backup_failed;
  }

  void add_clients(const State& state, Successors& next) const {
    for (const Write write : {pack, index, erase_secret, make_public, narrow, make_private}) {
      const bool is_first = write == pack || write == erase_secret;
      if (has(state.bucket.applied, write) || !(is_first || has(state.acknowledged, write - 1)))
        continue;
      State& after = next.emplace_back("a client writes", state).second;
      after.log[after.end++] = write;
      after.bucket.apply(write);
      if (write != make_private) after.acknowledged |= only(write);
    }
    if (!has(state.bucket.applied & ~state.acknowledged, make_private)) return;
    const auto at = std::ranges::find(state.log, make_private) - state.log.begin();
    const auto has_it = [at](const Target& target) { return target.received > at; };
    const auto is_safe = [&](const Target& target) { return has_it(target) || !target.is_in_sync; };
    if (std::ranges::all_of(state.targets, is_safe) || is(Mutant::protection_waits_for_nobody) ||
        (is(Mutant::draft_protection_waits_for_best_target) &&
         std::ranges::any_of(state.targets, has_it)))
      next.emplace_back("the protection is acknowledged", state).second.acknowledged |=
          only(make_private);
  }

  void add_replication(const State& state, Successors& next) const {
    State stopped = state;
    stopped.phase = Phase::stopped;
    stopped.was_planned = true;
    for (std::size_t i = 0; i < state.targets.size(); ++i) {
      const Target& target = state.targets[i];
      if (target.received < state.end)
        ++next.emplace_back("an entry arrives", state).second.targets[i].received;
      if (has(state.bucket.applied, pack))
        next.emplace_back("the pack arrives", state).second.targets[i].has_pack = true;
      next.emplace_back("a target is recorded as behind", state).second.targets[i].is_in_sync =
          false;
      if (point_of(state, target) < state.end && !is(Mutant::planned_stop_leaves_targets_in_sync))
        stopped.targets[i].is_in_sync = false;
    }
    next.emplace_back("the primary stops without a handover", stopped);
  }

  [[nodiscard]] static std::uint8_t point_of(const State& state, const Target& target) {
    std::vector<RowChange> changes;
    for (std::uint8_t at = 0; at < target.received; ++at) {
      const bool is_awaited = state.log[at] == pack && !target.has_pack;
      changes.push_back(
          {at + 1U, state.log[at], is_awaited ? BodyStatus::awaited : BodyStatus::held});
    }
    return std::uint8_t(recovery_point(0, changes));
  }

  [[nodiscard]] State failed_over(State state, const Target& successor) const {
    state.bucket = {};
    const std::uint8_t point = point_of(state, successor);
    for (std::uint8_t at = 0; at < successor.received; ++at) {
      if (at < point) {
        state.bucket.apply(state.log[at]);
      } else if (!is(Mutant::successor_replays_no_protection)) {
        replay(state.log[at], Mutant::draft_successor_replays_every_protection, state.bucket);
      }
    }
    state.inherited = successor.received;
    state.was_forced = !successor.is_in_sync;
    state.phase = is(Mutant::accepts_writes_after_a_loss) ? Phase::accepting : Phase::refusing;
    state.is_index_waiting = is(Mutant::serves_requests_that_have_waited) && wants_index(state);
    state.targets = {};
    return state;
  }

  void add_second_epoch(const State& state, Successors& next) const {
    if (wants_index(state) && (state.phase == Phase::accepting || state.is_index_waiting)) {
      State& after = next.emplace_back("the backup tool writes its index", state).second;
      after.bucket.apply(index);
      after.acknowledged |= only(index);
    } else if (wants_index(state)) {
      next.emplace_back("the backup tool is refused", state).second.has_backup_failed = true;
    }
    // The model assumes that a running tool sends a request before the refusal ends.
    if (!wants_index(state) || is(Mutant::restart_ends_the_refusal))
      next.emplace_back("the refusal ends", state).second.phase = Phase::accepting;
    if (state.has_returned) return;
    State& after = next.emplace_back("the former primary returns", state).second;
    after.has_returned = true;
    for (std::uint8_t at = state.inherited; at < state.end; ++at) {
      if (!is(Mutant::returning_store_replays_no_protection))
        replay(state.log[at], Mutant::returning_store_copies_rows, after.bucket);
    }
  }

  /// Merges a lost protection with the current one, keeping the stricter. `copier` copies the row.
  void replay(Write write, Mutant copier, Bucket& bucket) const {
    if (write < make_public) return;
    const bool was_public = bucket.is_public;
    bucket.apply(write);
    if (is(copier) || (write == narrow && is(Mutant::draft_copies_row_that_tightens))) return;
    bucket.is_public &= was_public;
  }

  const Mutant mutant_;
};

}  // namespace

Exploration explore(Mutant mutant) {
  const Model model(mutant);
  return Search<State, Model>(model).run({});
}

}  // namespace godwit::log::model::losses
