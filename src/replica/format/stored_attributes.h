#pragma once

#include <string_view>

#include "catalog/rules.h"
#include "store/object.h"

/// Keeps a copy of a version's checksums, part sizes and ETag in its object's metadata, so that a
/// catalog that is rebuilt from one store shows clients the same values.
namespace godwit::replica {

/// Adds to `metadata` the values in `content` that an object of `size` bytes would not reveal.
/// Leaves out what would exceed S3's limit on metadata: first the parts' checksums, then the parts'
/// sizes, then everything. Call this after `put_stamp`.
void store_attributes(Metadata& metadata, std::string_view key, Bytes size,
                      const catalog::Content& content);

/// Sets the values in `content` that `store_attributes` has added to `object`, if they are valid.
void restore_attributes(const ObjectInfo& object, catalog::Content& content);

}  // namespace godwit::replica
