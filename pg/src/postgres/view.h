#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "godwit/postgres.h"
#include "postgres/address.h"
#include "postgres/history.h"
#include "world/time.h"

namespace godwit::postgres {

/// A standby as reported by the primary, from a replication connection or an inactive slot.
struct Follower {
  std::string name;
  bool is_streaming = false;
  std::optional<std::uint64_t> position;  ///< replay position; absent if we lack permission
};

/// A standby's connection to the server that sends it WAL. Only members of pg_monitor see the
/// optional parts.
struct Stream {
  std::string sender;               ///< "HOST:PORT"; optional
  std::optional<Duration> silence;  ///< time since the sender's last message
  /// On an idle link, the standby asks for a message after half of `wal_receiver_timeout`.
  Duration receiver_timeout{};
  bool is_replayed = false;  ///< the standby has replayed all WAL that the sender last reported
};

/// The result of polling one server.
struct PollResult {
  MonoTime polled_at{};   ///< taken just before the query was sent
  Duration round_trip{};  ///< of the fastest poll on this connection
  bool is_standby = false;
  std::optional<Stream> stream;    ///< absent unless the server is a standby that streams
  bool sends_wal = false;          ///< standbys stream from this server
  std::string address;             ///< "IP:PORT" at which the poll arrived; empty for a Unix socket
  bool has_local_commits = false;  ///< see `ServerStatus`
  std::uint64_t cluster = 0;
  std::uint32_t timeline = 0;
  std::uint64_t position = 0;  ///< WAL flushed (primary) or replayed (standby)
  /// If the server was promoted while being watched: the end position of its previous timeline.
  std::optional<std::uint64_t> promoted_at;
  Duration clock{};                     ///< the server's clock, since the Unix epoch
  std::optional<Duration> last_commit;  ///< last replayed commit, by the primary's clock
  std::optional<Duration> started;      ///< server start time, by its own clock
  std::vector<Follower> followers;  ///< set only for a primary that is the only configured server
  std::vector<Slot> slots;
};

/// The known state of a cluster's servers. Takes poll results and decides which server may serve
/// each call. Does no I/O and reads no clock. Not thread-safe.
///
/// While the primary responds, lag comes from its WAL positions. Otherwise, as in a second region,
/// a standby's lag is the time since the last proof that the standby was current. The proofs are
/// the primary's last known position, the last replayed commit, and a chain of streams in which
/// every standby has replayed everything. A standby is therefore no fresher than its upstream.
class View {
 public:
  View(std::vector<std::string> names, Duration max_lag, Duration check_interval);

  // These functions record the progress of the threads that poll the servers.
  void on_poll_started(std::size_t server, MonoTime now);
  void on_poll_succeeded(std::size_t server, const PollResult& report);
  void on_poll_failed(std::size_t server, const Error& error, Reached reached);
  /// Records the end positions of earlier timelines, from the primary's history file.
  void record_timeline_ends(const std::map<std::uint32_t, std::uint64_t>& ends);

  // The functions below query the recorded state.

  /// Returns the primary's index. Errors: precondition_failed if two servers claim to be primary;
  /// unavailable, listing every server's state, if there is none.
  [[nodiscard]] Result<std::size_t> primary(MonoTime now) const;
  [[nodiscard]] std::uint64_t identifier() const { return cluster_; }
  /// Returns true if there has ever been a primary, so that waiting for a new one makes sense.
  [[nodiscard]] bool has_seen_primary() const { return timeline_ != 0; }
  /// Returns true if a standby is usable and lags at most `max_lag` (default: the cluster's limit).
  [[nodiscard]] bool is_fresh(std::size_t server, std::optional<Duration> max_lag,
                              MonoTime now) const;
  /// Returns true for a reachable standby that has not diverged, regardless of its lag.
  [[nodiscard]] bool is_usable(std::size_t server, MonoTime now) const;
  /// Returns true if a poll has been pending for so long that the server counts as unreachable. The
  /// first poll includes the login, and is limited only by the connect timeout.
  [[nodiscard]] bool is_silent(std::size_t server, MonoTime now) const;
  [[nodiscard]] std::optional<Duration> lag(std::size_t server, MonoTime now) const;
  /// Validates a token (a write's WAL position). Errors: invalid_argument if it is from another
  /// cluster; precondition_failed if the write may have been lost in a failover.
  [[nodiscard]] Result<void> check(const Token& token) const;
  /// Returns true if a standby at `timeline` and `position` has replayed the write of `token`.
  [[nodiscard]] bool has(const Token& token, std::uint32_t timeline, std::uint64_t position) const;
  /// Returns the server's last successful poll, or null.
  [[nodiscard]] const PollResult* report(std::size_t server) const;
  /// Returns true once every server has responded or failed.
  [[nodiscard]] bool are_all_polled() const;
  /// Like `are_all_polled`, but also requires that no lag is merely estimated.
  [[nodiscard]] bool is_settled() const;
  /// Errors: invalid_argument if the servers belong to different clusters.
  [[nodiscard]] Result<void> check_one_cluster() const;
  [[nodiscard]] ClusterStatus status(MonoTime now) const;

