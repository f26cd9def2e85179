// A load of S3 requests that were signed before, over connections that are kept.
//
// s3_load PORT CONNECTIONS SECONDS BODIES SENT RECEIVED: the standard input has the heads of the
// requests, each with its empty line. They are sent in order, until none is left or SECONDS are
// over. Request N has a body of SENT bytes, which begins at N * SENT of the file BODIES, repeated
// without end. An answer other than 200 with RECEIVED bytes ends the program with status 1.
// Prints: answers, seconds, the median and the 99th percentile in seconds, bytes of bodies sent.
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
  std::string_view head;    ///< what is not sent yet of the request's head
  std::size_t body_at = 0;  ///< the next byte of its body, in the repeated file
  std::size_t body_end = 0;
  std::string answer;        ///< its head, and what came with that
  std::size_t expected = 0;  ///< bytes of the whole answer; 0 until its head has come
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
      fail("nobody listens");
    }
    const int on = 1;
    ::setsockopt(connection.fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    // By edges, so that a socket with room wakes nobody.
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
      if (count == 0) fail("no answer");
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

  /// As much as the socket takes.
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
      if (count < 0) fail("a connection ended in a request");
      const std::size_t of_head = std::min(static_cast<std::size_t>(count), connection.head.size());
      connection.head.remove_prefix(of_head);
      connection.body_at += static_cast<std::size_t>(count) - of_head;
      bytes_sent_ += static_cast<std::size_t>(count) - of_head;
    }
  }

  /// Reads what has come; true when the answer is whole.
  bool receive(Connection& connection) {
    while (connection.expected == 0 || connection.received < connection.expected) {
      const bool has_head = connection.expected != 0;
      // The kernel drops a body without copying it: only its length is checked.
      const ssize_t count =
          ::recv(connection.fd, room_.data(), has_head ? room_.size() : kLargestHead,
                 MSG_DONTWAIT | (has_head ? MSG_TRUNC : 0));
      if (count < 0 && errno == EAGAIN) return false;
      if (count <= 0) fail("a connection ended");
      connection.received += static_cast<std::size_t>(count);
      if (has_head) continue;
      connection.answer.append(room_.data(), static_cast<std::size_t>(count));
      connection.expected = size_of(connection.answer);
    }
    if (connection.received > connection.expected) fail("more bytes than were announced");
    if (connection.body_at < connection.body_end) fail("an answer before the end of the body");
    times_.emplace_back(Clock::now() - connection.asked);
    return true;
  }

  /// Of an answer that begins so, with its head; 0 while the head is not whole.
  [[nodiscard]] std::size_t size_of(const std::string& answer) const {
    const std::size_t end = answer.find(kEndOfHead);
    if (end == std::string::npos) return 0;
    const char* const length = ::strcasestr(answer.c_str(), std::string(kLength).c_str());
    if (!answer.starts_with("HTTP/1.1 200") || length == nullptr ||
        std::strtoul(length + kLength.size(), nullptr, 10) != work_.received) {
      fail("a wrong answer: " + answer);
    }
    return end + kEndOfHead.size() + work_.received;
  }

  void print(Seconds took) {
    if (times_.empty()) fail("no requests");
    std::ranges::sort(times_);
    const auto at = [this](std::size_t percent) { return times_[times_.size() * percent / 100]; };
    std::printf("%zu %.6f %.6f %.6f %zu\n", times_.size(), took.count(), at(50).count(),
                at(99).count(), bytes_sent_);
  }

  Work work_;
  std::string_view heads_;  ///< of the requests that are left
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
