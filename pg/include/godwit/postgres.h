#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "godwit/error.h"
#include "godwit/types.h"
#include "godwit/units.h"

/// A client for a PostgreSQL cluster, independent of the cluster manager. Finds the primary,
/// spreads reads over the standbys, and provides read-your-writes consistency. Link against
/// `godwit::postgres`.
namespace godwit::postgres {

/// A session token: the position of a write in the cluster's history. A read that passes the token
/// sees that write. Small enough to keep in a session or a cookie.
struct Token {
  std::uint64_t cluster = 0;   ///< PostgreSQL's system identifier
  std::uint32_t timeline = 0;  ///< increases with each promotion
  std::uint64_t position = 0;  ///< WAL position (LSN), in bytes

  /// Returns a form that is safe in URLs and cookies: "7722298771963005989-1-40262A8".
  [[nodiscard]] std::string to_string() const;
  /// Parses the output of `to_string`. Errors: invalid_argument for any other text.
  [[nodiscard]] static Result<Token> parse(std::string_view text);
  friend bool operator==(const Token&, const Token&) = default;
};

/// A value in PostgreSQL's text format; nullopt is NULL.
using Value = std::optional<std::string>;
using Values = std::vector<Value>;

/// The result of a statement. Copies are cheap and share memory.
/// Thread safety: concurrent const access is safe.
class Rows {
 public:
  Rows() = default;
  /// `result` is a libpq PGresult.
  explicit Rows(std::shared_ptr<void> result) : result_(std::move(result)) {}

  [[nodiscard]] std::size_t size() const;
  [[nodiscard]] std::size_t columns() const;
  [[nodiscard]] std::string_view column_name(std::size_t column) const;
  /// Returns the OID of the column's type, as in `pg_type`.
  [[nodiscard]] std::uint32_t column_type(std::size_t column) const;
  /// Returns a field, or nullopt for NULL. The view is valid while any copy of this object exists.
  /// REQUIRES: `row` and `column` are in range.
  [[nodiscard]] std::optional<std::string_view> at(std::size_t row, std::size_t column) const;
  /// Returns the number of rows that an INSERT, UPDATE, DELETE or SELECT processed.
  [[nodiscard]] std::uint64_t affected() const;
  /// Returns PostgreSQL's command tag, such as "INSERT 0 1".
  [[nodiscard]] std::string_view command() const;

 private:
  std::shared_ptr<void> result_;
};

struct ClusterOptions {
  /// libpq connection strings or URLs, such as "host=a dbname=orders" or "postgres://a,b,c/orders".
  /// Each host in a string is a separate server. Omitted settings come from PGUSER, PGPASSFILE and
  /// the other libpq variables.
  std::vector<std::string> servers;
  /// A standby whose lag exceeds this limit serves no reads until the lag falls to half the limit.
  Duration max_lag = std::chrono::seconds(5);
  Duration timeout = std::chrono::seconds(30);  ///< default per-call timeout
  /// Limit for a login and the first status poll, which take up to ten round trips.
  Duration connect_timeout = std::chrono::seconds(5);
  /// Interval between status polls of each server. A poll costs the server about 50 microseconds.
  Duration check_interval = std::chrono::milliseconds(100);
  std::size_t max_connections = 16;  ///< per server, excluding the polling connection
};

struct WriteOptions {
  Duration timeout{};  ///< for the whole call; 0: `ClusterOptions::timeout`
};

struct ReadOptions {
  std::optional<Token> token;       ///< the read sees this write and all earlier writes
  std::optional<Duration> max_lag;  ///< maximum standby lag; default: `ClusterOptions::max_lag`
  Duration timeout{};               ///< for the whole call; 0: `ClusterOptions::timeout`
};

/// The result of `Cluster::write`.
struct Written {
  Rows rows;  ///< the output of RETURNING
  Token token;
};

enum class ServerRole : std::uint8_t { unknown, primary, standby };
/// Returns the name used in JSON, such as "standby".
[[nodiscard]] std::string_view to_string(ServerRole role);

/// A replication slot, which makes its server retain WAL until the slot's consumer has received it.
struct Slot {
  std::string name;
  Bytes retained = 0;
};

struct ServerStatus {
  std::string name;  ///< "HOST:PORT"
  ServerRole role = ServerRole::unknown;
  /// degraded: reachable, but lagging, not streaming or unusable; unhealthy: unreachable.
  Health health = Health::unknown;
  std::string why;  ///< why the server is not healthy; PostgreSQL's message if there is one
  std::uint64_t cluster = 0;  ///< the server's system identifier; 0 until the server responds
  std::uint32_t timeline = 0;
  std::uint64_t position = 0;  ///< WAL position written (primary) or replayed (standby)
  /// How long ago the primary was at this standby's current position; 0 if the standby is caught
  /// up. Absent for a primary, and if the lag is unknown.
  std::optional<Duration> lag;
  std::optional<Bytes> lag_bytes;
  /// `synchronous_commit` is `off` or `local` for the server, or for any of its roles or databases.
  bool has_local_commits = false;
  bool is_streaming = false;  ///< a standby that receives WAL from another server
  /// "HOST:PORT" of the server that a standby streams from. Empty unless the role has pg_monitor.
  std::string upstream;
  bool is_fresh = false;  ///< a standby that serves reads, because it is within `max_lag`
  /// The time of the last commit that the server replayed. A promotion keeps the value.
  std::optional<WallTime> last_replayed_commit;
  std::vector<Slot> slots;  ///< at most a few seconds old
};

struct ClusterStatus {
  std::uint64_t cluster = 0;  ///< PostgreSQL's system identifier; 0 until a server responds
  std::string primary;        ///< name of the current primary; empty if there is none
  std::vector<ServerStatus> servers;
  std::vector<std::string> alarms;  ///< for example, two servers that both claim to be primary
};

/// Serializes the status as a single-line JSON object, with durations in milliseconds.
[[nodiscard]] std::string to_json(const ClusterStatus& status);

/// Runs statements within one transaction. Valid only inside the `Cluster::transaction` callback.
class Transaction {
 public:
  /// Runs one statement. Errors: as for `Cluster::write`. After an SQL error, all later statements
  /// of the transaction fail too.
  [[nodiscard]] Result<Rows> run(std::string_view sql, const Values& parameters = {});

