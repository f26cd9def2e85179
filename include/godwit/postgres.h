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

/// A cluster of PostgreSQL servers, whoever manages it: finds the primary, spreads reads over the
/// standbys, and never shows a client less than it has written. Link `godwit::postgres`.
namespace godwit::postgres {

/// Where a write stands in the history of its cluster. Small; give it to whoever reads next, in a
/// session or a cookie: a read with it is no older than the write.
struct Token {
  std::uint64_t cluster = 0;   ///< PostgreSQL's system identifier
  std::uint32_t timeline = 0;  ///< grows with each promotion
  std::uint64_t position = 0;  ///< in the WAL, in bytes

  /// "7722298771963005989-1-40262A8": fit for URLs and cookies.
  [[nodiscard]] std::string to_string() const;
  /// Failure: invalid_argument for anything else.
  [[nodiscard]] static Result<Token> parse(std::string_view text);
  friend bool operator==(const Token&, const Token&) = default;
};

/// One value, as PostgreSQL writes it in text. Absent: NULL.
using Value = std::optional<std::string>;
using Values = std::vector<Value>;

/// What a statement yielded. Cheap to copy; copies share the memory. Thread-safety: as a value.
class Rows {
 public:
  Rows() = default;
  /// `result`: a PGresult of libpq.
  explicit Rows(std::shared_ptr<void> result) : result_(std::move(result)) {}

  [[nodiscard]] std::size_t size() const;
  [[nodiscard]] std::size_t columns() const;
  [[nodiscard]] std::string_view column_name(std::size_t column) const;
  /// The OID of its type, as in `pg_type`.
  [[nodiscard]] std::uint32_t column_type(std::size_t column) const;
  /// Absent: NULL. Valid as long as a copy of these rows lives. Precondition: both are in range.
  [[nodiscard]] std::optional<std::string_view> at(std::size_t row, std::size_t column) const;
  /// How many rows an INSERT, UPDATE, DELETE or SELECT has touched.
  [[nodiscard]] std::uint64_t affected() const;
  /// What was done, as PostgreSQL calls it: "INSERT 0 1".
  [[nodiscard]] std::string_view command() const;

 private:
  std::shared_ptr<void> result_;
};

struct ClusterOptions {
  /// Each a connection string or URL of libpq, such as "host=a dbname=orders" or
  /// "postgres://a,b,c/orders": several hosts in one are several servers. What is not said there
  /// comes from PGUSER, PGPASSFILE and the like.
  std::vector<std::string> servers;
  /// A standby that lags more answers no reads, until it lags half of it.
  Duration max_lag = std::chrono::seconds(5);
  Duration timeout = std::chrono::seconds(30);  ///< of a call that names none
  Duration connect_timeout = std::chrono::seconds(3);
  /// Between two looks at each server, which cost it about 50 microseconds.
  Duration check_interval = std::chrono::milliseconds(100);
  std::size_t max_connections = 16;  ///< to each server, beside the one that looks
};

struct WriteOptions {
  Duration timeout{};  ///< of the whole call; 0: `ClusterOptions::timeout`
};

struct ReadOptions {
  std::optional<Token> token;       ///< the answer has this write, and all before it
  std::optional<Duration> max_lag;  ///< of the standby that answers; absent: the cluster's
  Duration timeout{};               ///< of the whole call; 0: `ClusterOptions::timeout`
};

struct Written {
  Rows rows;  ///< of RETURNING
  Token token;
};

enum class ServerRole : std::uint8_t { unknown, primary, standby };
/// The name used in JSON: "standby".
[[nodiscard]] std::string_view to_string(ServerRole role);

struct ServerStatus {
  std::string name;  ///< "HOST:PORT"
  ServerRole role = ServerRole::unknown;
  /// healthy: it answers; degraded: it answers, but cannot be used; unhealthy: it does not answer.
  Health health = Health::unknown;
  std::string why;  ///< it is not healthy; PostgreSQL's own words where it has said some
  std::uint32_t timeline = 0;
  std::uint64_t position = 0;  ///< written by a primary, replayed by a standby
  /// How long ago the primary stood where this standby is now. 0 for one that has everything.
  /// Absent: of a primary, and where nobody knows.
  std::optional<Duration> lag;
  std::optional<Bytes> lag_bytes;
};

struct ClusterStatus {
  std::uint64_t cluster = 0;  ///< PostgreSQL's system identifier; 0: no server has answered yet
  std::string primary;        ///< who takes the writes; "": nobody
  std::vector<ServerStatus> servers;
  std::vector<std::string> alarms;  ///< such as two servers that both are primary
};

/// One JSON object in one line; durations in milliseconds.
[[nodiscard]] std::string to_json(const ClusterStatus& status);

/// The statements of one transaction. Valid only during the call that was given it.
class Transaction {
 public:
  /// Failure: as `Cluster::write`; after one of an SQL statement all others fail too.
  [[nodiscard]] Result<Rows> run(std::string_view sql, const Values& parameters = {});

