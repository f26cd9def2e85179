#pragma once

#include <array>
#include <boost/asio/posix/stream_descriptor.hpp>
#include <list>
#include <memory>
#include <string>
#include <vector>

#include "patroni/leadership.h"
#include "patroni/socket.h"
#include "world/signal.h"

namespace godwit::patroni {

enum class Access : std::uint8_t { read_write, read_only };

/// A server with sessions, which hold it: so many as hold it, it has.
struct Server {
  ServerAddress address;
  bool has_led = false;  ///< since the first of them began
};

/// Passes bytes between clients and their servers, both ways, until one of them ends.
///
/// A server that has led may get nothing when it leads no more, and no client may hear of it: what
/// it says to be committed may be lost. So it asks who leads before each piece that it passes on.
/// Cost: three system calls a piece. One buffer serves all sessions; one of its own has only who is
/// sent more than he takes.
/// Concurrency: the World's executor. Await `close` before destroying it.
class Sessions {
 public:
  /// `leadership` outlives it.
  Sessions(World& world, const Leadership& leadership);
  Sessions(Sessions&&) = delete;

  /// For a session that is about to begin. `address` leads now where the session may write.
  [[nodiscard]] std::shared_ptr<Server> server_at(const ServerAddress& address, Access access);
  /// Of those that have begun, and are about to.
  [[nodiscard]] std::size_t count_at(const ServerAddress& address) const;
  /// Cost: one look at the clock.
  [[nodiscard]] bool may_pass(const Server& server) const;
  /// `first`: what was read of the client, for the server.
  void begin(Socket client, Socket server, std::shared_ptr<Server> with, std::string_view first);
  /// To be called whenever the leader has changed: ends sessions with the former one.
  void cut_former();

  [[nodiscard]] std::size_t count() const { return sessions_.size(); }
  [[nodiscard]] std::uint64_t cuts() const { return cuts_; }
  [[nodiscard]] Bytes bytes() const { return bytes_; }
  /// Ends all.
  [[nodiscard]] asio::awaitable<void> close();

 private:
  using Watch = asio::posix::stream_descriptor;

  /// One side of a session.
  struct End {
    Socket socket;
    Watch watch;         ///< tells when the socket is ready, and does not own it
    std::string unsent;  ///< what it could not take yet; until then the other is not read
  };
  struct Session {
    End client;
    End server;
    std::shared_ptr<Server> with;
    std::list<std::shared_ptr<Session>>::iterator self;
  };

  /// One way of a session.
  static asio::awaitable<void> pass(Sessions& sessions, std::shared_ptr<Session> session, End& from,
                                    End& to);
  // These return whether more may go this way.
  [[nodiscard]] bool pass_piece(Session& session, const End& from, End& to);
  [[nodiscard]] bool send(Session& session, End& to, std::string_view bytes);
  void end(Session& session);
  void cut(Session& session);

  const Leadership& leadership_;
  asio::any_io_executor executor_;
  std::vector<std::shared_ptr<Server>> servers_;
  std::list<std::shared_ptr<Session>> sessions_;
  std::uint64_t cuts_ = 0;
  Bytes bytes_ = 0;
  TaskGroup tasks_;
  std::array<char, 65'536> buffer_{};
};

}  // namespace godwit::patroni
