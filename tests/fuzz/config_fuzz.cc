#include <cstdint>

#include "config/config.h"
#include "support/must.h"
#include "support/sim/sim_world.h"

/// Checks that a configuration is parsed, or rejected with the file name. Every parsed store has a
/// scheme, and every group is consistent.
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace godwit;
  static SimWorld world(1);
  const std::string text(reinterpret_cast<const char*>(data), size);
  const auto config = config::parse_config(world, text, "godwit.toml");
  if (!config) {
    must(config.error().to_string().find("godwit.toml") != std::string::npos);
    return 0;
  }
  for (const auto& [name, spec] : config->stores) must(!spec.scheme.empty());
  for (const GroupConfig& group : config->groups) must(group.validate().has_value());
  return 0;
}
