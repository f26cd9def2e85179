#pragma once

#include "base/described.h"
#include "catalog/rules.h"

/// The binary encoding of write IDs (dots) and version vectors, for the catalog and for peers.
namespace godwit {

namespace catalog {
BOOST_DESCRIBE_STRUCT(Dot, (), (replica, counter))
}

template <>
struct Packed<catalog::VersionVector> {
  static void add(Packer& packer, const catalog::VersionVector& clock) {
    pack_into(packer, clock.dots());
  }
  [[nodiscard]] static bool read(Unpacker& packed, catalog::VersionVector& clock) {
    catalog::Dot dot;
    for (auto left = packed.number(); left > 0 && unpack_from(packed, dot); --left)
      clock.raise(dot);
    return true;
  }
};

}  // namespace godwit
