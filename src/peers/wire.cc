#include "peers/wire.h"

#include <fmt/format.h>

namespace godwit::peers {

std::unexpected<Error> needs_upgrade(std::string message) {
  return fail(Error(Code::unsupported, std::move(message)).with_hint("upgrade the older node"));
}

std::string describe_difference(const Settings& here, const Settings& there) {
  std::vector<std::string> differences;
  for (const auto& [name, value] : here) {
    const auto other = there.find(name);
    if (other == there.end() || other->second == value) continue;
    differences.push_back(
        fmt::format("{} is '{}' here, and '{}' there", name, value, other->second));
  }
  return fmt::to_string(fmt::join(differences, "; "));
}

}  // namespace godwit::peers