 private:
  friend class Cluster;
  class Session;
  explicit Transaction(Session& session) : session_(session) {}
  Session& session_;
};

/// A cluster of servers: one primary that takes the writes, and standbys that follow it.
///
/// Who is who it finds out by itself, and again after a failover. Statements are sent as they are,
/// one to a call, with `$1`, `$2` for parameters.
///
/// Failure of calls that ask a server:
/// - what PostgreSQL says, in its own words, with the SQLSTATE at the end: invalid_argument for SQL
///   that cannot succeed, precondition_failed for a broken constraint or a serialization failure,
///   permission_denied, no_space;
/// - unavailable when no server can take the call in time; the message names each and its role;
/// - timed_out when there was no answer in time;
/// - precondition_failed for writes while two servers say that they are primary.
/// What became of a write says `Error::outcome()`. It is unknown when the connection was lost
/// before the answer, and when the wait for a synchronous standby was cancelled, though PostgreSQL
/// calls that a success. Nothing is sent again whose outcome is unknown.
///
/// Threads: one for each server, which looks how it is. All members may be called from any thread.
/// Cost: a call has one of `max_connections` to a server for its time; connections are kept.
class Cluster {
 public:
  /// Asks each server who it is; takes up to `connect_timeout` for those that do not answer.
  /// Failure: invalid_argument for no server, for a connection string that is none, and for
  /// servers of different clusters, with their names. A server that cannot be reached is none.
  [[nodiscard]] static Result<std::unique_ptr<Cluster>> open(const ClusterOptions& options);
  Cluster(Cluster&&) = delete;
  /// No call may be under way.
  ~Cluster();

  /// Runs one statement on the primary, as a transaction of its own. Waits for a new primary when
  /// the one that it knew is gone.
  [[nodiscard]] Result<Written> write(std::string_view sql, const Values& parameters = {},
                                      const WriteOptions& options = {});
  /// Runs `work` in one transaction on the primary, and commits it when `work` succeeds; else, or
  /// when it throws, everything is undone. `work` is called at most once.
  /// Failure also: that of `work`; precondition_failed when a statement had failed and `work` did
  /// not say so.
  [[nodiscard]] Result<Token> transaction(const std::function<Result<void>(Transaction&)>& work,
                                          const WriteOptions& options = {});
  /// Runs one statement that changes nothing, on the standbys in turn. Where none is fresh enough,
  /// or has the token's write within a few milliseconds, the primary answers. A standby that fails
  /// is passed over.
  /// Failure also: invalid_argument for a statement that writes, which no server has then run, and
  /// for a token of another cluster; precondition_failed for a token whose write may have
  /// been lost in a failover.
  [[nodiscard]] Result<Rows> read(std::string_view sql, const Values& parameters = {},
                                  const ReadOptions& options = {});

  // What was seen last; no server is asked.

  [[nodiscard]] ClusterStatus health() const;
  /// The largest lag of a standby. Absent: there is none, or nobody knows that of one.
  [[nodiscard]] std::optional<Duration> lag() const;
  /// Whether there are standbys, and all of them answer and lag no more than that.
  [[nodiscard]] bool is_synchronized(Duration max_lag) const;

 private:
  struct Impl;
  class Reading;
  explicit Cluster(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace godwit::postgres
