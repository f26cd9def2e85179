#pragma once

#include "base/described.h"
#include "catalog/rules.h"

/// How dots and clocks are packed, in rows and between nodes.
namespace godwit {

namespace catalog {
BOOST_DESCRIBE_STRUCT(Dot, (), (replica, counter))
}

template <>
struct Packed<catalog::Clock> {
  static void add(Packer& packer, const catalog::Clock& clock) { pack_into(packer, clock.dots()); }
  [[nodiscard]] static bool read(Unpacker& packed, catalog::Clock& clock) {
    catalog::Dot dot;
    for (auto left = packed.number(); left > 0 && unpack_from(packed, dot); --left)
      clock.raise(dot);
    return true;
  }
};

}  // namespace godwit
