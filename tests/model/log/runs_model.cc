#include "model/log/runs_model.h"

#include <algorithm>

namespace godwit::log::model::runs {
namespace {

using Entries = std::uint8_t;  ///< a set
/// Process N writes run N. The first process has the log open from the start.
constexpr std::uint8_t kProcesses = 3;
constexpr std::uint8_t kMaxSegments = 5;

/// A name in the log, and the entries that precede it.
struct Place {
  std::uint8_t run = 0;
  std::uint8_t number = 0;
  std::uint8_t depth = 0;  ///< counts all earlier segments and seals, and orders the checkpoints
  Entries entries = 0;
  bool operator==(const Place&) const = default;
};

struct Object {
  enum class Kind : std::uint8_t { absent, segment, seal };
  Kind kind = Kind::absent;
  std::uint8_t value = 0;  ///< the entry of a segment as a set, or the run that follows a seal
  bool operator==(const Object&) const = default;
};

enum class Phase : std::uint8_t {
  closed,
  reading,
  sealing,
  checking,
  open,
  appending,
  acking,
  ended
};

struct Process {
  Phase phase = Phase::closed;
  Place place = {};
  Place checkpoint = {};  ///< the newest one that the process has read or written
  Entries entry = 0;      ///< that is being appended
  bool was_silent = false;
};

struct State {
  std::array<std::array<Object, kMaxSegments>, kProcesses> objects = {};
  Place checkpoint = {};  ///< the newest one
  Place older = {};       ///< the other one that the store keeps
  std::array<Process, kProcesses> processes = {{{.phase = Phase::open}}};
  Entries acknowledged = 0;
  std::uint8_t entries_left = 0;

  [[nodiscard]] bool keeps(const Place& place) const {
    return place == checkpoint || place == older;
  }
  [[nodiscard]] Object& at(const Place& place) { return objects.at(place.run).at(place.number); }
};

using Successors = model::Successors<State>;

Place after(Place place, const Object& object) {
  ++place.depth;
  if (object.kind == Object::Kind::seal) return {object.value, 0, place.depth, place.entries};
  return {place.run, std::uint8_t(place.number + 1), place.depth,
          Entries(place.entries | object.value)};
}

class Model {
 public:
  explicit Model(Mutant mutant) : mutant_(mutant) {}

  [[nodiscard]] static Successors progress(const State& /*state*/) { return {}; }
  [[nodiscard]] static bool is_final(const State& /*state*/) { return true; }

  [[nodiscard]] Successors disturbances(const State& state) const {
    Successors next;
    for (std::uint8_t self = 0; self < kProcesses; ++self) {
      add_opening(state, self, next);
      add_writing(state, self, next);
    }
    add_collection(state, next);
    return next;
  }

  [[nodiscard]] static const char* broken_rule(State state) {
    Place end = state.checkpoint;
    while (state.at(end).kind != Object::Kind::absent) end = after(end, state.at(end));
    return (state.acknowledged & ~end.entries) != 0 ? "an acknowledged entry is lost" : nullptr;
  }

 private:
  [[nodiscard]] bool is(Mutant mutant) const { return mutant_ == mutant; }

  /// Reads from the newest checkpoint to the first absent name, and seals the log there.
  void add_opening(State state, std::uint8_t self, Successors& next) const {
    Process& process = state.processes[self];
    const Object seal{Object::Kind::seal, self};
    const Object found = state.at(process.place);
    const char* event = nullptr;
    if (process.phase == Phase::closed && state.processes[self - 1].phase != Phase::closed) {
      event = "a process reads the newest checkpoint";
      process = {Phase::reading, state.checkpoint, state.checkpoint};
    } else if (process.phase == Phase::reading && found.kind == Object::Kind::absent) {
      event = "a process finds the end of the log";
      process.phase = Phase::sealing;
    } else if (process.phase == Phase::reading) {
      event = "a process reads a segment or a seal";
      const bool is_at_end = found.kind == Object::Kind::seal &&
                             is(Mutant::draft_seal_names_no_successor) &&
                             state.objects[found.value][0].kind == Object::Kind::absent;
      process.place = after(process.place, is_at_end ? seal : found);
      if (is_at_end) process.phase = Phase::checking;
    } else if (process.phase == Phase::sealing && found.kind != Object::Kind::absent) {
      event = "a seal is refused";
      process.phase = Phase::reading;
    } else if (process.phase == Phase::sealing) {
      event = "a process seals the log";
      if (!is(Mutant::opens_without_seal)) state.at(process.place) = seal;
      process.place = after(process.place, seal);
      process.phase =
          is(Mutant::draft_trusts_seal_without_second_look) ? Phase::open : Phase::checking;
    } else if (process.phase == Phase::checking) {
      // The name may have been absent only because a newer checkpoint has let it be collected.
      event = "a process looks for the checkpoint that it has read";
      process.phase = state.keeps(process.checkpoint) ? Phase::open : Phase::ended;
    }
    if (event != nullptr) next.emplace_back(event, state);
  }

