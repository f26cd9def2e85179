// An HTTP load generator with one GET in flight per connection.
//
// `http_load PORT CONNECTIONS SECONDS PATH KEYS` cycles through PATH0 to PATH(KEYS - 1). It prints
// the number of responses, and the median and 99th percentile latency in microseconds.
#include <arpa/inet.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <string>
#include <vector>

namespace {

using Clock = std::chrono::steady_clock;

struct Connection {
  int fd = -1;
  std::string in;
  Clock::time_point asked;
};

int connect_to(std::uint16_t port) {
  const int fd = ::socket(AF_INET, SOCK_STREAM, 0);
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  address.sin_port = htons(port);
  if (::connect(fd, reinterpret_cast<sockaddr*>(&address), sizeof address) != 0) return -1;
  const int on = 1;
  ::setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  return fd;
}

class Load {
 public:
  Load(std::string path, unsigned long keys) : path_(std::move(path)), keys_(keys) {}

  void ask(Connection& connection) {
    const std::string request =
        "GET " + path_ + std::to_string(next_++ % keys_) + " HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n";
    connection.in.clear();
    connection.asked = Clock::now();
    if (::send(connection.fd, request.data(), request.size(), MSG_NOSIGNAL) < 0) fail("send");
  }
  /// Reads the available bytes. Returns true once the response is complete.
  bool read(Connection& connection) {
    std::array<char, 65536> buffer{};
    const ssize_t count = ::read(connection.fd, buffer.data(), buffer.size());
    if (count <= 0) fail("a connection was closed");
    connection.in.append(buffer.data(), static_cast<std::size_t>(count));
    const std::size_t end = connection.in.find("\r\n\r\n");
    if (end == std::string::npos) return false;
    if (!connection.in.starts_with("HTTP/1.1 200")) fail(connection.in.c_str());
    const std::size_t length = connection.in.find("Content-Length: ");
    const std::size_t size = std::strtoul(connection.in.c_str() + length + 16, nullptr, 10);
    if (connection.in.size() < end + 4 + size) return false;
    times_.push_back(Clock::now() - connection.asked);
    return true;
  }
  void print() {
    std::ranges::sort(times_);
    const auto at = [this](std::size_t percent) {
      const auto time = times_[times_.size() * percent / 100];
      return std::chrono::duration<double, std::micro>(time).count();
    };
    std::printf("%zu %.0f %.0f\n", times_.size(), at(50), at(99));
  }

 private:
  [[noreturn]] static void fail(const char* why) {
    std::fprintf(stderr, "http_load: %s\n", why);
    std::exit(1);
  }

  std::string path_;
  unsigned long keys_;
  unsigned long next_ = 0;
  std::vector<Clock::duration> times_;
};

}  // namespace

int main(int argc, char** argv) {
  if (argc != 6) return 2;
  const auto port = static_cast<std::uint16_t>(std::strtoul(argv[1], nullptr, 10));
  std::vector<Connection> connections(std::strtoul(argv[2], nullptr, 10));
  const auto end = Clock::now() + std::chrono::seconds(std::strtol(argv[3], nullptr, 10));
  Load load(argv[4], std::strtoul(argv[5], nullptr, 10));
  const int poll = ::epoll_create1(0);
  for (Connection& connection : connections) {
    connection.fd = connect_to(port);
    if (connection.fd < 0) return 1;
    epoll_event event{};
    event.events = EPOLLIN;
    event.data.ptr = &connection;
    ::epoll_ctl(poll, EPOLL_CTL_ADD, connection.fd, &event);
    load.ask(connection);
  }
  std::array<epoll_event, 256> events{};
  for (std::size_t waiting = connections.size(); waiting > 0;) {
    const int count = ::epoll_wait(poll, events.data(), static_cast<int>(events.size()), -1);
    for (int i = 0; i < count; ++i) {
      auto& connection = *static_cast<Connection*>(events[static_cast<std::size_t>(i)].data.ptr);
      if (!load.read(connection)) continue;
      if (Clock::now() < end) {
        load.ask(connection);
      } else {
        --waiting;
      }
    }
  }
  load.print();
  return 0;
}
