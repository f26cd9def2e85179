#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "world/body.h"
#include "world/context.h"

namespace godwit::http {

/// HTTP header fields in arrival order. Names are case-insensitive.
class Headers {
 public:
  using Field = std::pair<std::string, std::string>;

  /// Returns the first value for `name`, if any. The view is valid as long as the field is.
  [[nodiscard]] std::optional<std::string_view> find(std::string_view name) const;
  /// Replaces all fields called `name`.
  void set(std::string_view name, std::string value);
  /// Appends a field, even if the name is already present.
  void add(std::string_view name, std::string value);
  void remove(std::string_view name);
  [[nodiscard]] const std::vector<Field>& fields() const { return fields_; }

 private:
  std::vector<Field> fields_;
};

/// Returns true if `name` is a valid field name (RFC 9110 §5.1).
[[nodiscard]] bool is_field_name(std::string_view name);
/// Returns true if `value` has no control characters other than tab (RFC 9110 §5.5).
[[nodiscard]] bool is_field_value(std::string_view value);

enum class Scheme : std::uint8_t { http, https };

/// The scheme, host and port of a server.
struct Endpoint {
  Scheme scheme = Scheme::http;
  std::string host;  ///< name or address; IPv6 without brackets
  std::uint16_t port = 0;

  /// Returns "host", "host:port" or "[v6]:port". Omits the scheme's default port.
  [[nodiscard]] std::string authority() const;
  [[nodiscard]] std::string to_string() const;
  auto operator<=>(const Endpoint&) const = default;
};

struct Url {
  Endpoint endpoint;
  std::string target;  ///< path and query, still encoded; "/" when empty
};
/// Parses an http or https URL (RFC 3986). Rejects user info. Errors: invalid_argument.
[[nodiscard]] Result<Url> parse_url(std::string_view text);

enum class VerifyPeer : std::uint8_t {
  yes,
  no,
  except_dates,  ///< checks the issuer and the name, but accepts an expired certificate
};

/// Trusted CAs and the local certificate.
struct TlsOptions {
  VerifyPeer verify = VerifyPeer::yes;
  std::string ca_file;           ///< PEM; trusted in addition to the system CAs
  std::string ca_directory;      ///< additional CAs, as PEM files named by `openssl rehash`
  std::string certificate_file;  ///< PEM chain presented to the peer
  std::string key_file;          ///< PEM; defaults to `certificate_file`

  auto operator<=>(const TlsOptions&) const = default;
};

/// Whether to use the proxy configured in the environment.
enum class Proxying : std::uint8_t { as_environment, never };

enum class Expect : std::uint8_t {
  nothing,
  continue_100,  ///< send the body only after "100 Continue" or one second of silence
};

/// Selects one of the independent connection quotas per server.
enum class Lane : std::uint8_t {
  first,
  /// For requests sent while the caller may still be reading another response, such as a PUT fed by
  /// a GET. With a single quota, GETs could take every connection and deadlock with their PUTs.
  second,
  /// For heartbeats. No other request can take these connections, or delay their TLS handshakes.
  control,
};

/// Size of a body of unknown length, which is sent with chunked encoding.
inline constexpr Bytes kUnknownSize = ~Bytes{0};

struct Request {
  std::string method;
  Endpoint endpoint;
  std::string target;  ///< path and query, encoded
  Headers headers;     ///< the transport adds Host, Content-Length and Connection
  Body* body = nullptr;
  /// The Content-Length, or `kUnknownSize`. The body must yield exactly this many bytes.
  Bytes body_size = 0;
  Expect expect = Expect::nothing;
  /// Optional per-server settings: additional CAs, and a certificate that overrides the client's.
  const TlsOptions* tls = nullptr;
  Proxying proxying = Proxying::as_environment;
  Lane lane = Lane::first;
};

struct Response {
  unsigned status = 0;
  Headers headers;
  std::unique_ptr<Body> body;  ///< never null; empty for HEAD, 204, 304
};

/// Returns the error for a connection that the server has refused, reset or closed early.
[[nodiscard]] inline Error connection_refused(std::string message) {
  return Error(Code::unavailable, std::move(message))
      .with(Reason::connection_refused)
      .with_hint("is the server up, and the endpoint's port right?");
}

/// Sends an HTTP request and returns the response while its body is still streaming. Every status
/// code counts as success; the caller interprets the status.
///
/// Errors: unavailable (DNS, refused, reset or TLS; the message names the cause), timed_out
/// (connect timeout, idle timeout or context deadline), cancelled, corrupted (malformed response),
/// invalid_argument (bad header, target, proxy or TLS file), or the error from `request.body`.
///
/// Outcome: not_applied if the request was not sent completely, otherwise unknown. A failure in the
/// response body of a write is also unknown.
///
/// Retries: a request that may have been applied is never resent. If the server had closed a pooled
/// connection, a GET, a HEAD or an incompletely sent request is retried once.
///
/// Any number of sends may run concurrently on the event loop thread. The Request must outlive the
/// task. The response body may outlive both, and releases its connection when it ends.
class Transport {
 public:
  virtual ~Transport() = default;
  [[nodiscard]] virtual Task<Response> send(const Context& context, Request& request) = 0;
  /// Closes idle connections and waits until all active connections are released.
  [[nodiscard]] virtual Task<void> close() = 0;
};

}  // namespace godwit::http
