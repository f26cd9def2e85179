#include "peers/wire.h"

#include <fmt/format.h>

#include "base/integer.h"

namespace godwit::peers {

Result<http::ProtocolRange> own_protocols(World& world) {
  const auto limit = world.environment("GODWIT_MAX_PROTOCOL");
  if (!limit) return kProtocols;
  const std::uint32_t newest = parse_integer<std::uint32_t>(*limit).value_or(0);
  if (newest < kProtocols.oldest || newest > kProtocols.newest) {
    return fail(Code::invalid_argument, fmt::format("GODWIT_MAX_PROTOCOL must be between {} and {}",
                                                    kProtocols.oldest, kProtocols.newest));
  }
  return http::ProtocolRange{kProtocols.oldest, newest};
}

Result<void> check_protocols(std::string_view header, http::ProtocolRange own) {
  const std::size_t dash = header.find('-');
  const auto oldest = parse_integer<std::uint32_t>(header.substr(0, dash));
  const auto newest = parse_integer<std::uint32_t>(header.substr(dash + 1));
  if (oldest && newest && *oldest <= own.newest && own.oldest <= *newest) return {};
  // Versions up to 10 did not send the header.
  const std::string caller =
      oldest && newest ? fmt::format("{} to {}", *oldest, *newest) : "10 or older";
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
