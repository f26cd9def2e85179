#include "model/log/jobs_model.h"

#include <algorithm>
#include <optional>
#include <ranges>

#include "replica/decide/start_plan.h"

namespace godwit::log::model::jobs {
namespace {

using Id = std::uint8_t;  ///< of an entry; 0 is the root
constexpr std::uint8_t kStores = 3;
constexpr Set kAllStores = 0b111;
constexpr std::uint8_t kQuorum = 2;

/// The entries form a tree, because logs can diverge.
struct Entry {
  Id parent = 0;
  Id epoch = 0;  ///< the epoch's first entry
  std::uint8_t number = 1;
  Set writes = 0;       ///< that are in effect after this entry
  Set members = 0b011;  ///< the stores that commits wait for, with `degrade`
};

struct Store {
  Id received = 0;
  Id complete = 0;
  std::uint8_t promised = 1;
};

enum class Phase : std::uint8_t { absent, sealing, leading };

struct Job {
  Phase phase = Phase::absent;
  Set reached = 0;   ///< empty in a job that fails over
  Set unsealed = 0;  ///< the reached stores that lack the job's promise
  std::uint8_t number = 0;
  std::uint8_t primary = 0;
  Set members = 0;  ///< of the first entry
  Id tail = 0;
  Id commit = 0;
};

struct State {
  std::array<Entry, 8> entries = {};
  Id last_id = 0;
  std::array<Store, kStores> stores = {};
  Job job = {};
  Job previous = {};  ///< still runs
  Set observed = 0;   ///< the writes that a client has seen
  bool has_lost = false;
  Budget left = {};

  void observe(Id entry) {
    has_lost |= !includes(entries[entry].writes, observed);
    observed |= entries[entry].writes;
  }
  [[nodiscard]] bool descends(Id entry, Id ancestor) const {
    while (entry > ancestor) entry = entries[entry].parent;
    return entry == ancestor;
  }
  /// Entries are numbered in the order of their creation, so an ID can stand for the index.
  [[nodiscard]] Position position_of(Id entry) const {
    return {{entries[entry].number, Id(~entries[entry].epoch)}, entry};
  }
};

using Successors = model::Successors<State>;

class Model {
 public:
  Model(Mode mode, Mutant mutant) : mode_(mode), mutant_(mutant) {}

  [[nodiscard]] static Successors progress(const State& /*state*/) { return {}; }
  [[nodiscard]] static bool is_final(const State& /*state*/) { return true; }
  [[nodiscard]] const char* broken_rule(const State& state) const {
    for (Set reached = 1; reached <= kAllStores && state.job.phase == Phase::absent; ++reached) {
      const std::optional<Start> start = start_with(state, reached);
      if (start &&
          !includes(state.entries[state.stores[start->successor].complete].writes, state.observed))
        return "the next job can lose an observed write";
    }
    return state.has_lost ? "an observed write is lost" : nullptr;
  }

  [[nodiscard]] Successors disturbances(const State& state) const {
    Successors next;
    if (state.previous.phase == Phase::leading) add_previous_job(state, next);
    switch (state.job.phase) {
      case Phase::absent:
        for (Set reached = 1; reached <= kAllStores; ++reached) add_start(state, reached, next);
        return next;
      case Phase::sealing: add_sealing(state, next); break;
      case Phase::leading:
        add_requests(state, next);
        add_appends(state, next);
        add_commit(state, next);
        if (mode_ == Mode::degrade) add_member_changes(state, next);
        if (state.left.overlaps > 0) {
          State& after = next.emplace_back("the next job overlaps this job", state).second;
          --after.left.overlaps;
          after.previous = std::exchange(after.job, {});
        }
        break;
    }
    next.emplace_back("the job is killed", state).second.job = {};
    return next;
  }

 private:
  [[nodiscard]] bool is(Mutant mutant) const { return mutant_ == mutant; }

  /// The conclusion of a job from the reachable logs.
  struct Start {
    std::uint8_t successor = 0;
    std::uint8_t number = 0;
    Set members = 0;
    bool may_read = false;
  };

