#pragma once

#include <string>
#include <string_view>

#include "objects/bucket.h"

/// The settings that restrict a bucket's policy and ACLs: the public access block and the ownership
/// controls. All functions are pure.
/// Source: docs.aws.amazon.com, Amazon S3 User Guide, "Blocking public access".
namespace godwit::objects {

inline constexpr S3Code kAclConflictsWithOwnership{400, "InvalidBucketAclWithObjectOwnership"};
/// The object ownership that disables ACLs. The other values have no effect, because an object
/// always belongs to its bucket.
inline constexpr std::string_view kOwnerEnforced = "BucketOwnerEnforced";

/// Returns the restrictions in a bucket's record. An unreadable setting restricts everything.
[[nodiscard]] AccessLimits access_limits_in(const Fields& fields);
/// Checks that an ACL may become public. Errors: AccessControlListNotSupported; AccessDenied.
[[nodiscard]] S3Result<void> check_public_acl(const AccessLimits& limits);
/// Checks that the other settings in `fields` permit the normalized `text` for `setting`.
/// Errors: those of `check_public_acl`; InvalidBucketAclWithObjectOwnership.
[[nodiscard]] S3Result<void> check_access_limits(const Fields& fields, const std::string& bucket,
                                                 BucketSetting setting, std::string_view text);

/// Returns the bucket's `record` without the public access that `other`, a diverged record of the
/// same bucket, has taken away. Never grants anything.
[[nodiscard]] std::string without_revoked_access(const std::string& bucket,
                                                 const std::string& record,
                                                 const std::string& other);

[[nodiscard]] S3Result<std::string> normalize_access_block(std::string_view xml,
                                                           const std::string& bucket);
inline constexpr BucketSetting kAccessBlockSetting{
    "public_access_block", {404, "NoSuchPublicAccessBlockConfiguration"}, normalize_access_block};

/// Returns the <OwnershipControls> for an object ownership. Errors: InvalidArgument.
[[nodiscard]] S3Result<std::string> ownership_document(std::string_view ownership);
[[nodiscard]] S3Result<std::string> normalize_ownership(std::string_view xml,
                                                        const std::string& bucket);
inline constexpr BucketSetting kOwnershipSetting{
    "ownership_controls", {404, "OwnershipControlsNotFoundError"}, normalize_ownership};

}  // namespace godwit::objects
