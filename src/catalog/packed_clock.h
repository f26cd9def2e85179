#pragma once

#include "base/described.h"
#include "catalog/rules.h"

/// The binary encoding of write IDs, version vectors and contents in catalog rows.
namespace godwit {

namespace catalog {
BOOST_DESCRIBE_STRUCT(Dot, (), (replica, counter))
BOOST_DESCRIBE_STRUCT(Content, (), (etag, is_rebuilt, attributes, value, region, replaced))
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
  static constexpr std::uint64_t kAbsent = 0;
  static constexpr std::uint64_t kPlain = 1;
  static constexpr std::uint64_t kLabelled = 2;

  static void add(Packer& packer, const catalog::SharedContent& content) {
    if (!content) return pack_into(packer, kAbsent);
    if (content->label.empty()) return pack_into(packer, kPlain, *content);
    pack_into(packer, kLabelled, *content, content->label);
  }
  [[nodiscard]] static bool read(Unpacker& packed, catalog::SharedContent& content) {
    const std::uint64_t kind = packed.number();
    if (kind == kAbsent) return true;
    const auto fields = std::make_shared<catalog::Content>();
    content = fields;
    return unpack_from(packed, *fields) && (kind == kPlain || unpack_from(packed, fields->label));
  }
};

}  // namespace godwit