  /// Returns nothing if the job has to reach more stores.
  [[nodiscard]] std::optional<Start> start_with(const State& state, Set reached) const {
    std::vector<LogSummary> logs;
    std::vector<std::uint8_t> owners;
    Id newest = 0;
    for (std::uint8_t each = 0; each < kStores; ++each) {
      if (!has(reached, each)) continue;
      const Store& store = state.stores[each];
      const bool by_received = is(Mutant::draft_ranks_logs_by_received_position);
      logs.push_back(
          {state.position_of(by_received ? store.received : store.complete), store.promised});
      owners.push_back(each);
      if (state.position_of(store.received) > state.position_of(newest)) newest = store.received;
    }
    const Set members = state.entries[newest].members;
    // A later epoch may have dropped these stores before they have heard of its members.
    const bool knows_members =
        reached == kAllStores || is(Mutant::trusts_members_despite_a_later_promise) ||
        std::ranges::max(logs, {}, &LogSummary::promised).promised <= state.entries[newest].number;
    const bool is_enough = mode_ == Mode::degrade ? knows_members && includes(reached, members)
                                                  : std::popcount(reached) > kStores - kQuorum;
    if (!is_enough && !is(Mutant::starts_with_too_few_stores)) return std::nullopt;
    const std::size_t quorum = mode_ == Mode::degrade ? logs.size() : kQuorum;
    StartPlan plan = plan_start(logs, quorum);
    if (is(Mutant::reads_ignore_promises)) {
      for (LogSummary& log : logs) log.promised = logs[plan.successor].complete.epoch.number;
      plan.is_committed = plan_start(logs, quorum).is_committed;
    }
    return Start{owners[plan.successor], std::uint8_t(plan.epoch), members,
                 plan.is_committed || is(Mutant::draft_reads_without_an_epoch)};
  }

  void add_start(State state, Set reached, Successors& next) const {
    const std::optional<Start> start = start_with(state, reached);
    if (!start) return;
    const std::uint8_t successor = start->successor;
    if (start->may_read)
      next.emplace_back("a job only reads", state).second.observe(state.stores[successor].complete);
    if (state.left.epochs == 0) return;
    --state.left.epochs;
    const Set sealed = is(Mutant::draft_promises_only_at_successor) ? only(successor) : reached;
    state.job = {Phase::sealing, reached,   sealed,
                 start->number,  successor, Set(start->members | only(successor))};
    next.emplace_back("a job reads the reachable logs", state);
  }

  void add_previous_job(State state, Successors& next) const {
    const std::size_t first = next.size();
    std::swap(state.job, state.previous);
    add_requests(state, next);
    add_appends(state, next);
    add_commit(state, next);
    for (auto& [event, after] : next | std::views::drop(first))
      std::swap(after.job, after.previous);
  }

  void add_sealing(State state, Successors& next) const {
    Job& job = state.job;
    for (std::uint8_t each = 0; each < kStores; ++each) {
      if (!has(job.unsealed, each) || state.stores[each].promised >= job.number) continue;
      State& after = next.emplace_back("a store is sealed with the promise", state).second;
      after.stores[each].promised = job.number;
      after.job.unsealed ^= only(each);
    }
    if (job.unsealed != 0) return;
    if (job.reached != 0 && !is(Mutant::draft_ranks_logs_before_sealing)) {
      const std::optional<Start> start = start_with(state, job.reached);
      if (!start) return;
      job.primary = start->successor;
      job.members = start->members | only(job.primary);
    }
    Store& store = state.stores[job.primary];
    for (std::uint8_t each = 0; each < kStores; ++each) {
      if (state.stores[each].promised == job.number)
        next.emplace_back("a store follows the successor", state).second.stores[each] = store;
    }
    const Id first = ++state.last_id;
    state.entries.at(first) = {store.received, first, job.number,
                               state.entries[store.complete].writes, job.members};
    store.received = store.complete = job.tail = first;
    job.phase = Phase::leading;
    next.emplace_back("the first entry is appended", state);
  }

  static Entry& extend(State& state) {
    Entry& entry = state.entries.at(++state.last_id) = state.entries[state.job.tail];
    entry.parent = std::exchange(state.job.tail, state.last_id);
    return entry;
  }

