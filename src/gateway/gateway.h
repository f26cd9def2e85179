#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "gateway/call.h"
#include "godwit/log.h"

namespace godwit::gateway {

/// Answers S3 clients from groups. A request takes no thread, and its body streams to or from one
/// store. What is not built is answered with NotImplemented.
///
/// Concurrency: the executor of the groups, all of which share one. Await `stop` before they are
/// closed, and before this is destroyed.
class Gateway {
 public:
  /// Creates the HTTP server, like http::listen. Tests supply a server without sockets.
  using ServerFactory = std::function<decltype(http::listen)>;

  /// `groups`: those that `config` names and that are open. They and `log` outlive this.
  Gateway(World& world, Config config, Groups groups, LogSink& log);
  Gateway(Gateway&&) = delete;

  /// Once. Failure: as http::listen.
  [[nodiscard]] Result<void> listen(http::ServerOptions options,
                                    const ServerFactory& make_server = http::listen);
  /// After `listen`.
  [[nodiscard]] http::Server& server() { return *server_; }
  /// For requests from now on.
  void set_keys(const std::vector<AccessKey>& keys) { authenticator_ = Authenticator(keys); }
  /// Takes no more requests, and cancels those that have not ended after `grace`.
  [[nodiscard]] asio::awaitable<void> stop(Duration grace);

 private:
  struct Admitted;

  [[nodiscard]] asio::awaitable<void> answer(http::Exchange& exchange);
  [[nodiscard]] OrRefused<Admitted> admit(const http::RequestHead& head);
  [[nodiscard]] Reply serve(http::Exchange& exchange, const std::string& id);
  [[nodiscard]] http::Answer refusal_of(const S3Error& error, const std::string& id);
  [[nodiscard]] std::string new_request_id();
  void note(const http::RequestHead& head, const std::string& id,
            const OrRefused<http::Answer>& reply);

  World& world_;
  LogSink& log_;
  const Config config_;
  CancelSource stopped_;
  Authenticator authenticator_;
  Buckets buckets_;
  Room room_;
  std::unique_ptr<http::Server> server_;
};

}  // namespace godwit::gateway
