#pragma once

#include "base/packing.h"
#include "store/object.h"

namespace godwit {

/// Serializes all fields of `metadata`, including empty fields.
void pack(Packer& into, const Metadata& metadata);
[[nodiscard]] Metadata unpack_metadata(Unpacker& from);

}  // namespace godwit
