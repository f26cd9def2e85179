#pragma once

#include <functional>
#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "http/server.h"
#include "http/sigv4.h"

namespace godwit::gateway {
class Gateway;
}

/// An S3 client that calls the handlers of a real Gateway without sockets, for the simulator.
namespace godwit::test {

/// How a request is signed (Signature Version 4) and how its body is encoded.
enum class Signing : std::uint8_t {
  header,            ///< Authorization header; the signature covers the SHA-256 of the body
  unsigned_payload,  ///< Authorization header; the signature does not cover the body
  presigned,         ///< signature in the query, valid for one minute
  signed_chunks,     ///< aws-chunked body with a signature for each chunk
  unsigned_chunks,   ///< aws-chunked body without chunk signatures
  anonymous,
};

/// The speed of the client's connection, and when the client closes the connection.
struct ConnectionBehavior {
  static constexpr Bytes kNever = std::numeric_limits<Bytes>::max();

  Bytes piece_size = 64 * kKiB;  ///< maximum number of request bytes that arrive together
  /// Duration of each read or write of the gateway. ServerOptions::idle_timeout applies.
  Duration piece_delay = std::chrono::milliseconds(1);
  /// Close after sending this many bytes of the request body.
  Bytes close_after_sending = kNever;
  /// Close after receiving this many bytes of a streamed response body.
  Bytes close_after_receiving = kNever;
  std::optional<Duration> close_after = {};
};

struct S3Request {
  std::string method;
  std::string target;  ///< path and query, percent-encoded
  std::string body = {};
  std::vector<http::Headers::Field> headers = {};  ///< with lower-case names; all are signed
  Signing signing = Signing::header;
  http::Headers::Field trailer = {};  ///< checksum that follows an aws-chunked body
  std::string host = "s3.test";
  /// If absent, the client's credentials are used.
  std::optional<http::Credentials> credentials = {};
  Duration clock_skew{};  ///< added to the time of the signature
  ConnectionBehavior connection = {};
  /// Modifies the head or the encoded body after the request has been signed.
  std::function<void(http::RequestHead& head, std::string& body)> tamper = {};
};

struct S3Response {
  unsigned status = 0;  ///< 0 if no response arrived
  http::Headers headers;
  std::string body;
  bool is_complete = false;  ///< false if the connection closed before the end of the response

  /// Returns the value of a header, or "" if the header is absent.
  [[nodiscard]] std::string header(std::string_view name) const;
  /// Returns the raw content of every XML element with this name.
  [[nodiscard]] std::vector<std::string> elements(const std::string& name) const;
  /// Returns the raw content of the first XML element with this name, or "".
  [[nodiscard]] std::string element(const std::string& name) const;
  /// Returns the S3 error code, or "" if the body is not an error document.
  [[nodiscard]] std::string error_code() const;
  /// Returns, for example, "200", "404 NoSuchKey", "200 truncated" or "no response".
  [[nodiscard]] std::string summary() const;
};

/// Replaces the HTTP server of a Gateway, and sends requests to it. Any number of requests may be
/// in flight. Aborts the process if a handler violates the contract of http::Exchange.
class GatewayClient {
 public:
  /// Calls `gateway.listen`. REQUIRES: the gateway outlives every call of this client.
  GatewayClient(gateway::Gateway& gateway, http::Credentials credentials);
  /// Sends the requests to `handler`, which stands in front of gateways.
  GatewayClient(World& world, http::Handler handler, http::Credentials credentials);

  /// Signs and sends a request. Returns when the handler has finished, even if the connection
  /// closed earlier. After Gateway::stop, requests get no response.
  [[nodiscard]] asio::awaitable<S3Response> send(S3Request request);
  /// Returns the response that the server sends when it rejects a request without a handler.
  [[nodiscard]] S3Response server_rejection(unsigned status) const;

 private:
  class Server;

  std::shared_ptr<Server> own_server_;
  Server* server_ = nullptr;  ///< `own_server_`, or owned by the gateway
  http::Credentials credentials_;
  http::Signer signer_{"us-east-1", "s3"};
};

/// Returns the quoted ETag that S3 gives to an object or a part with this body.
[[nodiscard]] std::string single_part_etag(std::string_view body);
/// Returns the quoted ETag that S3 gives to a multipart upload of these parts.
[[nodiscard]] std::string multipart_etag(const std::vector<std::string_view>& parts);
/// Returns the body of a CompleteMultipartUpload request for parts 1, 2, ... with these ETags.
[[nodiscard]] std::string completion_xml(const std::vector<std::string>& etags);

}  // namespace godwit::test
