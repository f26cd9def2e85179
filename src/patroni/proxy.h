#pragma once

#include <memory>
#include <string>

#include "patroni/leadership.h"

namespace godwit::patroni {

struct ProxyOptions {
  std::string read_write;  ///< "HOST:PORT" where sessions with the leader begin; "": none do
  std::string read_only;   ///< the same of sessions with the standbys in turn, else the leader
  Duration patience = std::chrono::seconds(10);  ///< a new session waits so long for a leader
  /// Of both ports. Each takes two descriptors; they never have more than half of the process's.
  std::size_t max_sessions = 10'000;
};

struct ProxyCounts {
  std::size_t sessions = 0;   ///< now, of both ports
  std::size_t waiting = 0;    ///< of them: for a leader
  std::uint64_t begun = 0;    ///< since the start
  std::uint64_t cut = 0;      ///< with a former leader
  std::uint64_t refused = 0;  ///< there was no leader in time, or no room
  Bytes bytes = 0;            ///< both ways
};

/// Passes sessions of PostgreSQL on to the server that may take them, TLS and all: it reads only
/// what a client says before its session, for requests to cancel.
///
/// A former leader gets no byte more, and none of its answers reaches a client: what it says to be
/// committed may be lost. Sessions with it are reset; whether their last commit holds is unknown.
/// A session on the read-only port goes on when its standby becomes the leader, and ends with it.
///
/// Connections to servers never begin at a loopback address, from which `trust` in pg_hba.conf may
/// let everybody in: not even those to a server at 127.0.0.1. A machine that has no other address
/// cannot reach such a server, and clients are told so.
///
/// A client that is refused is told why in PostgreSQL's protocol. Only one that insists on TLS is
/// not: it would not believe it, and says itself that there is no TLS. A request to cancel that
/// comes within TLS cannot be seen: on the read-only port it reaches one server only.
/// Concurrency: the World's executor. Await `close` before destroying it.
class Proxy {
 public:
  /// Listens from when this returns. `leadership` outlives it.
  /// Failure: invalid_argument for an address; precondition_failed when a port is taken.
  [[nodiscard]] static Result<std::unique_ptr<Proxy>> listen(World& world, Leadership& leadership,
                                                             const ProxyOptions& options);
  virtual ~Proxy() = default;
  [[nodiscard]] virtual ProxyCounts counts() const = 0;
  /// Takes no more sessions, and ends all.
  [[nodiscard]] virtual asio::awaitable<void> close() = 0;
};

}  // namespace godwit::patroni
