#pragma once

#include <memory>
#include <string>

#include "patroni/leadership.h"

namespace godwit::patroni {

struct ProxyOptions {
  std::string read_write;  ///< "HOST:PORT" that routes to the leader; empty disables it
  std::string read_only;   ///< "HOST:PORT" that routes to the standbys, or else the leader
  Duration server_timeout = std::chrono::seconds(10);  ///< a new session's wait for a server
  /// Limit for both ports together. Lowered so that sessions (two file descriptors each) use at
  /// most half of the process's descriptors.
  std::size_t max_sessions = 10'000;
};

struct ProxyCounts {
  std::size_t sessions = 0;   ///< current sessions on both ports
  std::size_t waiting = 0;    ///< sessions waiting for a server
  std::uint64_t begun = 0;    ///< total sessions started
  std::uint64_t cut = 0;      ///< sessions closed because their server lost leadership
  std::uint64_t refused = 0;  ///< no server in time, or too many sessions
  Bytes bytes = 0;            ///< total in both directions
};

/// A TCP proxy that routes PostgreSQL sessions to the leader or a standby. Passes TLS through, and
/// parses only the startup messages, to recognize cancel requests.
///
/// No data passes to or from a former leader, because commits that it acknowledges may be lost. Its
/// sessions are reset, and the outcome of their last commit is unknown. A read-only session
/// survives its standby's promotion, and ends when that server loses leadership.
///
/// The proxy never connects from a loopback address, even to 127.0.0.1, because pg_hba.conf may
/// `trust` loopback. On a machine with no other address, clients get an error instead.
///
/// A connection counts as a session only once it has sent a startup message. Silent connections
/// have a limit of their own, at which the oldest is closed.
///
/// Rejected clients get a PostgreSQL error message, except clients that require TLS, which report
/// missing TLS support. A cancel request inside TLS cannot be recognized, so on the read-only port
/// it reaches only one server.
///
/// Use only on the event loop thread. Await `close` before destroying the proxy.
class Proxy {
 public:
  /// Starts a proxy, which is listening on return. `leadership` must outlive it.
  /// Errors: invalid_argument (bad address), precondition_failed (port in use).
  [[nodiscard]] static Result<std::unique_ptr<Proxy>> listen(World& world, Leadership& leadership,
                                                             const ProxyOptions& options);
  virtual ~Proxy() = default;
  [[nodiscard]] virtual ProxyCounts counts() const = 0;
  /// Stops accepting and closes all sessions.
  [[nodiscard]] virtual asio::awaitable<void> close() = 0;
};

}  // namespace godwit::patroni
