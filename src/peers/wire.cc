#include "peers/wire.h"

#include <fmt/format.h>

#include "base/integer.h"

namespace godwit::peers {

Result<void> check_protocols(std::string_view header, http::ProtocolRange own) {
  const std::size_t dash = header.find('-');
  const auto oldest = parse_integer<std::uint32_t>(header.substr(0, dash));
  const auto newest = parse_integer<std::uint32_t>(header.substr(dash + 1));
  if (oldest && newest && *oldest <= own.newest && own.oldest <= *newest) return {};
  const std::string caller =
      oldest && newest ? fmt::format("{} to {}", *oldest, *newest) : "names no version";
  return needs_upgrade(
      fmt::format("the node supports protocol versions {} to {}, but its caller {}", own.oldest,
                  own.newest, caller));
}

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
