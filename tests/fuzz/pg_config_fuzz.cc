#include <cstdint>

#include "pg_config/config.h"
#include "support/must.h"
#include "support/sim/sim_world.h"

/// Checks that godwit-pg.toml is parsed into valid clusters, or rejected with the file name.
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace godwit;
  static SimWorld world(1);
  const std::string text(reinterpret_cast<const char*>(data), size);
  const auto parsed = pg::parse_config(world, text, "godwit-pg.toml");
  if (!parsed) {
    must(parsed.error().to_string().contains("godwit-pg.toml"));
    return 0;
  }
  for (const auto& cluster : parsed->clusters) must(patroni::check(cluster).has_value());
  return 0;
}
