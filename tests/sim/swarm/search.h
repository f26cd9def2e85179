#pragma once

#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "sim/swarm/model.h"

namespace godwit::swarm {

/// An operation, and the constraints on its place in a linearization.
struct Candidate {
  const Operation* operation = nullptr;
  Duration earliest{};       ///< the operation follows all required operations that ended earlier
  bool is_optional = false;  ///< the operation may never take effect
  /// G2: an optional operation cannot follow any of these candidates, given by their indexes.
  std::vector<std::size_t> precedes = {};
  bool is_unseen = false;    ///< a plain put whose content no response shows
  bool is_observer = false;  ///< an object request, which only reads the state of its bucket
  Duration latest = Duration::max();  ///< an optional operation takes effect by then, or never
  bool may_overtake = false;          ///< G2 does not apply
};

/// The furthest point that a failed search has reached.
struct DeadEnd {
  const Operation* operation = nullptr;  ///< null if the search exceeded its limit
  std::string reason = {};               ///< why the model cannot explain `operation`
  std::string state = {};                ///< of the model at that point
};

/// A depth-first search for an order of operations that `Model` explains (see model.h), in which
/// each operation takes effect between its request and its response. Visits each state once.
///
/// Sources: Wing, Gong: "Testing and Verifying Concurrent Objects", JPDC 1993. Lowe: "Testing for
/// Linearizability", CCPE 2017.
template <class Model>
class Search {
 public:
  static constexpr std::size_t kMaxStates = 2'000'000;

  /// REQUIRES: `candidates` are sorted by `earliest`. Both arguments outlive the search.
  Search(const Model& model, const std::vector<Candidate>& candidates)
      : model_(model), candidates_(candidates) {}

  /// Returns nullopt if there is such an order.
  [[nodiscard]] std::optional<DeadEnd> run() {
    std::vector<Prefix> stack{{.is_used = std::string(candidates_.size(), 0)}};
    std::set<Prefix> visited;
    DeadEnd furthest;
    while (!stack.empty()) {
      const auto [prefix, is_new] = visited.insert(std::move(stack.back()));
      stack.pop_back();
      if (!is_new) continue;
      if (visited.size() > kMaxStates)
        return DeadEnd{.reason = "the history is too complex to check"};
      const Operation* const due = next_to_end(*prefix);
      if (due == nullptr) return std::nullopt;
      // Of equally long prefixes, the first has the fewest optional operations, so report that one.
      if (furthest.operation == nullptr || due->end > furthest.operation->end) {
        const auto step = model_.next(prefix->state, *due);
        if (!step) furthest = {due, std::string(step.error()), Model::describe(prefix->state)};
      }
      std::vector<Prefix> longer = extensions(*prefix, due->end);
      stack.insert(stack.end(), std::move_iterator(longer.rbegin()),
                   std::move_iterator(longer.rend()));
    }
    return furthest;
  }

 private:
  /// The beginning of a linearization. Equal prefixes have the same continuations.
  struct Prefix {
    std::string is_used;  ///< for each candidate: has it taken effect, or can it no longer?
    typename Model::State state = {};
    auto operator<=>(const Prefix&) const = default;
  };

  /// Returns the pending required operation that ends first, or null.
  [[nodiscard]] const Operation* next_to_end(const Prefix& prefix) const {
    const Operation* first = nullptr;
    for (std::size_t i = 0; i < candidates_.size(); ++i) {
      const Candidate& candidate = candidates_[i];
      if (first != nullptr && candidate.earliest > first->end) break;
      if (prefix.is_used[i] != 0 || candidate.is_optional) continue;
      if (first == nullptr || candidate.operation->end < first->end) first = candidate.operation;
    }
    return first;
  }

  /// Returns the prefixes with one more operation, the most promising first.
  [[nodiscard]] std::vector<Prefix> extensions(const Prefix& prefix, Duration horizon) const {
    std::vector<Prefix> required;
    std::vector<Prefix> optional;
    for (std::size_t i = 0; i < candidates_.size() && candidates_[i].earliest <= horizon; ++i) {
      if (prefix.is_used[i] != 0) continue;
      const Candidate& candidate = candidates_[i];
      if (candidate.is_optional && has_twin(prefix, i, horizon)) continue;
      auto states = model_.next(prefix.state, *candidate.operation);
      if (!states) continue;
      const bool is_read = candidate.is_observer || !candidate.operation->is_write() ||
                           !candidate.operation->is_ok();
      for (auto& state : *states) {
        const bool is_unchanged = state == prefix.state;
        if (is_unchanged && candidate.is_optional) continue;
        Prefix longer{mark_used(prefix.is_used, i), std::move(state)};
        // A read that matches now gains nothing from waiting, unless it rules out a write.
        if (is_unchanged && is_read && longer.is_used.compare(0, i, prefix.is_used, 0, i) == 0)
          return {std::move(longer)};
        (candidate.is_optional ? optional : required).push_back(std::move(longer));
      }
    }
    std::ranges::move(optional, std::back_inserter(required));
    return required;
  }

  /// Returns true if an equal optional request can take effect instead, and cannot wait longer.
  [[nodiscard]] bool has_twin(const Prefix& prefix, std::size_t index, Duration horizon) const {
    const Candidate& own = candidates_[index];
    if (own.operation->is_ok()) return false;
    for (std::size_t i = 0; i < candidates_.size() && candidates_[i].earliest <= horizon; ++i) {
      const Candidate& other = candidates_[i];
      const bool is_more_urgent =
          std::pair(other.precedes.size(), index) > std::pair(own.precedes.size(), i);
      if (prefix.is_used[i] == 0 && other.is_optional && is_more_urgent &&
          other.latest <= own.latest && !other.operation->is_ok() && are_alike(own, other)) {
        return true;
      }
    }
    return false;
  }

  [[nodiscard]] static bool are_alike(const Candidate& one, const Candidate& other) {
    return (one.is_unseen && other.is_unseen) || one.operation->request == other.operation->request;
  }

  [[nodiscard]] std::string mark_used(std::string is_used, std::size_t index) const {
    is_used[index] = 1;
    for (std::size_t i = 0; i < index; ++i) {
      if (std::ranges::binary_search(candidates_[i].precedes, index) ||
          candidates_[i].latest < candidates_[index].earliest)
        is_used[i] = 1;
    }
    return is_used;
  }

  const Model& model_;
  const std::vector<Candidate>& candidates_;
};

}  // namespace godwit::swarm
