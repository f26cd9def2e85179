#pragma once

#include <optional>
#include <string>

#include "http/connection.h"
#include "http/response_head.h"

namespace godwit::http {

/// Reads into the connection's buffer. Returns the byte count, or 0 if the peer has closed.
/// Errors: unavailable, timed_out, cancelled.
[[nodiscard]] Task<std::size_t> read_more(const Context& context, Lease& lease);

/// Returns the error for a connection that closed in the middle of a response.
[[nodiscard]] std::unexpected<Error> closed_early(const Lease& lease);

/// Sends one request on one connection. The context, lease and request must outlive the exchange.
class ClientExchange {
 public:
  ClientExchange(const Context& context, Lease& lease, Request& request)
      : context_(context), lease_(lease), request_(request) {}

  /// Sends the request and reads the response head. Call once. Errors: see `Transport::send`.
  [[nodiscard]] Task<ResponseHead> run();
  /// Returns true if no response bytes arrived, as when the server has closed an idle connection.
  [[nodiscard]] bool received_nothing() const { return !received_any_ && !lease_->aborted; }
  /// Returns true if the failure came from the request body, not from the network.
  [[nodiscard]] bool body_failed() const { return body_failed_; }

 private:
  Error outcome(Error&& error) const;
  [[nodiscard]] Task<void> send();
  [[nodiscard]] Task<void> send_inline();
  [[nodiscard]] Task<void> send_in_steps();
  [[nodiscard]] Task<void> send_body();
  [[nodiscard]] Task<void> send_chunks();
  [[nodiscard]] Task<void> check_end();
  [[nodiscard]] Task<void> write(ByteSpan bytes);
  [[nodiscard]] Task<bool> await_continue();
  [[nodiscard]] Task<ResponseHead> receive();
  [[nodiscard]] Result<std::optional<ResponseHead>> take_head();
  std::unexpected<Error> source_failed(const Error& error);
  std::unexpected<Error> ended_early(Bytes got);

  const Context& context_;
  Lease& lease_;
  Request& request_;
  std::string out_;  // request head, followed by the body if it is small
  bool sent_completely_ = false;
  bool received_any_ = false;
  bool body_failed_ = false;
  std::optional<ResponseHead> early_;
};

}  // namespace godwit::http
