#pragma once

#include <algorithm>
#include <compare>
#include <cstdint>
#include <optional>
#include <ranges>
#include <span>

// Positions in a log, and histories of epochs. Like Kafka's leader epochs (KIP-101), two histories
// show where their logs have diverged, without any entry being read.
namespace godwit::log {

/// The tenure of one primary. Processes with different stores can choose the same number, so
/// only the random ID identifies an epoch.
struct Epoch {
  std::uint64_t number = 0;
  std::uint64_t id = 0;
  auto operator<=>(const Epoch&) const = default;
};

/// Identifies an entry. Indexes count all entries of a log, and continue across epochs.
struct Position {
  Epoch epoch;
  std::uint64_t index = 0;
  auto operator<=>(const Position&) const = default;
};

/// The last position of each epoch of a log, oldest first. The last element is the log's end.
using History = std::span<const Position>;

/// Returns true if the log with `history` contains the entry at `position`.
[[nodiscard]] constexpr bool contains(History history, const Position& position) {
  const auto end = std::ranges::find(history, position.epoch, &Position::epoch);
  return end != history.end() && position.index <= end->index;
}

/// Returns the last position in both logs, or nothing if the logs share no epoch.
[[nodiscard]] constexpr std::optional<Position> common_point(History one, History other) {
  for (const Position& end : std::views::reverse(one)) {
    const auto theirs = std::ranges::find(other, end.epoch, &Position::epoch);
    if (theirs != other.end()) return std::min(end, *theirs);
  }
  return std::nullopt;
}

}  // namespace godwit::log
