#pragma once

#include <memory>

#include "store/s3/s3_client.h"
#include "store/store.h"

namespace godwit::s3 {

/// Lists a bucket in bytewise key order.
///
/// Some services list folder by folder: "a/x" comes before "a-b", although '-' sorts before '/'.
/// One extra request at the first key with a '/' detects the order, and the client remembers the
/// result. For such a service, each folder is read whole (up to `kMaxFolderEntries` entries) and
/// sorted locally.
[[nodiscard]] std::unique_ptr<Listing> make_listing(Client& client, const ListOptions& options);

inline constexpr std::size_t kMaxFolderEntries = 1'000'000;

}  // namespace godwit::s3
