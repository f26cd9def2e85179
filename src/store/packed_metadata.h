#pragma once

#include <array>

#include "base/packing.h"
#include "store/object.h"

namespace godwit {

/// The text fields of `Metadata`, in their serialized order.
inline constexpr std::array kMetadataTextFields = {
    &Metadata::content_type,     &Metadata::cache_control,    &Metadata::content_disposition,
    &Metadata::content_encoding, &Metadata::content_language, &Metadata::expires,
    &Metadata::storage_class};

/// Serializes all fields of `metadata`, including empty fields.
void pack(Packer& into, const Metadata& metadata);
[[nodiscard]] Metadata unpack_metadata(Unpacker& from);

}  // namespace godwit
