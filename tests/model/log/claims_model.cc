#include "model/log/claims_model.h"

#include <algorithm>

namespace godwit::log::model::claims {
namespace {

/// Process N writes run N, whose random ID is N. The second process has the log open at first.
constexpr std::uint8_t kProcesses = 3;
constexpr std::uint8_t kFirst = 1;

/// The objects of one process. No two processes write the same name.
struct Run {
  std::uint8_t claim = 0;  ///< the number in the name of the claim; 0 until the claim exists
  bool has_segment = false;
  bool is_closed = false;
  Set entries = 0;  ///< includes those of the predecessor, up to the end that this run names
  bool is_revoked = false;  ///< The claim has been deleted.
};

enum class Phase : std::uint8_t {
  closed,
  claiming,
  looking,
  waiting,
  reading,
  open,
  appending,
  acking,
  ended
};

struct Process {
  Phase phase = Phase::closed;
  std::uint8_t number = 0;
  Set entries = 0;
  bool has_lease = false;  ///< The last look found no higher claim, and began a short time ago.
};

struct State {
  std::array<Run, kProcesses> runs = {{{}, {.claim = 1, .has_segment = true}, {}}};
  std::array<Process, kProcesses> processes = {{{}, {.phase = Phase::open, .number = 1}, {}}};
  Set acknowledged = 0;
  std::uint8_t entries_left = 0;

  [[nodiscard]] auto rank(std::uint8_t run) const { return std::pair(runs[run].claim, run); }
};

using Successors = model::Successors<State>;

class Model {
 public:
  Model(Method method, Mutant mutant) : method_(method), mutant_(mutant) {}

  [[nodiscard]] static Successors progress(const State& /*state*/) { return {}; }
  [[nodiscard]] static bool is_final(const State& /*state*/) { return true; }
  [[nodiscard]] const char* broken_rule(const State& state) const {
    return includes(state.runs[newest_run(state)].entries, state.acknowledged)
               ? nullptr
               : "an acknowledged entry is lost";
  }

  [[nodiscard]] Successors disturbances(const State& state) const {
    Successors next;
    for (std::uint8_t self = 0; self < kProcesses; ++self) {
      add_opening(state, self, next);
      add_writing(state, self, next);
    }
    return next;
  }

 private:
  [[nodiscard]] bool is(Mutant mutant) const { return mutant_ == mutant; }

  /// Returns the run with the highest claim among those that have a segment.
  [[nodiscard]] std::uint8_t newest_run(const State& state) const {
    std::uint8_t newest = kFirst;
    for (std::uint8_t run = 0; run < kProcesses && !is(Mutant::oldest_run_wins); ++run) {
      if (state.runs[run].has_segment && state.rank(run) > state.rank(newest)) newest = run;
    }
    return newest;
  }

  [[nodiscard]] bool is_displaced(const State& state, std::uint8_t self) const {
    for (std::uint8_t run = 0; run < kProcesses; ++run) {
      const bool is_tie = state.runs[run].claim == state.runs[self].claim;
      if (is_tie && is(Mutant::looks_only_for_higher_numbers)) continue;
      if (state.rank(run) > state.rank(self)) return true;
    }
    return false;
  }

  /// Returns true if no other process can hold a lease, so that the wait is needless.
  [[nodiscard]] bool is_free(const State& state, std::uint8_t self) const {
    const std::uint8_t newest = newest_run(state);
    for (std::uint8_t run = 0; run < kProcesses; ++run) {
      if (run != self && state.rank(run) > state.rank(newest) &&
          !is(Mutant::trusts_closed_run_despite_other_claim))
        return false;
    }
    return state.runs[newest].is_closed || is(Mutant::opens_without_waiting);
  }

  void add_opening(State state, std::uint8_t self, Successors& next) const {
    Process& process = state.processes[self];
    if (process.phase == Phase::closed) {
      process = {Phase::claiming, std::ranges::max(state.runs, {}, &Run::claim).claim};
      ++process.number;
      next.emplace_back("a process lists the claims", state);
    } else if (process.phase == Phase::claiming) {
      state.runs[self].claim = process.number;
      process.phase = Phase::looking;
      next.emplace_back("a process writes its claim", state);
    } else if (process.phase == Phase::looking && method_ == Method::revoking) {
      process.entries = state.runs[newest_run(state)].entries;
      process.phase = Phase::reading;
      for (std::uint8_t run = 0; run < kProcesses; ++run) {
        if (is(Mutant::revokes_only_the_newest_run) && run != newest_run(state)) continue;
        if (state.runs[run].claim == 0 || state.rank(run) >= state.rank(self)) continue;
        state.runs[run].is_revoked = true;
      }
      next.emplace_back("a process deletes the lower claims", state);
    } else if (process.phase == Phase::looking) {
      process.phase = is_free(state, self) ? Phase::reading : Phase::waiting;
      process.entries = state.runs[newest_run(state)].entries;
      next.emplace_back("a process looks whether the log is free", state);
    } else if (process.phase == Phase::waiting) {
      // Each lease that began before the claim has ended now. No lower claim gets a later one.
      for (std::uint8_t other = 0; other < kProcesses; ++other)
        state.processes[other].has_lease &= !is_displaced(state, other);
      process.phase = Phase::reading;
      next.emplace_back("a process has waited for one lease", state);
    } else if (process.phase == Phase::reading) {
      // A higher claim may have been written too early to revoke this one.
      if (method_ == Method::revoking && is_displaced(state, self) &&
          !is(Mutant::opens_below_a_higher_claim))
        return;
      if (!is(Mutant::reads_log_before_waiting) && !is(Mutant::reads_log_before_revoking))
        process.entries = state.runs[newest_run(state)].entries;
      process.phase = Phase::open;
      next.emplace_back("a process reads the log to its end", state);
    }
  }

  void add_writing(State state, std::uint8_t self, Successors& next) const {
    if (state.processes[self].phase < Phase::open || state.processes[self].phase == Phase::ended)
      return;
    const bool is_revoked = state.runs[self].is_revoked;
    const bool has_claim =
        method_ == Method::revoking && (!is_revoked || is(Mutant::trusts_a_revoked_claim));
    if (method_ == Method::waiting && !state.processes[self].has_lease &&
        !is_displaced(state, self))
      next.emplace_back("a process finds no higher claim", state).second.processes[self].has_lease =
          true;
    Process& process = state.processes[self];
    const bool checks_first = is(Mutant::checks_lease_before_append);
    if (process.phase == Phase::open) {
      State& closed = next.emplace_back("a process closes the log", state).second;
      closed.runs[self] = {process.number, true, true, process.entries, is_revoked};
      closed.processes[self] = {Phase::ended};
      if (state.entries_left == 0 || (checks_first && !process.has_lease)) return;
      process.entries |= only(--state.entries_left);
      process.phase = Phase::appending;
      next.emplace_back("a process sends a segment", state);
    } else if (process.phase == Phase::appending) {
      state.runs[self] = {process.number, true, false, process.entries, is_revoked};
      process.phase = Phase::acking;
      next.emplace_back("a segment is written", state);
    } else if (process.has_lease || has_claim || checks_first ||
               is(Mutant::draft_acknowledges_beyond_the_seal)) {
      state.acknowledged |= process.entries;
      process.phase = Phase::open;
      next.emplace_back("a process acknowledges its entry", state);
    }
  }

  const Method method_;
  const Mutant mutant_;
};

}  // namespace

Exploration explore(Method method, std::uint8_t entries, Mutant mutant) {
  const Model model(method, mutant);
  return Search<State, Model>(model).run({.entries_left = entries});
}

}  // namespace godwit::log::model::claims
