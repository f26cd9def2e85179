#pragma once

#include <string>

#include "store/s3/s3_client.h"
#include "store/store.h"

namespace godwit::s3 {

/// Describes the object that a write with a lost response would have created.
struct ExpectedObject {
  std::string etag;               ///< ETag of the data sent; if empty, nothing can be confirmed
  std::optional<MonoTime> since;  ///< start of the call; nullopt accepts an object of any age
};

/// Returns true if the object in a HEAD response is not older than `since`, by the service's clock.
[[nodiscard]] bool is_written_since(World& world, const http::Headers& headers, MonoTime since);

/// Resolves an in-doubt write with a HEAD. The write succeeded if the object has the expected ETag
/// and, by the service's clock, is not older than `since`. Returns the ETag in that case and
/// `error` otherwise: a missing object may still appear, and a different object may have replaced
/// this write. Cannot distinguish concurrent writers of identical data.
[[nodiscard]] Task<PutResult> resolve_in_doubt_write(Client& client, const Context& context,
                                                     const std::string& key,
                                                     const ExpectedObject& expected, Error error);

}  // namespace godwit::s3