 private:
  friend class Cluster;
  class Session;
  explicit Transaction(Session& session) : session_(session) {}
  Session& session_;
};

/// A connection to a PostgreSQL cluster of one primary and its standbys.
///
/// The class discovers the servers' roles, and does so again after a failover. Each call sends one
/// statement unmodified, with `$1`, `$2`, ... as parameter placeholders.
///
/// Errors of calls that contact a server:
/// - PostgreSQL's own message, followed by the SQLSTATE: invalid_argument for invalid SQL,
///   precondition_failed for a constraint violation or a serialization failure, permission_denied,
///   no_space;
/// - unavailable if no server can accept the call in time; the message lists each server's role;
/// - timed_out if the response did not arrive in time;
/// - precondition_failed for writes while two servers claim to be primary.
/// `Error::outcome()` reports whether a failed write took effect. The outcome is unknown if the
/// connection was lost before the response, or if the wait for a synchronous standby was cancelled
/// (which PostgreSQL reports as success). A write with an unknown outcome is never retried.
///
/// Thread safety: all methods are thread-safe. The class runs one polling thread per server.
/// In a forked child, the first call of any method connects again, and waits as `open` does.
/// Cost: each call occupies one of a server's `max_connections` pooled connections.
class Cluster {
 public:
  /// Connects to each server and queries whether it is a primary or a standby. Waits up to libpq's
  /// `connect_timeout` for unreachable servers, which are not an error.
  /// Errors: invalid_argument for an empty server list, a malformed connection string, or servers
  /// that belong to different clusters (the message names them).
  [[nodiscard]] static Result<std::unique_ptr<Cluster>> open(const ClusterOptions& options);
  Cluster(Cluster&&) = delete;
  /// REQUIRES: no call is in flight.
  ~Cluster();

  /// Runs one statement on the primary in its own transaction. If the primary is down, waits for a
  /// new primary.
  [[nodiscard]] Result<Written> write(std::string_view sql, const Values& parameters = {},
                                      const WriteOptions& options = {});
  /// Runs `work` in one transaction on the primary. Commits if `work` succeeds, and rolls back if
  /// it fails or throws. `work` is called at most once.
  /// Additional errors: the error of `work`; precondition_failed if a statement failed but `work`
  /// returned success.
  [[nodiscard]] Result<Token> transaction(const std::function<Result<void>(Transaction&)>& work,
                                          const WriteOptions& options = {});
  /// Runs one read-only statement on a standby, chosen round-robin and skipping standbys that fail.
  /// Falls back to the primary if no standby is fresh enough, or if none replays the token's write
  /// within a few milliseconds. Without a primary, the read fails rather than exceed `max_lag`.
  /// Additional errors: invalid_argument for a statement that writes (no server executes it) or a
  /// token from another cluster; precondition_failed if the token's write may have been lost in a
  /// failover.
  [[nodiscard]] Result<Rows> read(std::string_view sql, const Values& parameters = {},
                                  const ReadOptions& options = {});

  /// Returns PostgreSQL's system identifier, or 0 until a server has responded.
  [[nodiscard]] std::uint64_t identifier() const;

  // The following methods return the last polled state and contact no server. They block only
  // until each server's first poll has ended, at most `connect_timeout` after `open`.

  [[nodiscard]] ClusterStatus health() const;
  /// Returns the largest standby lag, or nullopt if there is no standby or any lag is unknown.
  [[nodiscard]] std::optional<Duration> lag() const;
  /// Returns true if there is at least one standby and all are reachable and within `max_lag`.
  [[nodiscard]] bool is_synchronized(Duration max_lag) const;

 private:
  struct Impl;
  class Reading;
  explicit Cluster(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace godwit::postgres
