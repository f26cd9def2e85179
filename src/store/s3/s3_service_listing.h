#pragma once

#include <memory>

#include "store/s3/s3_buckets.h"

namespace godwit::s3 {

/// Lists a whole service, bucket by bucket. `buckets` must outlive the listing.
[[nodiscard]] std::unique_ptr<Listing> list_service(BucketSet& buckets, const ListOptions& options);

}  // namespace godwit::s3
