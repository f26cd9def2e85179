#pragma once

#include <boost/asio/local/stream_protocol.hpp>
#include <memory>
#include <string>

#include "http/stream.h"

// Unix sockets between processes of one user. Paths are absolute, and may have any length.
namespace godwit::http {

using UnixSocket = asio::local::stream_protocol::socket;
using UnixAcceptor = asio::local::stream_protocol::acceptor;

/// Makes `acceptor` listen at `path`, replacing any file there. Errors: unavailable.
[[nodiscard]] Result<void> listen_at(UnixAcceptor& acceptor, const std::string& path);
/// Connects without waiting. Errors: unavailable; permission_denied if another user listens.
[[nodiscard]] Result<std::unique_ptr<Stream>> connect_at(World& world, const std::string& path);
/// Returns true if the process at the other end has this process's effective user.
[[nodiscard]] bool is_same_user(UnixSocket& socket);
/// Returns a stream that forked children do not keep open.
[[nodiscard]] std::unique_ptr<Stream> unix_stream(UnixSocket socket);

}  // namespace godwit::http
