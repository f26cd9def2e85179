#pragma once

#include <memory>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "node/session/session.h"
#include "node/threads/handle.h"
#include "node/threads/stop_scope.h"

// Object operations on an open session. They apply the session's default timeout and region; see
// ReplicatedStore for their effects and errors. Reference arguments must outlive the task.
// `stop` cancels the task. Thread safety: engine thread only.
namespace godwit::node {

/// The number of bytes that a streaming transfer passes between threads at a time.
inline constexpr std::size_t kChunkSize = 256 * kKiB;

/// Rejects the keys of system records and upload parts, which a group would serve.
[[nodiscard]] Result<void> check_readable(const std::string& key);
/// Rejects such a prefix, and the options that apply only to a single object.
[[nodiscard]] Result<void> check_listing(const ListRange& range, const ReadOptions& options);
/// Fails with limit_exceeded if a body of `size` bytes may not be read into memory.
[[nodiscard]] Result<void> check_body_size(Bytes size, Bytes max_size);

[[nodiscard]] Task<Receipt> put_object(Session& session, const std::string& key,
                                       std::string_view body, const WriteOptions& options,
                                       std::stop_token stop = {});
[[nodiscard]] Task<Receipt> remove_object(Session& session, const std::string& key,
                                          const WriteOptions& options, std::stop_token stop = {});
[[nodiscard]] Task<Object> get_object(Session& session, const std::string& key,
                                      const ReadOptions& options, std::stop_token stop = {});
[[nodiscard]] Task<Head> head_object(Session& session, const std::string& key,
                                     const ReadOptions& options, std::stop_token stop = {});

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

/// Returns the first `max_entries` entries of a listing.
[[nodiscard]] Task<std::vector<ListEntry>> list_objects(Session& session, const ListRange& range,
                                                        std::size_t max_entries,
                                                        const ReadOptions& options);

/// Reads a whole body of known `size` into a buffer of exactly that size.
/// Errors: limit_exceeded if `size` exceeds `max_size`; the body's errors.
[[nodiscard]] Task<std::string> read_whole(Body& body, Bytes size, Bytes max_size);

}  // namespace godwit::node
