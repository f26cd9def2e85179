#pragma once

#include "base/described.h"
#include "catalog/rows.h"

/// The binary encoding of write IDs, version vectors and contents in catalog rows.
namespace godwit {

namespace catalog {
BOOST_DESCRIBE_STRUCT(Dot, (), (replica, counter))
BOOST_DESCRIBE_STRUCT(Content, (),
                      (etag, is_rebuilt, attributes, value, region, replaced, label, crc, blocks))
BOOST_DESCRIBE_STRUCT(Timeline, (), (writes, unfinished, end, epoch))
BOOST_DESCRIBE_STRUCT(CutState, (),
                      (timeline, ahead_after, is_sealed, is_recorded, is_rebuilt, is_torn))
}  // namespace catalog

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

template <>
struct Packed<catalog::SharedContent> {
  static void add(Packer& packer, const catalog::SharedContent& content) {
    pack_into(packer, content != nullptr);
    if (content) pack_into(packer, *content);
  }
  [[nodiscard]] static bool read(Unpacker& packed, catalog::SharedContent& content) {
    if (packed.number() == 0) return true;
    const auto fields = std::make_shared<catalog::Content>();
    content = fields;
    return unpack_from(packed, *fields);
  }
};

}  // namespace godwit