  void add_writing(const State& before, std::uint8_t self, Successors& next) const {
    State state = before;
    Process& process = state.processes[self];
    const bool is_replaced = !state.keeps(process.checkpoint);
    const bool looks_first = is(Mutant::draft_looks_before_append);
    if (process.phase == Phase::open) {
      if (process.place.depth > state.checkpoint.depth && !process.was_silent) {
        State& saved = next.emplace_back("a process writes a checkpoint", state).second;
        saved.older = state.checkpoint;
        saved.checkpoint = saved.processes[self].checkpoint = process.place;
      }
      if (state.entries_left == 0 || (looks_first && process.was_silent && is_replaced)) return;
      process.phase = Phase::appending;
      process.entry = Entries(1U << --state.entries_left);
      next.emplace_back("a process sends a segment", state);
    } else if (process.phase == Phase::appending) {
      const Object segment{Object::Kind::segment, process.entry};
      Object& object = state.at(process.place);
      if (object.kind == Object::Kind::absent) object = segment;
      const bool is_own = object == segment || is(Mutant::takes_any_conflict_for_own_retry);
      process.phase = is_own ? Phase::acking : Phase::ended;
      next.emplace_back(is_own ? "a segment is written" : "a segment is refused", state);
    } else if (process.phase == Phase::acking) {
      // After a silence, the name may have been free only because its seal was collected.
      if (!looks_first && process.was_silent && is_replaced) return;
      state.acknowledged |= process.entry;
      process = {Phase::open, after(process.place, {Object::Kind::segment, process.entry}),
                 process.checkpoint};
      next.emplace_back("a process acknowledges its entry", state);
    }
  }

  /// Deletes names that precede the older checkpoint: segments immediately, and seals after any
  /// check has expired.
  void add_collection(const State& state, Successors& next) const {
    State later = state;
    for (Process& process : later.processes) process.was_silent = process.phase != Phase::closed;
    for (const bool takes_seals : {false, true}) {
      const bool waits = takes_seals && !is(Mutant::collects_seals_with_segments);
      State collected = waits ? later : state;
      for (std::uint8_t run = 0; run < kProcesses; ++run) {
        for (std::uint8_t number = 0; number < covered_in(state, run); ++number) {
          Object& object = collected.objects[run][number];
          if (takes_seals || object.kind != Object::Kind::seal) object = {};
        }
      }
      if (collected.objects != state.objects)
        next.emplace_back(takes_seals ? "old seals are collected" : "old segments are collected",
                          collected);
    }
  }

  /// Returns the number of names in `run` that no checkpoint needs.
  [[nodiscard]] static std::uint8_t covered_in(State state, std::uint8_t run) {
    if (run == state.older.run) return state.older.number;
    for (Place end = state.older; state.at(end).kind != Object::Kind::absent;) {
      end = after(end, state.at(end));
      if (end.run == run) return 0;
    }
    return kMaxSegments;
  }

  const Mutant mutant_;
};

}  // namespace

Exploration explore(std::uint8_t entries, Mutant mutant) {
  const Model model(mutant);
  return Search<State, Model>(model).run({.entries_left = entries});
}

}  // namespace godwit::log::model::runs
