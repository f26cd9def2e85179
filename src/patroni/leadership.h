#pragma once

#include <memory>
#include <string>
#include <vector>

#include "patroni/member_api.h"
#include "patroni/state.h"
#include "world/signal.h"

namespace godwit::patroni {

/// A server that takes connections.
struct ServerAddress {
  std::string name;
  std::string host;
  std::uint16_t port = 0;

  friend bool operator==(const ServerAddress&, const ServerAddress&) = default;
};

/// Who leads a cluster, as far as that is certain now.
///
/// It follows the leader's key in etcd. While etcd does not answer it asks the leader's Patroni,
/// which knows in failsafe mode. Where neither answers, `leader` is nobody before the leader's
/// session can have ended, as it was seen last: so who asks before each step never acts on a former
/// leader, however long this process stood still.
/// Concurrency: the World's executor.
class Leadership {
 public:
  virtual ~Leadership() = default;

  /// Absent: nobody leads, or nobody knows. Cost: one look at the clock.
  [[nodiscard]] virtual const ServerAddress* leader() const = 0;
  /// Standbys that answer and follow, the leader left out; may be empty.
  [[nodiscard]] virtual const std::vector<ServerAddress>& standbys() const = 0;
  /// Returns when another one leads, or nobody, or the standbys have changed, and when `cancel` is
  /// cancelled. May return for less.
  [[nodiscard]] virtual asio::awaitable<void> changed(CancelToken cancel) = 0;
};

}  // namespace godwit::patroni
