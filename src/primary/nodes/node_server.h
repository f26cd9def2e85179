#pragma once

#include "http/envelope.h"
#include "primary/nodes/node_group.h"
#include "world/tracer.h"

namespace godwit::log {

/// Serves the calls of wire.h. Thread safety: engine executor only.
class NodeServer {
 public:
  /// Executes an operator's request, and returns the response instead of sending it.
  using AdminHandler = std::function<Task<std::string>(http::EnvelopeExchange& request)>;

  /// All parts outlive the server.
  struct Parts {
    NodeSet& stores;
    PrimaryGroup& own;
    NodeGroup& group;
    std::string path;  ///< precedes "STORE/CALL"
    Tracer* tracer = nullptr;
  };

  NodeServer(World& world, Parts parts, std::string token)
      : world_(world), parts_(std::move(parts)), token_(std::move(token)) {}

  [[nodiscard]] asio::awaitable<void> answer(http::Exchange& exchange);
  /// Requires `token` from now on. See http::check_token.
  void set_token(std::string token) { token_ = std::move(token); }
  void set_admin_handler(AdminHandler handler) { admin_ = std::move(handler); }
  /// Waits until no call of a client is in flight, or until `context` ends.
  [[nodiscard]] asio::awaitable<void> drain(const Context& context);

 private:
  class Call;

  World& world_;
  const Parts parts_;
  std::string token_;
  AdminHandler admin_;  ///< null in a library, and while a daemon starts
  std::size_t client_calls_ = 0;
  ConditionVariable call_ended_;
};

}  // namespace godwit::log
