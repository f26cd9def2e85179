#pragma once

#include "http/transport.h"
#include "store/registry.h"

namespace godwit::s3 {

/// The `s3://BUCKET/PREFIX?endpoint=…` store, for any S3-compatible service. `transport` must
/// outlive the stores.
[[nodiscard]] SchemeInfo s3_scheme(http::Transport& transport);

/// The protocol's maximum lifetime of a presigned URL.
inline constexpr Duration kLongestLink = std::chrono::days(7);

/// Returns a presigned GET URL, valid for `lifetime` or until temporary credentials expire.
/// Errors: invalid_argument for a lifetime under a second or over `kLongestLink`; not_found;
/// unsupported for a non-S3 store, an anonymous store, or a store that compresses or encrypts.
[[nodiscard]] Task<std::string> presign_get(const Context& context, Store& store,
                                            const std::string& key, Duration lifetime);

}  // namespace godwit::s3
