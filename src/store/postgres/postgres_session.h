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

/// Names and values as libpq takes them; "dbname" may be a whole URI.
using Parameters = std::map<std::string, std::string>;

struct Argument {
  std::string text;
  bool is_binary = false;  ///< of a bytea
};

struct Statement {
  const char* text;  ///< one statement, with $1, $2, …
  std::vector<Argument> arguments = {};
};

/// What a statement has yielded, in binary.
class Answer {
 public:
  explicit Answer(PGresult* result) : result_(result) {}

  [[nodiscard]] int rows() const { return ::PQntuples(result_.get()); }
  /// That an INSERT, UPDATE or DELETE has changed.
  [[nodiscard]] int changed() const;
  /// Of text and bytea.
  [[nodiscard]] std::string text(int row, int column) const;
  /// Of bigint.
  [[nodiscard]] std::int64_t number(int row, int column) const;
  [[nodiscard]] bool is_true(int row, int column) const { return text(row, column) == "\x01"; }
  [[nodiscard]] const PGresult* get() const { return result_.get(); }

 private:
  struct Deleter {
    void operator()(PGresult* result) const { ::PQclear(result); }
  };
  std::unique_ptr<PGresult, Deleter> result_;
};

/// A connection to a server. Concurrency: engine executor, one call at a time.
class Session {
 public:
  /// Connected, and the table is there. Failure: unavailable; permission_denied; unsupported for a
  /// database that is not in UTF8.
  [[nodiscard]] static Task<std::unique_ptr<Session>> open(const Context& context,
                                                           const Parameters& parameters);

  /// Failure: PostgreSQL's, by cause: nothing was changed; unavailable, timed_out, cancelled: the
  /// outcome is unknown, and the session of no more use.
  [[nodiscard]] Task<Answer> run(const Context& context, const Statement& statement);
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
  [[nodiscard]] Task<Answer> receive(const Context& context);
  [[nodiscard]] std::unexpected<Error> broken() const;
  static void take_notice(void* session, const PGresult* notice);

  Connection connection_;
  std::unique_ptr<SocketWatch> socket_;  ///< goes before the connection
  bool is_busy_ = false;                 ///< a statement was sent, and not answered yet
  bool is_unconfirmed_ = false;          ///< the wait for a standby was cancelled
};

/// What an error of the server means to a caller.
[[nodiscard]] Code code_of(std::string_view sqlstate);

}  // namespace godwit::table::postgres
