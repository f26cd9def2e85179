#pragma once

#include <string>
#include <string_view>

#include "http/server.h"
#include "http/transport.h"

/// RPC between nodes: an HTTP POST to a base path plus the method name, with binary arguments
/// (codec/codec.h). The response is a value or an error. While working, the server sends a
/// heartbeat byte every second, so a caller detects a dead node quickly, even in a long call.
/// This framing never changes, so that any two releases can report that they are incompatible.
namespace godwit::http {

/// Header that identifies the calling node.
inline constexpr const char* kFromHeader = "X-Godwit-From";

/// Header that carries the base64-encoded arguments when the request body holds other data.
inline constexpr const char* kArgumentsHeader = "X-Godwit-Arguments";

/// Header that carries the caller's ProtocolRange, as in "11-12".
inline constexpr const char* kProtocolHeader = "X-Godwit-Protocol";

/// The status with which a node declines a call that it could have executed at another time.
inline constexpr unsigned kDeclinedStatus = 409;

/// The protocol versions that a node supports. Both bounds are inclusive.
struct ProtocolRange {
  std::uint32_t oldest = 0;
  std::uint32_t newest = 0;
  bool operator==(const ProtocolRange&) const = default;
};

/// Checks a caller's `kProtocolHeader`. Errors: unsupported unless the range overlaps `own`.
[[nodiscard]] Result<void> check_protocols(std::string_view header, ProtocolRange own);

/// The address of a remote node and the credentials for calling it.
struct Node {
  Endpoint endpoint;
  std::string token;                   ///< bearer tokens, one per line; the first, if any, is sent
  std::string from = {};               ///< value of `kFromHeader`; empty omits the header
  std::optional<TlsOptions> tls = {};  ///< the client certificate, if the node requires one
  ProtocolRange protocols = {};        ///< of the caller
};

/// Returns true if `presented` matches one of `tokens`. The list has one token per line, so that
/// the old and the new token are both valid during rotation. An empty list matches nothing.
[[nodiscard]] bool matches_token(std::string_view presented, std::string_view tokens);
/// Returns the first token in the list. Clients authenticate with this token.
[[nodiscard]] std::string_view first_token(std::string_view tokens);

/// RPC client for one node.
///
/// Errors: the error returned by the node; unavailable, timed_out, cancelled; permission_denied if
/// the node rejects the token or does not serve the path.
class RpcClient {
 public:
  /// `transport` must outlive this client.
  RpcClient(Transport& transport, Node node, std::string path, Lane lane = Lane::first)
      : transport_(transport), node_(std::move(node)), path_(std::move(path)), lane_(lane) {}

  /// Invokes the RPC method `call` and returns the serialized result.
  [[nodiscard]] Task<std::string> ask(const Context& context, const std::string& call,
                                      const std::string& arguments) const;
  /// Like `ask`, but also uploads `body`, which has `size` bytes (or `kUnknownSize`). A failure has
  /// an unknown outcome if the node may have received the whole body.
  [[nodiscard]] Task<std::string> send(const Context& context, const std::string& call,
                                       const std::string& arguments, Body& body, Bytes size) const;
  /// Invokes an RPC method whose result is a byte stream. Returns before the stream has ended.
  [[nodiscard]] Task<Response> begin(const Context& context, const std::string& call,
                                     const std::string& arguments) const;
  /// Combines `send` and `begin`. Additional errors: precondition_failed if the node responds with
  /// `kDeclinedStatus`.
  [[nodiscard]] Task<Response> stream(const Context& context, const std::string& call,
                                      const std::string& arguments, Body& body, Bytes size,
                                      Expect expect) const;
  /// Sets the bearer tokens (one per line) for subsequent RPCs.
  void set_token(std::string token) { node_.token = std::move(token); }
  [[nodiscard]] std::string url() const { return node_.endpoint.to_string() + path_; }

 private:
  [[nodiscard]] Request request_of(const std::string& call, Body& body, Bytes size) const;
  [[nodiscard]] Task<void> check_status(const Response& response, const std::string& call) const;

  Transport& transport_;
  Node node_;
  const std::string path_;
  const Lane lane_;
};

/// Serializes an error's code, message, hint, retry class, reason and service code.
[[nodiscard]] std::string encode_error(const Error& error);
/// Reverses `encode_error`, and converts the reason with `received_reason`.
[[nodiscard]] Error decode_error(std::string_view text);

/// Accepts a request that has one of `tokens` as its bearer token, or any if `tokens` is empty.
[[nodiscard]] Login check_token(const RequestHead& head, const std::string& tokens);
/// Server side of `RpcClient::ask`: runs `work` and sends its result. Sends no heartbeats while
/// `*is_reading` is true, which means that `work` is still reading the request body.
[[nodiscard]] asio::awaitable<void> serve_call(World& world, Exchange& exchange,
                                               Task<std::string> work,
                                               const bool* is_reading = nullptr);
/// Rejects an RPC with an HTTP status. REQUIRES: the response has not started.
[[nodiscard]] asio::awaitable<void> refuse_call(Exchange& exchange, unsigned status);
/// Rejects a streaming RPC (`RpcClient::begin`) with `error`, sent as status 500.
[[nodiscard]] asio::awaitable<void> refuse_call(Exchange& exchange, const Error& error);

}  // namespace godwit::http
