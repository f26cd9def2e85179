#pragma once

#include <cstdint>
#include <nlohmann/json.hpp>
#include <vector>

#include "patroni/state.h"

namespace godwit::patroni {

/// The record of a deliberate test failover.
struct Drill {
  WallTime when{};
  std::uint32_t timeline = 0;  ///< the timeline that the failover started
  Duration outage{};           ///< how long commits were interrupted
  std::uint64_t lost = 0;      ///< acknowledged commits that were lost
};

/// Returns Patroni's dynamic configuration, or an empty object if there is none.
[[nodiscard]] nlohmann::json settings_of(const State& state);

// Drill results are stored in Patroni's dynamic configuration, which all nodes can read.

/// Returns the recorded drills, oldest first.
[[nodiscard]] std::vector<Drill> drills_of(const nlohmann::json& settings);
/// Returns a patch for `MemberApi::configure` that appends `drill` and keeps the latest records.
[[nodiscard]] nlohmann::json with_drill(const nlohmann::json& settings, const Drill& drill);

}  // namespace godwit::patroni
