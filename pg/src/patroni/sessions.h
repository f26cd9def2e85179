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

/// A backend server. Each session holds one reference, so the use count gives the load.
struct Server {
  ServerAddress address;
  bool has_led = false;  ///< was the leader at some time during its sessions
};

/// Relays bytes between clients and their servers.
///
/// Checks leadership before every write: no data may pass to or from a former leader, because
/// commits that it acknowledges may be lost. Each relayed block costs three system calls. Sessions
/// share one buffer, and allocate their own only when the receiver is slow.
/// Use only on the event loop thread. Await `close` before destroying this object.
class Sessions {
 public:
  /// `leadership` must outlive this object.
  Sessions(World& world, const Leadership& leadership);
  Sessions(Sessions&&) = delete;

  /// Returns the `Server` for a new session. For read-write access, `address` must be the leader.
  [[nodiscard]] std::shared_ptr<Server> server_at(const ServerAddress& address, Access access);
  /// Returns the number of sessions on a server, including those being set up.
  [[nodiscard]] std::size_t count_at(const ServerAddress& address) const;
  /// Returns false if `server` is a former leader. Costs one clock read.
  [[nodiscard]] bool may_relay(const Server& server) const;
  /// The bytes already read from a client.
  struct Opening {
    std::string_view bytes;
    bool awaits_client = false;  ///< the client has sent only an encryption request
  };
  /// Starts relaying.
  void begin(Socket client, Socket server, std::shared_ptr<Server> backend, Opening opening);
  /// Ends the oldest session whose client has stayed silent for two seconds after an encryption
  /// request. Returns false if there is none.
  [[nodiscard]] bool evict_silent();
  /// Closes the sessions of former leaders. Call whenever the leader changes.
  void close_former_leader_sessions();

  [[nodiscard]] std::size_t count() const { return sessions_.size(); }
  /// Returns the number of sessions that were closed because their server lost leadership.
  [[nodiscard]] std::uint64_t cuts() const { return cuts_; }
  [[nodiscard]] Bytes bytes() const { return bytes_; }
  /// Closes all sessions.
  [[nodiscard]] asio::awaitable<void> close();

 private:
  using Watch = asio::posix::stream_descriptor;

  /// One side of a session.
  struct End {
    Socket socket;
    Watch watch;         ///< readiness notification; does not own the socket
    std::string unsent;  ///< pending output; the other side is not read until it drains
  };
  struct Session {
    End client;
    End server;
    std::shared_ptr<Server> backend;
    std::list<std::shared_ptr<Session>>::iterator self;
    MonoTime evictable_from = kNoDeadline;
  };

  /// Relays one direction of a session.
  asio::awaitable<void> relay(std::shared_ptr<Session> session, End& from, End& to);
  // These two functions return false once the session has no more data to relay in this direction.
  [[nodiscard]] bool relay_block(Session& session, const End& from, End& to);
  [[nodiscard]] bool send(Session& session, End& to, std::string_view bytes);
  void end(Session& session);
  /// Ends a session of a former leader, resetting the connection to that server.
  void cut(Session& session);

  World& world_;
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
