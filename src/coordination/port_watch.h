#pragma once

#include <functional>
#include <map>
#include <string>

#include "godwit/log.h"
#include "http/transport.h"
#include "world/signal.h"

namespace godwit {

/// Detects that the other nodes of a region cannot call this node. A call to its own URL would pass
/// a firewall, so each node pings the other live nodes twice a second, and watches for their pings.
/// The port is lost after two seconds without a ping if another node responds. If several nodes are
/// all silent, the port is lost after five seconds, by when the lease of a dead node has expired.
/// Thread safety: event loop thread only.
class PortWatch {
 public:
  /// Calls another node, which counts the call.
  using Ping = std::function<Task<void>(Context, std::string node, http::Endpoint)>;
  using Nodes = std::map<std::string, http::Endpoint>;

  /// `received` returns the number of pings that have arrived. `log` must outlive this object.
  PortWatch(LogSink& log, Ping ping, std::function<std::uint64_t()> received)
      : log_(log), ping_(std::move(ping)), received_(std::move(received)) {}

  /// Pings until `context` ends. Calls `on_change` when `is_lost` has changed.
  [[nodiscard]] asio::awaitable<void> run(Context context, std::function<void()> on_change);
  /// Sets the other live nodes of the region. Without any, the port is not lost.
  void set_others(Nodes others) { others_ = std::move(others); }
  [[nodiscard]] bool is_lost() const { return is_lost_ && !others_.empty(); }

 private:
  [[nodiscard]] asio::awaitable<void> ping_once(Context context, std::string node,
                                                http::Endpoint endpoint);

  LogSink& log_;
  const Ping ping_;
  const std::function<std::uint64_t()> received_;
  Nodes others_;
  bool has_response_ = false;  ///< in the current round
  bool is_lost_ = false;
};

}  // namespace godwit