  static void add_requests(State state, Successors& next) {
    if (state.left.writes == 0 || state.job.commit == 0) return;
    extend(state).writes |= only(--state.left.writes);
    next.emplace_back("a client writes", state);
  }

  void add_appends(const State& state, Successors& next) const {
    const Job& job = state.job;
    const Id inherited = state.entries[state.entries[job.tail].epoch].parent;
    for (std::uint8_t each = 0; each < kStores; ++each) {
      const Store& store = state.stores[each];
      if (store.promised > job.number) continue;
      const auto receive = [&](const char* event, Id end) -> Store& {
        Store& after = next.emplace_back(event, state).second.stores[each];
        return after = {end, store.complete, job.number};
      };
      if (store.received != job.tail) {
        Store& after = receive("entries arrive", job.tail);
        if (each == job.primary) after.complete = job.tail;
      }
      if (store.received != inherited && state.descends(inherited, store.received))
        receive("inherited entries arrive", inherited);
      // The primary lacks the bodies of the writes that its first entry has undone.
      if (store.complete != store.received && state.descends(job.tail, store.received) &&
          includes(state.entries[job.tail].writes, state.entries[store.received].writes))
        receive("bodies arrive", store.received).complete = store.received;
    }
  }

  void add_commit(const State& state, Successors& next) const {
    const Job& job = state.job;
    Id oldest = state.entries[job.tail].epoch;
    if (is(Mutant::commits_inherited_entries_by_counting)) oldest = 0;
    for (Id entry = job.tail; entry >= oldest && entry > job.commit;
         entry = state.entries[entry].parent) {
      Set holders = 0;
      for (std::uint8_t each = 0; each < kStores; ++each) {
        const Id complete = state.stores[each].complete;
        if (state.descends(job.tail, complete) && state.descends(complete, entry) &&
            state.stores[each].promised <= job.number)
          holders |= only(each);
      }
      const bool is_held = mode_ == Mode::degrade ? includes(holders, state.entries[entry].members)
                                                  : std::popcount(holders) >= kQuorum;
      if (!is_held || !has(holders, job.primary)) continue;
      State& after = next.emplace_back("an entry commits", state).second;
      after.job.commit = entry;
      return after.observe(entry);
    }
  }

  /// Returns true if an uncommitted entry changes the members.
  [[nodiscard]] bool is_changing_members(const State& state) const {
    const Job& job = state.job;
    const Set committed = state.entries[job.commit].members;
    if (is(Mutant::overlooks_a_reverted_drop)) return state.entries[job.tail].members != committed;
    Id entry = job.tail;
    while (entry != job.commit && state.entries[entry].members == committed)
      entry = state.entries[entry].parent;
    return entry != job.commit;
  }

  /// The members can change at any time, but a failover waits until all changes have committed.
  void add_member_changes(const State& state, Successors& next) const {
    const Job& job = state.job;
    const Set targets = kAllStores & Set(~only(job.primary));
    for (Set changed = 1; changed <= targets && state.left.member_changes > 0; ++changed) {
      if (!includes(targets, changed)) continue;
      State& after = next.emplace_back("targets are dropped or required", state).second;
      --after.left.member_changes;
      extend(after).members ^= changed;
    }
    if (job.commit == 0) return;
    const Set committed = state.entries[job.commit].members;
    for (std::uint8_t each = 0; each < kStores; ++each) {
      if (each != job.primary && state.left.epochs > 0 && has(committed, each) &&
          (!is_changing_members(state) || is(Mutant::draft_fails_over_during_a_drop))) {
        State& after = next.emplace_back("the job fails over", state).second;
        --after.left.epochs;
        const Set rest = committed & Set(~only(job.primary));
        after.job = {Phase::sealing, 0, rest, std::uint8_t(job.number + 1), each, rest};
      }
    }
  }

  const Mode mode_;
  const Mutant mutant_;
};

}  // namespace

Exploration explore(Mode mode, Budget budget, Mutant mutant) {
  const Model model(mode, mutant);
  return Search<State, Model>(model).run({.left = budget});
}

}  // namespace godwit::log::model::jobs
