#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "base/checksum.h"
#include "world/world.h"

namespace godwit {

/// Returns `size` cryptographically secure random bytes in hexadecimal, for a password or a token.
[[nodiscard]] inline std::string new_secret(World& world, std::size_t size = 20) {
  std::vector<std::byte> bytes(size);
  world.fill_secure_random(bytes);
  return to_hex(bytes);
}

}  // namespace godwit
