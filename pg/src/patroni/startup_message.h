#pragma once

#include <cstdint>
#include <string>
#include <string_view>

/// The startup messages of a PostgreSQL client, and the error that rejects a client:
/// https://www.postgresql.org/docs/current/protocol-message-formats.html
namespace godwit::patroni {

enum class StartupKind : std::uint8_t {
  start,       ///< StartupMessage, with user and database
  encryption,  ///< SSLRequest or GSSENCRequest; the server's reply determines what follows
  cancel,      ///< CancelRequest; the server just closes the connection
  unknown      ///< direct TLS or another protocol; passed on to the server
};

/// Number of bytes that identify the message type.
constexpr std::size_t kStartupHeaderSize = 8;
/// PostgreSQL's limit on the size of a startup message.
constexpr std::size_t kMaxStartupSize = 10'000;

[[nodiscard]] StartupKind startup_kind_of(std::string_view head);
/// Returns the message size including `head`, or just the size of `head` for an unknown type.
[[nodiscard]] std::size_t startup_size(std::string_view head);

/// Builds a FATAL ErrorResponse with the SQLSTATE `state`.
[[nodiscard]] std::string error_response(std::string_view state, std::string_view message,
                                         std::string_view hint);

}  // namespace godwit::patroni
