#pragma once

#include <libpq-fe.h>

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "world/socket_watch.h"

namespace godwit::table::postgres {

/// libpq connection parameters. "dbname" may be a full URI.
using Parameters = std::map<std::string, std::string>;

struct Argument {
  std::string text;
  bool is_binary = false;  ///< true for bytea
};

struct Statement {
  const char* text;  ///< a single statement, with placeholders $1, $2, …
  std::vector<Argument> arguments = {};
};

/// The result of a statement, in binary format.
class QueryResult {
 public:
  explicit QueryResult(PGresult* result) : result_(result) {}

  [[nodiscard]] int rows() const { return ::PQntuples(result_.get()); }
  /// Returns the number of rows that an INSERT, UPDATE or DELETE affected.
  [[nodiscard]] int changed() const;
  /// Returns the value of a text or bytea column.
  [[nodiscard]] std::string text(int row, int column) const;
  /// Returns the value of a bigint column.
  [[nodiscard]] std::int64_t number(int row, int column) const;
  [[nodiscard]] bool is_true(int row, int column) const { return text(row, column) == "\x01"; }
  [[nodiscard]] const PGresult* get() const { return result_.get(); }

 private:
  struct Deleter {
    void operator()(PGresult* result) const { ::PQclear(result); }
  };
  std::unique_ptr<PGresult, Deleter> result_;
};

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
  [[nodiscard]] bool is_usable() { return !is_busy_ && !socket_->is_closed(); }

 private:
  struct ConnectionDeleter {
    void operator()(PGconn* connection) const { ::PQfinish(connection); }
  };
  using Connection = std::unique_ptr<PGconn, ConnectionDeleter>;

  Session(World& world, Connection connection);
  [[nodiscard]] static Connection connect(const Parameters& parameters);
  [[nodiscard]] Task<void> prepare(const Context& context);
  [[nodiscard]] Task<void> send(const Context& context);
  [[nodiscard]] Task<QueryResult> receive(const Context& context);
  [[nodiscard]] std::unexpected<Error> broken() const;
  static void take_notice(void* session, const PGresult* notice);

  Connection connection_;
  std::unique_ptr<SocketWatch> socket_;  ///< destroyed before the connection
  bool is_busy_ = false;                 ///< a statement is awaiting its response
  bool is_unconfirmed_ = false;          ///< the wait for a synchronous standby was cancelled
};

/// Maps a SQLSTATE to an error code.
[[nodiscard]] Code code_of(std::string_view sqlstate);

}  // namespace godwit::table::postgres
