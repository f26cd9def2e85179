#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "http/transport.h"
#include "http/url.h"
#include "store/s3/s3_config.h"

namespace godwit::s3 {

/// The endpoint and addressing style used to reach a bucket. A value type.
class Route {
 public:
  explicit Route(const Config& config);

  [[nodiscard]] const http::Endpoint& endpoint() const { return endpoint_; }
  /// Returns the value of the Host header.
  [[nodiscard]] const std::string& authority() const { return authority_; }
  /// Returns the encoded request path of `key`, or of the bucket if `key` is null.
  [[nodiscard]] std::string path_of(const std::string* key) const;

  /// Returns the route with the AWS region `from` replaced by `to`. Other endpoints are unchanged.
  [[nodiscard]] Route in_region(const std::string& from, const std::string& to) const;
  /// Returns the route for a redirect to `location`. Returns nullopt if the redirect changes the
  /// path or downgrades HTTPS to HTTP.
  [[nodiscard]] std::optional<Route> redirected(const http::Url& location,
                                                const std::string* key) const;
  /// Like the overload above, for a redirect that names only "HOST" or "HOST:PORT".
  [[nodiscard]] std::optional<Route> redirected(std::string_view host) const;

  bool operator==(const Route&) const = default;

 private:
  Route(const Route& other, http::Endpoint endpoint);

  std::string bucket_;
  std::string prefix_;  // URL-encoded
  http::Endpoint endpoint_;
  Addressing addressing_;
  std::string authority_;
};

/// Percent-encodes the value of a query parameter as Signature Version 4 requires.
[[nodiscard]] inline std::string encode_query_value(std::string_view text) {
  return http::uri_encode(text, http::Slash::encode);
}

}  // namespace godwit::s3
