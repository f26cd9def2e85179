#pragma once

#include "daemon/service/api.h"
#include "objects/bucket.h"

namespace godwit::daemon {

/// Returns the lookup of S3 buckets in the group of `call`, which must outlive the result.
[[nodiscard]] objects::FindBucket bucket_finder(const Call& call);

}  // namespace godwit::daemon
