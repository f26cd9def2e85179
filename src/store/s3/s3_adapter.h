#pragma once

#include "store/s3/s3_client.h"
#include "store/store.h"

namespace godwit::s3 {

/// Sends `call`, which is written for plain S3, in the dialect of the client's service. Learns from
/// a refusal, and repeats the request. The response's ETag is a hash of the content, or does not
/// look like one. README.md lists the adaptations.
/// Errors: as for `Client::send_as_is`; unavailable if a repetition needs a body that was consumed.
[[nodiscard]] Task<http::Response> send_adapted(const Context& context, Client& client,
                                                const Call& call);

/// Returns the ETag of the object that a copy or a completion has just written.
[[nodiscard]] Task<PutResult> read_written_etag(const Context& context, Client& client,
                                                const std::string& key);

/// Renames the x-amz-* headers of a request with a generation precondition to x-goog-*, because
/// Google Cloud Storage rejects a mix of both. Call this before signing.
void use_one_header_prefix(http::Headers& headers);

}  // namespace godwit::s3
