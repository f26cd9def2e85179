#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/result.h"
#include "godwit/version.h"

/// What the primary knows about the system record of a bucket (objects/buckets.h). The record is a
/// map of fields. Writing it creates the bucket, and deleting it deletes the bucket.
namespace godwit::replica {

inline constexpr std::string_view kBucketFolder = "buckets";

/// The field that distinguishes a bucket from earlier and later buckets of the same name. A folder
/// that no client has created as a bucket has the incarnation "".
inline constexpr const char* kIncarnationField = "incarnation";
/// The field, "GROUP/INCARNATION", of a record that stands for a bucket in another group.
inline constexpr const char* kPointerField = "points_to";

[[nodiscard]] std::string bucket_key(std::string_view name);

/// Returns the record of a bucket that is created at `time` in `epoch`.
[[nodiscard]] std::string new_bucket_record(std::uint32_t epoch, HybridTime time,
                                            const std::string& pointer = {});

[[nodiscard]] std::string incarnation_in(std::string_view record);

/// Returns true if `record` has a setting, which only an owner or an operator can make.
[[nodiscard]] bool has_settings(std::string_view record);

/// Returns the error for a write whose bucket has been deleted: not_found, or unavailable if the
/// name belongs to a new bucket. The reason is bucket_deleted.
[[nodiscard]] std::unexpected<Error> bucket_is_gone(Code code);

/// Returns the error, precondition_failed, for DeleteBucket::must_lack_settings.
[[nodiscard]] std::unexpected<Error> bucket_has_settings();

}  // namespace godwit::replica
