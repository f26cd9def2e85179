#include "sim/linearizability.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <set>
#include <string_view>
#include <unordered_set>
#include <utility>

namespace godwit::sim {
namespace {

using Status = Operation::Status;

enum class Verdict : std::uint8_t { linearizable, not_linearizable, too_many_states };

/// A depth-first search for a linearization, which visits each state once.
///
/// An operation with a definite result is required. A write of unknown outcome is optional: it can
/// take effect at any time after its start, or never. Three reductions keep the search small:
///
/// 1. An operation that changes nothing is linearized as soon as its result matches.
/// 2. An optional write is never followed by an unconditional write, which would hide it.
/// 3. Of several optional writes with indistinguishable effects, only the earliest is tried.
class LinearizationSearch {
 public:
  /// REQUIRES: `history` is sorted by start time, and outlives the search.
  explicit LinearizationSearch(const KeyHistory& history) {
    for (const Operation& operation : history) {
      if (operation.status == Status::ok || operation.status == Status::condition_failed) {
        required_.push_back(&operation);
      } else if (operation.status == Status::unknown && operation.is_write()) {
        optional_.push_back(&operation);
      }
      if (!operation.is_write()) observed_.insert(operation.value);
      if (operation.expected) observed_.insert(*operation.expected);
    }
  }

  Verdict run(std::size_t max_states) const {
    std::vector<State> stack{{.required = std::string(required_.size(), kPending),
                              .optional = std::string(optional_.size(), kPending)}};
    std::unordered_set<std::string> visited;
    while (!stack.empty()) {
      const State state = std::move(stack.back());
      stack.pop_back();
      if (!state.required.contains(kPending)) return Verdict::linearizable;
      if (!visited.insert(state.key()).second) continue;
      if (visited.size() > max_states) return Verdict::too_many_states;
      const std::vector<State> next = successors(state);
      stack.insert(stack.end(), next.rbegin(), next.rend());
    }
    return Verdict::not_linearizable;
  }

 private:
  static constexpr char kPending = '-';
  static constexpr char kLinearized = '+';
  /// Stands for every value that no operation reads or expects.
  static constexpr const char* kUnobserved = "<unobserved>";

  /// A prefix of a linearization. Prefixes with equal states have the same continuations.
  struct State {
    std::string required;  ///< kPending or kLinearized for each required operation
    std::string optional;  ///< the same for each optional write
    std::string value = {};
    bool needs_observer = false;  ///< the last operation was optional

    [[nodiscard]] std::string key() const {
      return required + optional + (needs_observer ? '?' : '=') + value;
    }
  };

  /// Returns the states after one more operation, the most promising first.
  std::vector<State> successors(const State& state) const {
    std::vector<State> states;
    Duration horizon = Duration::max();  // the first end of a pending required operation
    for (std::size_t i = state.required.find(kPending);
         i < required_.size() && required_[i]->start <= horizon;
         i = state.required.find(kPending, i + 1)) {
      const Operation& operation = *required_[i];
      horizon = std::min(horizon, operation.end);
      const bool is_read = is_matching_read(operation, state.value);
      if (!is_read && !(operation.is_acknowledged_write() && can_write(operation, state))) continue;
      State next{state.required, state.optional, is_read ? state.value : effect(operation)};
      next.required[i] = kLinearized;
      if (is_read) return {next};
      states.push_back(std::move(next));
    }
    std::set<std::pair<std::optional<std::string>, std::string>> tried;
    for (std::size_t i = 0; i < optional_.size() && optional_[i]->start <= horizon; ++i) {
      const Operation& write = *optional_[i];
      if (state.optional[i] != kPending || !can_write(write, state)) continue;
      if (!tried.emplace(write.expected, effect(write)).second) continue;
      State next{state.required, state.optional, effect(write)};
      next.optional[i] = kLinearized;
      next.needs_observer = true;
      states.push_back(std::move(next));
    }
    return states;
  }

  std::string effect(const Operation& write) const {
    return observed_.contains(write.value) ? write.value : kUnobserved;
  }

  /// Returns true for a read or a failed condition whose result agrees with `value`.
  static bool is_matching_read(const Operation& operation, const std::string& value) {
    if (operation.status == Status::condition_failed) return !operation.accepts(value);
    return !operation.is_write() && operation.value == value;
  }

  static bool can_write(const Operation& write, const State& state) {
    return write.expected ? write.accepts(state.value) : !state.needs_observer;
  }

