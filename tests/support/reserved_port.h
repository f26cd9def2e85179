#pragma once

#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cstdint>
#include <cstdlib>

namespace godwit::test {

/// A loopback port for a server whose address must be known before the server starts.
///
/// The kernel chooses the port, and a bound socket that never listens keeps the kernel from giving
/// the port to another process. A server that sets SO_REUSEADDR can still listen on the port, also
/// after a restart. While no server listens, connections are refused.
class ReservedPort {
 public:
  ReservedPort() : socket_(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t size = sizeof address;
    const int on = 1;
    if (::setsockopt(socket_, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) != 0 ||
        ::bind(socket_, reinterpret_cast<sockaddr*>(&address), size) != 0 ||
        ::getsockname(socket_, reinterpret_cast<sockaddr*>(&address), &size) != 0) {
      std::abort();
    }
    number_ = ntohs(address.sin_port);
  }
  ReservedPort(ReservedPort&&) = delete;
  ~ReservedPort() { ::close(socket_); }

  [[nodiscard]] std::uint16_t number() const { return number_; }

 private:
  int socket_;
  std::uint16_t number_ = 0;
};

}  // namespace godwit::test
