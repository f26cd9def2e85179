#pragma once

#include <memory>

#include "store/s3/s3_client.h"
#include "store/store.h"

namespace godwit::s3 {

/// A walk through a bucket in the order of the bytes of its keys.
///
/// Some services list folder by folder: what is in "a/" before "a-b", where a walk through keys has
/// '-' before '/'. Which kind a service is shows at the first key with a '/', by one request more;
/// from then on the client knows it. Such a bucket is read one folder after the other, each as a
/// whole (up to kMostInFolder entries), and sorted here.
[[nodiscard]] std::unique_ptr<Listing> make_listing(Client& client, const ListOptions& options);

inline constexpr std::size_t kMostInFolder = 1'000'000;

}  // namespace godwit::s3