  std::vector<const Operation*> required_;
  std::vector<const Operation*> optional_;
  std::set<std::string> observed_;
};

/// Returns an acknowledged write that ran entirely between the two times, or null.
const Operation* write_between(const KeyHistory& history, Duration after, Duration before) {
  const auto found = std::ranges::find_if(history, [&](const Operation& write) {
    return write.is_acknowledged_write() && after < write.start && write.end < before;
  });
  return found == history.end() ? nullptr : &*found;
}

/// Returns true if the result of another operation may depend on `write`. Removing any other
/// operation from a linearizable history leaves the history linearizable.
bool is_depended_on(const Operation& write, const KeyHistory& history) {
  if (!write.is_write() || write.status == Status::condition_failed) return false;
  return std::ranges::any_of(history, [&](const Operation& observer) {
    if (&observer == &write || (observer.is_write() && !observer.expected)) return false;
    const std::string& seen = observer.is_write() ? *observer.expected : observer.value;
    // Always keep the put of an observed value: the reader of the evidence will look for that put.
    if (seen == write.value && !seen.empty()) return true;
    const bool explains = (seen == write.value) != (observer.status == Status::condition_failed);
    if (!explains || observer.end < write.start || write.status == Status::not_applied)
      return false;
    return write.status != Status::ok || !write_between(history, write.end, observer.start);
  });
}

/// Removes every operation that is not needed to prove that `history` is not linearizable.
KeyHistory minimize(KeyHistory history, std::size_t max_states) {
  for (std::size_t previous_size = 0; previous_size != history.size();) {
    previous_size = history.size();
    for (std::size_t i = history.size(); i-- > 0;) {
      if (is_depended_on(history[i], history)) continue;
      const auto position = static_cast<std::ptrdiff_t>(i);
      Operation removed = std::move(history[i]);
      history.erase(history.begin() + position);
      if (LinearizationSearch(history).run(max_states) != Verdict::not_linearizable) {
        history.insert(history.begin() + position, std::move(removed));
      }
    }
  }
  return history;
}

/// Returns a violation if only a late failed write explains the value that `observer` saw.
std::optional<Violation> check_observation(const Operation& observer, const KeyHistory& history) {
  const std::string& seen = observer.is_write() ? *observer.expected : observer.value;
  const Operation* failed = nullptr;
  Duration last_end = Duration::min();
  for (const Operation& write : history) {
    if (!write.is_write() || &write == &observer || write.value != seen) continue;
    if (write.start > observer.end || write.status == Status::condition_failed) continue;
    last_end = std::max(last_end, write.end);
    if (write.status != Status::ok) failed = &write;
  }
  if (failed == nullptr) return std::nullopt;
  const Operation* const replaced = write_between(history, last_end, observer.start);
  if (replaced == nullptr) return std::nullopt;
  return Violation{"G2: a failed write took effect after a later acknowledged write",
                   {*failed, *replaced, observer}};
}

std::string seconds_text(Duration time) {
  if (time == Operation::kNoResponse) return "never";
  return fmt::format("{:.3f}", std::chrono::duration<double>(time).count());
}

std::string_view status_text(Status status) {
  switch (status) {
    case Status::ok: return "ok";
    case Status::condition_failed: return "condition failed";
    case Status::not_applied: return "not applied";
    case Status::unknown: break;
  }
  return "outcome unknown";
}

}  // namespace

std::string Operation::to_string() const {
  const auto or_absent = [](const std::string& text) { return text.empty() ? "absent" : text; };
  std::string request = value.empty() ? "delete" : "put " + value;
  if (!is_write()) request = "get -> " + or_absent(value);
  if (expected) request += " if " + or_absent(*expected);
  return fmt::format("{:>7} to {:>7} s  {:<24} {:<16} {}", seconds_text(start), seconds_text(end),
                     request, status_text(status), details);
}

std::string Violation::to_string() const {
  std::string text = reason;
  for (const Operation& operation : evidence) text += "\n    " + operation.to_string();
  return text;
}

std::optional<Violation> check_linearizable(KeyHistory history, std::size_t max_states) {
  std::ranges::stable_sort(history, {}, &Operation::start);
  const Verdict verdict = LinearizationSearch(history).run(max_states);
  if (verdict == Verdict::linearizable) return std::nullopt;
  if (verdict == Verdict::too_many_states) {
    return Violation{"G1 is unchecked: the history has too many concurrent operations", {}};
  }
  return Violation{"G1: no order of these operations explains their results",
                   minimize(std::move(history), max_states)};
}

std::optional<Violation> check_failed_writes(const KeyHistory& history) {
  for (const Operation& observer : history) {
    if (observer.status != Status::ok || (observer.is_write() && !observer.expected)) continue;
    if (auto violation = check_observation(observer, history)) return violation;
  }
  return std::nullopt;
}

}  // namespace godwit::sim
