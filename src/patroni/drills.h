#pragma once

#include <cstdint>
#include <nlohmann/json.hpp>
#include <optional>
#include <vector>

#include "patroni/state.h"

namespace godwit::patroni {

/// A failover that somebody has caused to see that it works.
struct Drill {
  WallTime when{};
  std::uint32_t timeline = 0;  ///< that began with it
  Duration silence{};          ///< from the last commit before it to the first one after it
  std::uint64_t lost = 0;      ///< commits that had been acknowledged
};

/// Patroni's dynamic configuration; an empty object where it has none. Pure.
[[nodiscard]] nlohmann::json settings_of(const State& state);

// Drills are kept there, so that each node knows of them. Patroni leaves alone what is not its own.
// Pure.

/// The oldest first.
[[nodiscard]] std::vector<Drill> drills_of(const nlohmann::json& settings);
/// What `MemberApi::configure` is to be given, so that `drill` is kept, and a few older ones.
[[nodiscard]] nlohmann::json with_drill(const nlohmann::json& settings, const Drill& drill);

}  // namespace godwit::patroni
