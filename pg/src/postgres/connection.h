#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "godwit/postgres.h"
#include "postgres/address.h"
#include "world/time.h"

// Forward declarations from libpq-fe.h.
struct pg_conn;
struct pg_result;

namespace godwit::postgres {

/// Limits how long a call waits for a server.
struct WaitLimit {
  MonoTime deadline = kNoDeadline;
  /// Optional. Polled during the wait; returning true aborts the wait before the deadline.
  std::function<bool()> should_abort = {};
};

/// A SQL statement. Runs in its own transaction unless the connection has one open.
struct Statement {
  std::string_view sql;
  const Values* parameters = nullptr;
};

/// A libpq connection with deadlines. Not thread-safe.
class Connection {
 public:
  /// A database's owner can define functions, operators and types, and put them on every session's
  /// `search_path`. An application's connection keeps that path, so godwit's own statements on such
  /// a connection must qualify every name with `pg_catalog`.
  enum class Use : std::uint8_t {
    read,    ///< an application's read-only transactions, even on a primary
    write,   ///< an application's writes
    monitor  ///< only godwit's own statements: read-only, and every name resolves in `pg_catalog`
  };
  /// Server properties at connect time. A primary stays primary for the life of the connection, but
  /// a standby may be promoted.
  struct ServerInfo {
    bool is_standby = false;
    std::uint64_t cluster = 0;       ///< the cluster's system identifier
    std::uint64_t segment_size = 0;  ///< WAL segment size in bytes
  };

  /// Connects to a server. `reached` reports whether the server responded.
  /// Errors: unavailable, timed_out, permission_denied (missing password), with libpq's message.
  [[nodiscard]] static Result<std::unique_ptr<Connection>> open(const Address& address, Use use,
                                                                const WaitLimit& limit,
                                                                Reached& reached);
  Connection(Connection&&) = delete;
  ~Connection();

  /// Pipelines the statements and returns one result for each. A failed statement does not abort
  /// the later ones. After a timeout or a lost connection, all outstanding statements fail with
  /// timed_out or unavailable and `Outcome::unknown`.
  [[nodiscard]] std::vector<Result<Rows>> exchange(const std::vector<Statement>& statements,
                                                   const WaitLimit& limit);
  [[nodiscard]] Result<Rows> run(const Statement& statement, const WaitLimit& limit);

  /// Returns true if the connection is open and not in a transaction. Needs no round trip.
  [[nodiscard]] bool is_reusable();
  [[nodiscard]] bool is_in_transaction() const;
  /// Returns true if, during the last exchange, PostgreSQL warned that a commit stopped waiting for
  /// its synchronous standbys.
  [[nodiscard]] bool was_sync_wait_cancelled() const { return sync_wait_cancelled_; }
  [[nodiscard]] const ServerInfo& server_info() const { return server_info_; }
  [[nodiscard]] MonoTime opened() const { return opened_; }

 private:
  explicit Connection(pg_conn* raw) : raw_(raw) {}
  [[nodiscard]] Result<void> finish_opening(const WaitLimit& limit, Reached& reached);
  /// Configures the session and reads `ServerInfo`.
  [[nodiscard]] Result<void> set_up_session(Use use, const WaitLimit& limit);
  [[nodiscard]] Result<void> await_socket(short events, const WaitLimit& limit);
  [[nodiscard]] Result<void> await_result(const WaitLimit& limit);
  [[nodiscard]] Result<Rows> take_result(const WaitLimit& limit);
  [[nodiscard]] std::unexpected<Error> lost(std::string_view what);
  static void take_notice(void* self, const pg_result* notice);

  pg_conn* raw_;
  ServerInfo server_info_;
  MonoTime opened_{};
  bool sync_wait_cancelled_ = false;
  bool is_broken_ = false;
};

}  // namespace godwit::postgres