 private:
  struct Server {
    std::string name;
    std::optional<PollResult> report;       ///< last successful poll
    std::optional<Error> error;             ///< set if the latest poll failed
    Reached reached = Reached::nobody;      ///< whether the failed poll reached the server
    std::optional<MonoTime> pending_since;  ///< start of the outstanding poll
    std::optional<Duration> lag;            ///< lag at the time of `report`
    bool is_caught_up = false;              ///< had reached the primary's last known position
    bool is_lag_estimated = false;          ///< `lag` is not from the primary's positions
    std::optional<MonoTime> current_at;  ///< when its chain of streams was last known to be current
    bool is_lagging = false;             ///< set above `max_lag_`, cleared at half of it
  };
  void record_primary(const PollResult& report, const std::optional<PollResult>& before);
  void record_standby(Server& server, const PollResult& report);
  /// Returns the listed standbys through which WAL reaches `server`, nearest first.
  [[nodiscard]] std::vector<const Server*> upstreams_of(const Server& server) const;
  /// Returns the lag that the chain of streams shows, and updates `Server::current_at`.
  [[nodiscard]] std::optional<Duration> lag_by_streams(Server& server) const;
  /// Returns an upper bound on the lag that does not rely on a standby's own claim.
  [[nodiscard]] std::optional<Duration> proven_lag(const PollResult& report) const;
  [[nodiscard]] bool is_on_abandoned_timeline(const PollResult& report) const;
  [[nodiscard]] bool is_streaming(const Server& server) const;
  /// Returns why a reachable standby that has not diverged is degraded, or "".
  [[nodiscard]] std::string standby_problem(const Server& server, const ServerStatus& status) const;
  [[nodiscard]] std::optional<Duration> lag_by_commits(const PollResult& report) const;
  /// Returns the age beyond which a server's poll, pending or finished, is overdue.
  [[nodiscard]] Duration max_poll_age(const Server& server) const;
  /// Returns the lag, plus the age of the measurement if that age exceeds `tolerance`.
  [[nodiscard]] std::optional<Duration> aged_lag(const Server& server, MonoTime now,
                                                 Duration tolerance) const;
  [[nodiscard]] bool is_silent(const Server& server, MonoTime now) const;
  [[nodiscard]] bool is_reachable(const Server& server, MonoTime now) const;
  [[nodiscard]] bool claims_writes(const Server& server, MonoTime now) const;
  [[nodiscard]] bool is_diverged(const Server& server) const;
  [[nodiscard]] std::string describe(const Server& server, MonoTime now) const;
  [[nodiscard]] ServerStatus status_of(std::size_t server, MonoTime now) const;
  [[nodiscard]] ServerStatus status_of(const Follower& follower, const Server& primary) const;
  [[nodiscard]] Bytes missing(std::uint64_t position) const;

  std::vector<Server> servers_;
  Duration max_lag_;
  Duration unreachable_after_;  ///< `max_poll_age` of a server that is no distance away
  Duration primary_round_trip_{};
  std::uint64_t cluster_ = 0;
  std::uint32_t timeline_ = 0;                   ///< newest timeline seen on a primary
  std::map<std::uint32_t, std::uint64_t> ends_;  ///< known end positions of earlier timelines
  WalHistory history_;
  /// The primary's wall clock minus our monotonic clock.
  std::optional<Duration> clock_offset_;
};

}  // namespace godwit::postgres
