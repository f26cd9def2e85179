#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "godwit/merge.h"
#include "godwit/types.h"

// Which entries are committed. All functions are pure.
//
// An entry is committed once the primary and enough targets are complete up to that entry or a
// later one. "Enough" has two forms. In `semi_sync` mode, any *quorum* of targets suffices. In
// `sync` mode and with `degrade`, a record in the log names the *members* that commits wait for.
namespace godwit::log {

using Names = std::vector<std::string>;

[[nodiscard]] inline bool has_name(const Names& names, const std::string& name) {
  return std::ranges::find(names, name) != names.end();
}

struct Policy {
  Mode mode = Mode::async;
  std::size_t min_sync_replicas = 1;
  bool degrades = false;
  bool fails_over = true;  ///< automatically
  bool replays = false;    ///< The user accepts that stores diverge.
  /// How long the existing buckets refuse writes after a failover that may have lost some.
  Duration pause_after_loss{};
  /// Decides about other programs' writes at the targets. Absent if no target submits any.
  std::optional<ConflictPolicy> on_conflict = {};
  Merger merger = {};  ///< for ConflictPolicy::merge

  /// A write that has waited for a target may have failed for its client, so is never replayed.
  [[nodiscard]] bool replays_writes() const { return replays && mode == Mode::async; }
  [[nodiscard]] Duration write_pause() const { return replays ? Duration() : pause_after_loss; }
  [[nodiscard]] bool may_commit_alone() const { return mode == Mode::async || degrades; }
  [[nodiscard]] bool has_quorum() const { return mode == Mode::semi_sync && !degrades; }
  [[nodiscard]] bool has_members() const { return mode != Mode::async && !has_quorum(); }
};

/// The index up to which each target is complete in the present epoch, by name.
using Completion = std::map<std::string, std::uint64_t>;

/// Returns the last index that `quorum` of the `targets` have.
[[nodiscard]] inline std::uint64_t quorum_index(const Completion& targets, std::size_t quorum) {
  std::vector<std::uint64_t> indexes;
  for (const auto& [name, index] : targets) indexes.push_back(index);
  std::ranges::sort(indexes, std::greater());
  return quorum <= indexes.size() ? indexes[quorum - 1] : 0;
}

/// The members from the entry `index` on.
struct Membership {
  std::uint64_t index = 0;
  Names members;
};

/// Returns the last index up to `own` that all the members of that index have. A change of the
/// members thereby commits the entries before it. REQUIRES: `changes` is in order.
[[nodiscard]] inline std::uint64_t members_index(const Completion& targets,
                                                 std::span<const Membership> changes,
                                                 std::uint64_t own) {
  std::uint64_t last = own;
  for (std::size_t i = changes.size(); i > 0; --i) {
    const auto& [first, members] = changes[i - 1];
    std::uint64_t index = last;
    for (const std::string& member : members) index = std::min(index, targets.at(member));
    if (index >= first) return index;
    last = std::min(last, first - 1);
  }
  return 0;
}

}  // namespace godwit::log
