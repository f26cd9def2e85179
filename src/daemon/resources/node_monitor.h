#pragma once

#include <map>
#include <string>
#include <vector>

#include "config/config.h"
#include "daemon/monitoring/node_state.h"
#include "http/certificates.h"
#include "world/bulkhead.h"

namespace godwit::daemon {

class Groups;

/// Measures the certificates and disks of the `NodeState`. Use only on the main event loop.
class NodeMonitor {
 public:
  /// All arguments must outlive this object. `config` is the running config.
  NodeMonitor(World& world, const config::Config& config, const Groups& groups)
      : world_(world), config_(config), groups_(groups), threads_(world) {}

  /// Returns the last measurements. Does no I/O, so a hung disk cannot delay the status.
  [[nodiscard]] const NodeState& state() const { return state_; }

  /// Repeats all checks until `context` ends.
  [[nodiscard]] asio::awaitable<void> run(Context context);
  /// Reads the certificates. A server keeps its certificate until a reload, so that file is read
  /// again only if `reloaded` has its config key.
  [[nodiscard]] asio::awaitable<void> check_certificates(std::vector<std::string> reloaded = {});
  /// Waits for the calls that a hung disk still blocks. Await this before destruction.
  [[nodiscard]] asio::awaitable<void> join() const { return threads_.join(); }

 private:
  [[nodiscard]] asio::awaitable<void> check_disks(const Context& context);

  World& world_;
  const config::Config& config_;
  const Groups& groups_;
  Bulkhead threads_;
  NodeState state_;
  std::map<std::string, std::vector<http::CertificateInfo>> certificates_;  ///< by config key
};

}  // namespace godwit::daemon
