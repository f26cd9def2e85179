#pragma once

#include <string>

#include "objects/buckets.h"

namespace godwit::objects {

/// Checks that a request which has found nothing in `bucket` has searched the right group. This
/// node may not know yet that the name has passed to a bucket in another group. Reads the bucket's
/// record. Errors: NoSuchBucket; 503 if the name belongs to a new bucket; those of the group.
[[nodiscard]] S3Task<void> confirm_miss(Buckets& buckets, const Bucket& bucket,
                                        const RequestId& request_id);

}  // namespace godwit::objects
