#pragma once

#include <hiredis/hiredis.h>

#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "world/socket_watch.h"

namespace godwit::table::redis {

struct Server {
  std::string host;
  int port = 6379;
  std::string database = "0";
  std::string user;  ///< "": the default one
  std::string password;
};

struct ReplyDeleter {
  void operator()(redisReply* reply) const { ::freeReplyObject(reply); }
};
using Reply = std::unique_ptr<redisReply, ReplyDeleter>;

/// A connection to a server. Concurrency: engine executor, one call at a time.
class Session {
 public:
  /// Connected, and logged in. Failure: unavailable; permission_denied; unsupported for a server
  /// that would evict objects.
  [[nodiscard]] static Task<std::unique_ptr<Session>> open(const Context& context,
                                                           const Server& server);

  /// Sends a command and waits for what the server says. Failure: what that is, if it is an error,
  /// by cause; unavailable, timed_out, cancelled: then the session is of no more use.
  [[nodiscard]] Task<Reply> run(const Context& context, std::span<const std::string_view> command);
  [[nodiscard]] bool is_usable() { return !is_busy_ && !socket_->is_closed(); }

 private:
  struct ContextDeleter {
    void operator()(redisContext* context) const { ::redisFree(context); }
  };
  using Connection = std::unique_ptr<redisContext, ContextDeleter>;

  Session(World& world, Connection connection);
  [[nodiscard]] Task<void> log_in(const Context& context, const Server& server);
  [[nodiscard]] Task<void> send(const Context& context);
  [[nodiscard]] Task<Reply> receive(const Context& context);
  [[nodiscard]] std::unexpected<Error> broken() const;

  Connection connection_;
  std::unique_ptr<SocketWatch> socket_;  ///< goes before the connection
  bool is_busy_ = false;                 ///< a command was sent, and not answered yet
};

/// The server's own words, as an error. Nothing was changed.
[[nodiscard]] Error error_of(std::string_view reply);

}  // namespace godwit::table::redis
