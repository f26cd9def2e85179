#pragma once

#include <array>
#include <bit>
#include <cstdint>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

namespace godwit::log::model {

/// A set of the numbers from 0 to 7, such as stores or bodies.
using Set = std::uint8_t;
constexpr Set only(std::uint8_t member) { return Set(1U << member); }
constexpr bool has(Set set, std::uint8_t member) { return (set & only(member)) != 0; }
constexpr bool includes(Set set, Set subset) { return (subset & ~set) == 0; }

struct Exploration {
  std::size_t states = 0;
  std::string violation = {};  ///< the broken rule and a shortest history; empty if there is none
};

/// Events, each with the state after the event.
template <class State>
using Successors = std::vector<std::pair<const char*, State>>;

/// Visits all states of a model, breadth first. `State` consists of bytes, and the model provides:
///
///   progress(state)      the steps that need no fault and no client
///   disturbances(state)  all other steps
///   broken_rule(state)   the invariant that the state breaks, or null
///   is_final(state)      true if the model may stop in that state
///
/// Besides the invariants, checks that a schedule without disturbances ends from every state.
template <class State, class Model>
class Search {
 public:
  explicit Search(const Model& model) : model_(model) {}

  Exploration run(const State& first) && {
    visit(first, "", 0);
    for (std::size_t i = 0; i < nodes_.size(); ++i) {
      const State state = nodes_[i].state;
      if (const char* const rule = model_.broken_rule(state)) return report(rule, i);
      const Successors<State> steps = model_.progress(state);
      if (steps.empty() && !model_.is_final(state)) return report("the work stops early", i);
      for (const auto& [event, next] : steps) nodes_[i].follower = visit(next, event, i);
      for (const auto& [event, next] : model_.disturbances(state)) visit(next, event, i);
    }
    constexpr int kMaxSteps = 100;
    for (std::size_t i = 0; i < nodes_.size(); ++i) {
      int steps = 0;
      for (std::size_t at = i; at != kEnd && steps < kMaxSteps; ++steps) at = nodes_[at].follower;
      if (steps == kMaxSteps) return report("the work never ends", i);
    }
    return {nodes_.size()};
  }

 private:
  static constexpr std::size_t kEnd = ~std::size_t{0};
  using Bytes = std::array<char, sizeof(State)>;
  struct Hash {
    std::size_t operator()(const Bytes& bytes) const {
      return std::hash<std::string_view>()({bytes.data(), bytes.size()});
    }
  };
  struct Node {
    State state;
    const char* event = nullptr;
    std::size_t parent = 0;
    std::size_t follower = kEnd;  ///< the last state that `progress` offers
  };

  std::size_t visit(const State& state, const char* event, std::size_t parent) {
    const auto [entry, is_new] = indexes_.try_emplace(std::bit_cast<Bytes>(state), nodes_.size());
    if (is_new) nodes_.push_back({state, event, parent});
    return entry->second;
  }

  [[nodiscard]] Exploration report(const std::string& rule, std::size_t index) const {
    std::string history;
    for (; index != 0; index = nodes_[index].parent)
      history.insert(0, std::string("\n  ") + nodes_[index].event);
    return {nodes_.size(), rule + ":" + history};
  }

  const Model& model_;
  std::vector<Node> nodes_;
  std::unordered_map<Bytes, std::size_t, Hash> indexes_;
};

}  // namespace godwit::log::model
