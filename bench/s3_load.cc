// An S3 load generator that sends pre-signed requests over persistent connections.
//
// Usage: s3_load PORT CONNECTIONS SECONDS BODIES SENT RECEIVED
//
// Standard input holds the request heads, each ending in an empty line. They are sent in order
// until none remains or SECONDS have passed. The body of request N is SENT bytes from offset N *
// SENT of the file BODIES, wrapping around. Any response other than 200 or 204 with RECEIVED bytes
// causes exit status 1. Prints the number of responses, the elapsed seconds, the median and 99th
// percentile latency in seconds, and the body bytes sent. All requests must have the same method.
#include <arpa/inet.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <fstream>
#include <sstream>
#include <string>
#include <string_view>
#include <vector>

namespace {

using Clock = std::chrono::steady_clock;
using Seconds = std::chrono::duration<double>;

constexpr std::string_view kEndOfHead = "\r\n\r\n";
constexpr std::string_view kLength = "\r\ncontent-length:";
constexpr std::size_t kLargestHead = 16384;
constexpr int kPatienceMs = 300'000;

[[noreturn]] void fail(const std::string& why) {
  std::fprintf(stderr, "s3_load: %s\n", why.c_str());
  std::exit(1);
}

std::string read_file(const char* path) {
  const std::ifstream file(path, std::ios::binary);
  std::ostringstream text;
  text << file.rdbuf();
  return std::move(text).str();
}

struct Connection {
  int fd = -1;
  Clock::time_point asked;
  std::string_view head;    ///< the unsent part of the request head
  std::size_t body_at = 0;  ///< offset of the next body byte, before wrapping
  std::size_t body_end = 0;
  std::string answer;        ///< the response head and any bytes read with it
  std::size_t expected = 0;  ///< total response size; 0 until the head is complete
  std::size_t received = 0;
};

struct Work {
  std::string heads;
  std::string bodies;
  std::size_t sent = 0;
  std::size_t received = 0;
};

class Load {
 public:
  explicit Load(Work work) : work_(std::move(work)), heads_(work_.heads) {}

