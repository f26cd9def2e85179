#pragma once

#include <string>
#include <vector>

#include "patroni/member_api.h"
#include "patroni/state.h"
#include "world/signal.h"

namespace godwit::patroni {

/// The name and address of a PostgreSQL server.
struct ServerAddress {
  std::string name;
  std::string host;
  std::uint16_t port = 0;

  friend bool operator==(const ServerAddress&, const ServerAddress&) = default;
};

/// Returns "HOST:PORT", as in `postgres::ServerStatus::name`.
[[nodiscard]] inline std::string server_name(const ServerAddress& server) {
  return server.host + ":" + std::to_string(server.port);
}

/// Reports a cluster's leader only while that leader is certain.
///
/// The source is the leader key in etcd or, while etcd is unreachable, the leader's Patroni in
/// failsafe mode. If neither responds, `leader` becomes null before the last known lease can
/// expire. A caller that checks before each step therefore never uses a former leader, even after a
/// long process stall. In a paused cluster, the only primary leads. Use only on the event loop
/// thread.
class Leadership {
 public:
  virtual ~Leadership() = default;

  /// Returns the leader, or null if there is none or it is unknown. Costs one clock read.
  [[nodiscard]] virtual const ServerAddress* leader() const = 0;
  /// Returns the leader unless its PostgreSQL seems to be stopping or restarting, or is a lagging
  /// standby in a standby cluster. That delays new sessions, but is no reason to end a session.
  [[nodiscard]] virtual const ServerAddress* leader_for_new_sessions() const { return leader(); }
  /// Returns the running standbys that may serve reads.
  [[nodiscard]] virtual const std::vector<ServerAddress>& standbys() const = 0;
  /// Waits until the leader or the standbys change, or `cancel` is cancelled. May wake spuriously.
  [[nodiscard]] virtual asio::awaitable<void> changed(CancelToken cancel) = 0;
};

}  // namespace godwit::patroni
