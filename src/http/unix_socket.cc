#include "http/unix_socket.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <utility>

namespace godwit::http {
namespace {

using boost::system::error_code;

error_code errno_if_failed(int result) {
  return result < 0 ? error_code(errno, boost::system::system_category()) : error_code();
}

/// Opens `socket`, and calls `bind` or `connect` for `path`. An address holds only 107 bytes, so a
/// longer path is reached through a descriptor of its directory.
template <class Socket, class SystemCall>
error_code open_socket_at(Socket& socket, SystemCall call, std::string path) {
  const int descriptor = ::socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  error_code error = errno_if_failed(descriptor);
  if (error) return error;
  sockaddr_un address{.sun_family = AF_UNIX};
  int directory = -1;
  if (path.size() >= sizeof address.sun_path) {
    const std::size_t slash = path.rfind('/');
    directory = ::open(path.substr(0, slash).c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC);
    error = errno_if_failed(directory);
    path = fmt::format("/proc/self/fd/{}{}", directory, path.substr(slash));
  }
  path.copy(std::data(address.sun_path), sizeof address.sun_path - 1);
  const auto* const generic = reinterpret_cast<const sockaddr*>(&address);
  if (!error) error = errno_if_failed(call(descriptor, generic, sizeof address));
  if (directory >= 0) ::close(directory);
  if (!error) socket.assign(asio::local::stream_protocol(), descriptor, error);
  if (error) ::close(descriptor);
  return error;
}

}  // namespace

Result<void> listen_at(UnixAcceptor& acceptor, const std::string& path) {
  ::unlink(path.c_str());  // `bind` reports a file that remains
  error_code error = open_socket_at(acceptor, ::bind, path);
  if (!error) error = errno_if_failed(::chmod(path.c_str(), S_IRUSR | S_IWUSR));
  if (!error) acceptor.listen(UnixAcceptor::max_listen_connections, error);
  if (!error) return {};
  return fail(Code::unavailable, fmt::format("cannot listen on {}: {}", path, error.message()));
}

Result<std::unique_ptr<Stream>> connect_at(World& world, const std::string& path) {
  UnixSocket socket(world.executor());
  if (const error_code error = open_socket_at(socket, ::connect, path))
    return fail(Code::unavailable, fmt::format("connect to {}: {}", path, error.message()));
  if (is_same_user(socket)) return unix_stream(std::move(socket));
  return fail(Error(Code::permission_denied, "a process of another user listens on " + path)
                  .with_hint("run all processes as the same user"));
}

bool is_same_user(UnixSocket& socket) {
  ucred peer{};
  socklen_t size = sizeof peer;
  return ::getsockopt(socket.native_handle(), SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0 &&
         peer.uid == ::geteuid();
}

}  // namespace godwit::http
