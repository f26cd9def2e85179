#pragma once

#include <libpq-fe.h>

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

/// Connections to PostgreSQL. Source: PostgreSQL 15, 34.4, "Asynchronous Command Processing".
namespace godwit::pq {

/// libpq connection parameters. "dbname" may be a full URI.
using Parameters = std::map<std::string, std::string>;

/// Returns the parameters that a connection URI sets. Errors: invalid_argument, without the URI.
[[nodiscard]] Result<Parameters> parse_uri(const std::string& uri);

struct Argument {
  std::string text;
  bool is_binary = false;  ///< true for bytea
};
/// Returns an argument of the type bytea[]. Source: `array_recv` in PostgreSQL's arrayfuncs.c.
[[nodiscard]] Argument bytea_array(std::span<const std::string_view> elements);

struct Statement {
  std::string text;  ///< a single statement, with placeholders $1, $2, …
  std::vector<Argument> arguments = {};
};

/// The result of a statement, in binary format.
class QueryResult {
 public:
  explicit QueryResult(PGresult* result = nullptr) : result_(result) {}

  [[nodiscard]] int rows() const { return ::PQntuples(result_.get()); }
  /// Returns the number of rows that an INSERT, UPDATE or DELETE affected.
  [[nodiscard]] int changed() const;
  /// Returns the value of a text or bytea column.
  [[nodiscard]] std::string text(int row, int column) const;
  /// Returns the value of a bigint column.
  [[nodiscard]] std::int64_t number(int row, int column) const;
  [[nodiscard]] bool is_true(int row, int column) const { return text(row, column) == "\x01"; }
  [[nodiscard]] bool is_null(int row, int column) const {
    return ::PQgetisnull(result_.get(), row, column) != 0;
  }
  [[nodiscard]] const PGresult* get() const { return result_.get(); }

 private:
  struct Deleter {
    void operator()(PGresult* result) const { ::PQclear(result); }
  };
  std::unique_ptr<PGresult, Deleter> result_;
};

/// A connection to a server. To execute a statement, call `run`, which blocks. Alternatively call
/// `start`, then `advance` whenever the socket is ready, and finally `finish`.
///
/// Errors of a statement: the outcome is unknown if the server may have executed the statement.
/// Thread safety: one call at a time.
class Connection {
 public:
  /// Connects. Blocks. Errors: unavailable; permission_denied; throttled if the server is full.
  [[nodiscard]] static Result<std::unique_ptr<Connection>> open(const Parameters& parameters);
  Connection(Connection&&) = delete;
  ~Connection() { ::PQfinish(connection_); }

  /// Executes `statement`. Fails with timed_out if no byte moves for `max_silence`.
  [[nodiscard]] Result<QueryResult> run(const Statement& statement,
                                        std::chrono::milliseconds max_silence);

  /// Makes all names resolve in `pg_catalog` alone, because a database's owner can shadow
  /// functions, operators and types on any other path. In later statements, `@schema@` stands for
  /// the schema that was current before. Blocks. Errors: those of `run`; permission_denied if the
  /// role has no schema; unsupported.
  [[nodiscard]] Result<void> pin_search_path(std::chrono::milliseconds max_silence);
  /// Returns the value of `@schema@`, quoted if necessary.
  [[nodiscard]] const std::string& schema() const { return schema_; }

  enum class Stage : std::uint8_t { sending, receiving, done };
  [[nodiscard]] Result<void> start(const Statement& statement);
  /// Moves as many bytes as possible without blocking.
  [[nodiscard]] Result<Stage> advance();
  /// Returns the result. REQUIRES: `advance` has returned Stage::done.
  [[nodiscard]] Result<QueryResult> finish();
  /// Returns `error` with the outcome of a statement that was started, but is not awaited.
  [[nodiscard]] static std::unexpected<Error> abandon(Error error);

  [[nodiscard]] int socket() const { return ::PQsocket(connection_); }
  /// Returns false after an abandoned statement, or if the server has left or become read-only.
  [[nodiscard]] bool is_usable() const;

 private:
  explicit Connection(PGconn* connection) : connection_(connection) {}
  [[nodiscard]] std::unexpected<Error> broken() const;
  static void take_notice(void* connection, const PGresult* notice);

  PGconn* connection_;
  std::string schema_;
  Stage stage_ = Stage::done;
  QueryResult last_;
  bool is_read_only_ = false;
  bool is_unconfirmed_ = false;  ///< the wait for a synchronous standby was cancelled
};

}  // namespace godwit::pq
