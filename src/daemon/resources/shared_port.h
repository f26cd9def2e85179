#pragma once

#include <map>
#include <memory>
#include <string>

#include "http/inlet.h"
#include "node/group_config.h"

namespace godwit::daemon {

/// The port for other nodes, if several groups need it. Passes each call to the group that its path
/// names. Use only on the main event loop.
class SharedPort {
 public:
  /// Listens if more than one of `groups` has other nodes. Errors: those of `http::listen`.
  [[nodiscard]] Result<void> open(World& world, const std::vector<GroupConfig>& groups,
                                  LogSink& log);
  /// Returns the way in which `group` listens on this port, or else `otherwise`.
  [[nodiscard]] http::ServerFactory factory_of(const std::string& group,
                                               http::ServerFactory otherwise);
  /// See `http::Server::renew_certificate`. Does nothing without a port or a certificate.
  [[nodiscard]] Result<void> renew(const NodeLink& link);
  [[nodiscard]] asio::awaitable<void> close();

 private:
  [[nodiscard]] asio::awaitable<void> serve(http::Exchange& exchange);

  std::unique_ptr<http::Server> server_;
  std::map<std::string, http::Inlet> inlets_;  ///< by group
};

}  // namespace godwit::daemon
