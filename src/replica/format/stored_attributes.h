#pragma once

#include <string_view>

#include "catalog/rules.h"
#include "replica/format/stamp.h"
#include "transfer/verified_body.h"

/// Keeps a copy of a version's checksums, part sizes and ETag in its object's metadata, so that a
/// catalog that is rebuilt from one store shows clients the same values.
namespace godwit::replica {

/// Adds to `metadata` the values in `content` that an object of `size` bytes would not reveal.
/// Leaves out what would exceed S3's limit on metadata: first the parts' checksums, then the parts'
/// sizes, then everything. The block checksums are merged until they fit the remaining space. Call
/// this after `put_stamp`.
void store_attributes(Metadata& metadata, std::string_view key, Bytes size,
                      const catalog::Content& content);

/// Sets the values in `content` that `store_attributes` has added to `object`, if they are valid.
void restore_attributes(const ObjectInfo& object, catalog::Content& content);

/// Records the checksums of a client's write in `content`.
void set_checksums(catalog::Content& content, const transfer::BlockChecksums& checksums);
/// Returns the checksums in `content`, which may be null, for an object of `size` bytes.
[[nodiscard]] transfer::BlockChecksums checksums_in(const catalog::Content* content, Bytes size);
/// Returns the checksums that `object`, which godwit has written to `store`, carries itself. The
/// MD5 in an ETag is the last resort, because it has no blocks and costs 16 times as much CPU time.
[[nodiscard]] transfer::Checksums checksums_in(const Store& store, const ObjectInfo& object);
/// Returns the best checksums for `object`, which holds `version` in `store`. Another program's
/// object has none until its first copy.
[[nodiscard]] transfer::Checksums recorded_checksums(const Store& store, const Owner& owner,
                                                     const catalog::Version& version,
                                                     const ObjectInfo& object);

}  // namespace godwit::replica
