#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <string>

#include "http/server.h"
#include "sim/link.h"
#include "world/condition.h"

/// An HTTP request whose bodies stream over links (link.h).
///
/// A connection has a pipe for the request and a pipe for the response. The writer of a pipe sends
/// packets at the pace of the link, and each packet becomes readable after the latency. The writer
/// pauses while the reader's buffer is full, so a slow reader slows its writer, and an abandoned
/// body stops using the link. A pipe has no task of its own. Concurrency: engine executor.
namespace godwit::sim {

/// Timeout of a request to a partitioned or frozen node.
inline constexpr Duration kSilence = std::chrono::seconds(5);

[[nodiscard]] std::unexpected<Error> broken_connection();

enum class PathState : std::uint8_t {
  open,
  stalled,  ///< the server is frozen: packets arrive, but a wait ends after `kSilence`
  cut,      ///< no packet moves, and a wait ends after `kSilence`
};

/// What both directions of a connection have in common.
struct Path {
  World* world = nullptr;  ///< the shared world
  Duration latency{};      ///< one way
  std::function<PathState()> state;
};

/// One HTTP message on its way: a head, a body and an end. All calls can fail with the errors of
/// their context, and with `broken_connection`.
class Pipe {
 public:
  /// `link` must outlive this object.
  Pipe(Link& link, Path path) : link_(link), path_(std::move(path)) {}

  [[nodiscard]] Task<void> write_head(const Context& context, Bytes size);
  [[nodiscard]] Task<void> write(const Context& context, ByteSpan bytes);
  void write_end() { push({}); }

  [[nodiscard]] Task<void> read_head(const Context& context);
  /// Returns 0 at the end of the body.
  [[nodiscard]] Task<std::size_t> read(const Context& context, MutableByteSpan into);

  /// Fails all later writes. The reader still gets the packets that were sent.
  void close();
  [[nodiscard]] bool is_closed() const { return is_closed_; }

 private:
  struct Packet {
    MonoTime arrival;
    std::string bytes;  ///< empty for the head and for the end
  };

  [[nodiscard]] Task<void> send(const Context& context, Bytes size, ByteSpan bytes);
  void push(ByteSpan bytes);
  [[nodiscard]] bool has_room() const;
  [[nodiscard]] bool has_packet() const;
  [[nodiscard]] Task<void> wait_until(const Context& context, bool (Pipe::*is_ready)() const);

  Link& link_;
  const Path path_;
  std::deque<Packet> packets_;
  Bytes unread_ = 0;
  bool is_closed_ = false;
  ConditionVariable changed_;
};

/// One request and its response. The client and the server share ownership.
class Connection : public std::enable_shared_from_this<Connection> {
 public:
  /// Both links must outlive this object.
  Connection(const http::Request& request, Link& out, Link& back, const Path& path);

  /// Sends `request`, and returns the response as soon as its head has arrived. Errors: as for
  /// `http::Transport::send`.
  [[nodiscard]] Task<http::Response> call(const Context& context, http::Request& request);

  /// Waits until the server's process runs. Returns false if the process has ended.
  using UntilRunning = std::function<asio::awaitable<bool>()>;
  /// Awaits the request's head, and lets `handler` respond. Cancelling `context` stops the server.
  [[nodiscard]] asio::awaitable<void> serve(Context context, http::Handler handler,
                                            UntilRunning until_running);

 private:
  class ServerSide;
  class ResponseBody;

  [[nodiscard]] Task<void> upload(const Context& context, http::Request& request, Bytes& sent);

  const http::RequestHead head_;
  const Bytes body_size_;
  http::ServerResponse response_head_;
  Pipe request_;
  Pipe response_;
};

}  // namespace godwit::sim
