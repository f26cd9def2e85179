#pragma once

#include <optional>

#include "http/sigv4.h"
#include "http/transport.h"
#include "world/context.h"

namespace godwit::s3 {

/// Credentials and their expiry time.
struct ExpiringCredentials {
  http::Credentials keys;
  WallTime expires = WallTime::max();
};

/// Fetches credentials from AWS_CONTAINER_CREDENTIALS_RELATIVE_URI or _FULL_URI, using the token in
/// AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE or AWS_CONTAINER_AUTHORIZATION_TOKEN. Returns nullopt if
/// neither URI is set.
/// Errors: invalid_argument for a missing token file, or for plain HTTP to another host (which
/// would expose the token); the service's error.
[[nodiscard]] Task<std::optional<ExpiringCredentials>> keys_of_container(
    const Context& context, http::Transport& transport);

/// Fetches credentials from the EC2 instance metadata service (IMDSv2). Returns nullopt if there is
/// no such service or AWS_EC2_METADATA_DISABLED is true.
[[nodiscard]] Task<std::optional<ExpiringCredentials>> keys_of_instance(const Context& context,
                                                                        http::Transport& transport);

/// Parses the response of either service, or the output of a `credential_process`.
/// Errors: permission_denied if there are no credentials.
[[nodiscard]] Result<ExpiringCredentials> parse_keys(std::string_view json);

}  // namespace godwit::s3
