#pragma once

#include <memory>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "node/handle.h"
#include "node/session.h"
#include "node/stop_scope.h"

// Object operations on an open session. They apply the session's default timeout and region; see
// ReplicatedStore for their effects and errors. Reference arguments must outlive the task.
// Thread safety: engine thread only.
namespace godwit::node {

/// The number of bytes that a streaming transfer passes between threads at a time.
inline constexpr std::size_t kChunkSize = 256 * kKiB;

[[nodiscard]] Task<Receipt> put_object(Session& session, const std::string& key,
                                       std::string_view body, const WriteOptions& options);
[[nodiscard]] Task<Receipt> remove_object(Session& session, const std::string& key,
                                          const WriteOptions& options);
[[nodiscard]] Task<Object> get_object(Session& session, const std::string& key,
                                      const ReadOptions& options);
[[nodiscard]] Task<Head> head_object(Session& session, const std::string& key,
                                     const ReadOptions& options);

/// An object whose body is read in chunks.
struct OpenObject {
  struct Stream {
    StopScope scope;  ///< provides the cancellation context for reads of `body`
    std::unique_ptr<Body> body = {};
  };
  Head head;
  Handle<Stream> stream;
};
/// Opens an object for `read_chunk`. Has no timeout if `options.timeout` is 0. `stop` cancels both
/// this call and the later reads.
[[nodiscard]] Task<OpenObject> open_object(Session& session, const std::string& key,
                                           const ReadOptions& options, std::stop_token stop);
/// Fills `into` and returns the byte count, which is short only at the end of the body.
[[nodiscard]] Task<std::size_t> read_chunk(Session& session, const OpenObject& object,
                                           MutableByteSpan into);

[[nodiscard]] Result<Handle<Listing>> open_listing(Session& session, const ListRange& range,
                                                   const ReadOptions& options);
/// Returns the next entries, or none at the end of the listing.
[[nodiscard]] Task<std::vector<ListEntry>> next_page(Session& session,
                                                     const Handle<Listing>& listing,
                                                     const ReadOptions& options);
/// Returns the first `max_entries` entries of a listing.
[[nodiscard]] Task<std::vector<ListEntry>> list_objects(Session& session, const ListRange& range,
                                                        std::size_t max_entries,
                                                        const ReadOptions& options);

/// Reads a whole body of known `size` into a buffer of exactly that size.
/// Errors: limit_exceeded if `size` exceeds `max_size`; the body's errors.
[[nodiscard]] Task<std::string> read_whole(Body& body, Bytes size, Bytes max_size);

}  // namespace godwit::node