  void connect(Connection& connection, std::uint16_t port) const {
    connection.fd = ::socket(AF_INET, SOCK_STREAM, 0);
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    address.sin_port = htons(port);
    if (::connect(connection.fd, reinterpret_cast<sockaddr*>(&address), sizeof address) != 0) {
      fail("cannot connect");
    }
    const int on = 1;
    ::setsockopt(connection.fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    // Edge-triggered, so that a writable socket does not cause constant wake-ups.
    epoll_event event{};
    event.events = EPOLLIN | EPOLLOUT | EPOLLET;
    event.data.ptr = &connection;
    ::epoll_ctl(poll_, EPOLL_CTL_ADD, connection.fd, &event);
  }

  void run(std::vector<Connection>& connections, Seconds most) {
    const auto begin = Clock::now();
    for (Connection& connection : connections) ask(connection);
    std::array<epoll_event, 64> events{};
    while (times_.size() < asked_) {
      const int count = ::epoll_wait(poll_, events.data(), events.size(), kPatienceMs);
      if (count == 0) fail("timed out waiting for a response");
      for (int i = 0; i < count; ++i) {
        const epoll_event& event = events.at(static_cast<std::size_t>(i));
        auto& connection = *static_cast<Connection*>(event.data.ptr);
        const bool is_whole = (event.events & EPOLLIN) != 0 && receive(connection);
        if (!is_whole) send(connection);
        if (is_whole && Clock::now() - begin < most) ask(connection);
      }
    }
    print(Clock::now() - begin);
  }

 private:
  void ask(Connection& connection) {
    const std::size_t end = heads_.find(kEndOfHead);
    if (end == std::string_view::npos) return;
    connection.head = heads_.substr(0, end + kEndOfHead.size());
    heads_.remove_prefix(connection.head.size());
    connection.body_at = asked_++ * work_.sent;
    connection.body_end = connection.body_at + work_.sent;
    connection.answer.clear();
    connection.expected = connection.received = 0;
    connection.asked = Clock::now();
    send(connection);
  }

  /// Sends as much of the request as the socket accepts.
  void send(Connection& connection) {
    while (!connection.head.empty() || connection.body_at < connection.body_end) {
      const std::string_view body = std::string_view(work_.bodies)
                                        .substr(connection.body_at % work_.bodies.size(),
                                                connection.body_end - connection.body_at);
      std::array<iovec, 2> pieces{
          iovec{const_cast<char*>(connection.head.data()), connection.head.size()},
          iovec{const_cast<char*>(body.data()), body.size()}};
      msghdr message{};
      message.msg_iov = pieces.data();
      message.msg_iovlen = pieces.size();
      const ssize_t count = ::sendmsg(connection.fd, &message, MSG_NOSIGNAL | MSG_DONTWAIT);
      if (count < 0 && errno == EAGAIN) return;
      if (count < 0) fail("a connection was closed during a request");
      const std::size_t of_head = std::min(static_cast<std::size_t>(count), connection.head.size());
      connection.head.remove_prefix(of_head);
      connection.body_at += static_cast<std::size_t>(count) - of_head;
      bytes_sent_ += static_cast<std::size_t>(count) - of_head;
    }
  }

  /// Reads the available bytes. Returns true once the response is complete.
  bool receive(Connection& connection) {
    while (connection.expected == 0 || connection.received < connection.expected) {
      const bool has_head = connection.expected != 0;
      // MSG_TRUNC discards the body without copying. Only its length is checked.
      const ssize_t count =
          ::recv(connection.fd, room_.data(), has_head ? room_.size() : kLargestHead,
                 MSG_DONTWAIT | (has_head ? MSG_TRUNC : 0));
      if (count < 0 && errno == EAGAIN) return false;
      if (count <= 0) fail("a connection was closed");
      connection.received += static_cast<std::size_t>(count);
      if (has_head) continue;
      connection.answer.append(room_.data(), static_cast<std::size_t>(count));
      connection.expected = size_of(connection.answer);
    }
    if (connection.received > connection.expected) fail("more bytes than were announced");
    if (connection.body_at < connection.body_end) fail("a response before the end of the body");
    times_.emplace_back(Clock::now() - connection.asked);
    return true;
  }

  /// Returns the total size of the response, including its head, or 0 if the head is incomplete.
  [[nodiscard]] std::size_t size_of(const std::string& answer) const {
    const std::size_t end = answer.find(kEndOfHead);
    if (end == std::string::npos) return 0;
    if (answer.starts_with("HTTP/1.1 204") && work_.received == 0) return end + kEndOfHead.size();
    const char* const length = ::strcasestr(answer.c_str(), std::string(kLength).c_str());
    if (!answer.starts_with("HTTP/1.1 200") || length == nullptr ||
        std::strtoul(length + kLength.size(), nullptr, 10) != work_.received) {
      fail("unexpected response: " + answer);
    }
    return end + kEndOfHead.size() + (work_.heads.starts_with("HEAD ") ? 0 : work_.received);
  }

  void print(Seconds took) {
    if (times_.empty()) fail("no requests");
    std::ranges::sort(times_);
    const auto at = [this](std::size_t percent) { return times_[times_.size() * percent / 100]; };
    std::printf("%zu %.6f %.6f %.6f %zu\n", times_.size(), took.count(), at(50).count(),
                at(99).count(), bytes_sent_);
  }

  Work work_;
  std::string_view heads_;  ///< the remaining request heads
  int poll_ = ::epoll_create1(0);
  std::vector<char> room_ = std::vector<char>(std::size_t{1} << 20U);
  std::size_t asked_ = 0;
  std::size_t bytes_sent_ = 0;
  std::vector<Seconds> times_;
};

}  // namespace

int main(int argc, char** argv) {
  if (argc != 7) fail("usage: s3_load PORT CONNECTIONS SECONDS BODIES SENT RECEIVED <HEADS");
  const auto number = [argv](int at) { return std::strtoul(argv[at], nullptr, 10); };
  Work work{read_file("/dev/stdin"), read_file(argv[4]), number(5), number(6)};
  if (work.bodies.empty()) fail("BODIES is empty");
  Load load(std::move(work));
  std::vector<Connection> connections(number(2));
  for (Connection& each : connections) load.connect(each, static_cast<std::uint16_t>(number(1)));
  load.run(connections, Seconds(std::strtod(argv[3], nullptr)));
  return 0;
}
