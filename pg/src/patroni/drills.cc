#include "patroni/drills.h"

#include <utility>

#include "patroni/json.h"
#include "world/wall_time.h"

namespace godwit::patroni {
namespace {

using nlohmann::json;

constexpr std::size_t kMaxDrills = 20;

/// Returns the stored drill array, or an empty array.
json list_of(const json& settings) {
  const auto ours = settings.find("godwit");
  if (ours == settings.end() || !ours->is_object()) return json::array();
  const auto drills = ours->find("drills");
  return drills == ours->end() || !drills->is_array() ? json::array() : *drills;
}

}  // namespace

json settings_of(const State& state) {
  json settings = json::parse(state.settings, nullptr, false);
  return settings.is_object() ? std::move(settings) : json::object();
}

std::vector<Drill> drills_of(const json& settings) {
  std::vector<Drill> drills;
  for (const json& each : list_of(settings)) {
    if (!each.is_object()) continue;
    drills.push_back({.when = wall_time(std::chrono::seconds(number_of(each, "time")), {}),
                      .timeline = static_cast<std::uint32_t>(number_of(each, "timeline")),
                      .outage = std::chrono::milliseconds(number_of(each, "silence_ms")),
                      .lost = static_cast<std::uint64_t>(number_of(each, "lost_commits"))});
  }
  return drills;
}

json with_drill(const json& settings, const Drill& drill) {
  using std::chrono::duration_cast;
  json drills = list_of(settings);
  drills.push_back(
      {{"time", duration_cast<std::chrono::seconds>(drill.when.time_since_epoch()).count()},
       {"timeline", drill.timeline},
       {"silence_ms", duration_cast<std::chrono::milliseconds>(drill.outage).count()},
       {"lost_commits", drill.lost}});
  while (drills.size() > kMaxDrills) drills.erase(drills.begin());
  return {{"godwit", {{"drills", std::move(drills)}}}};
}

}  // namespace godwit::patroni
