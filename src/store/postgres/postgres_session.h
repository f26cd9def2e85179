#pragma once

#include <memory>

#include "pq/connection.h"
#include "world/socket_watch.h"

namespace godwit::table {

using pq::Parameters;
using pq::QueryResult;
using pq::Statement;

/// A connection to a PostgreSQL server. Use only on the event loop thread, one call at a time.
class Session {
 public:
  /// Connects, and creates the table if needed.
  /// Errors: unavailable; permission_denied; unsupported if the database encoding is not UTF8.
  [[nodiscard]] static Task<std::unique_ptr<Session>> open(const Context& context,
                                                           const Parameters& parameters);

  /// Executes a statement. An error from the server means that nothing changed. After a connection
  /// failure, timeout or cancellation, the outcome may be unknown and the session is unusable.
  [[nodiscard]] Task<QueryResult> run(const Context& context, const Statement& statement);
  [[nodiscard]] bool is_usable() const { return connection_->is_usable(); }

 private:
  Session(World& world, std::unique_ptr<pq::Connection> connection);
  [[nodiscard]] Task<void> prepare(const Context& context);

  std::unique_ptr<pq::Connection> connection_;
  SocketWatch socket_;  ///< destroyed before the connection
};

}  // namespace godwit::table
