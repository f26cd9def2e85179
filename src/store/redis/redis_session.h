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
  std::string user;  ///< empty for the default user
  std::string password;
};

struct ReplyDeleter {
  void operator()(redisReply* reply) const { ::freeReplyObject(reply); }
};
using Reply = std::unique_ptr<redisReply, ReplyDeleter>;

/// A connection to a Redis server. Use only on the event loop thread, one call at a time.
class Session {
 public:
  /// Connects and authenticates.
  /// Errors: unavailable; permission_denied; unsupported if the server may evict objects.
  [[nodiscard]] static Task<std::unique_ptr<Session>> open(const Context& context,
                                                           const Server& server);

  /// Sends a command and returns the reply, converting an error reply with `error_of`. After a
  /// connection failure, timeout or cancellation, the session is unusable.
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
  std::unique_ptr<SocketWatch> socket_;  ///< destroyed before the connection
  bool is_busy_ = false;                 ///< a command is awaiting its reply
};

/// Converts an error reply to an Error with the outcome "not applied".
[[nodiscard]] Error error_of(std::string_view reply);

}  // namespace godwit::table::redis
