#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "godwit/postgres.h"
#include "patroni/journal.h"
#include "patroni/leadership.h"
#include "patroni/machines.h"

namespace godwit::patroni {

/// A cluster's servers: those in the config, followed by Patroni's other members.
struct ServerList {
  std::vector<std::string> connection_strings;  ///< may contain passwords
  std::map<std::string, std::string> names;     ///< from Patroni's names to `ServerStatus::name`
  bool has_configured_member = false;
};

/// Combines the configured `logins` with Patroni's `members`, by `login_for`.
[[nodiscard]] asio::awaitable<ServerList> list_servers(const Context& context,
                                                       http::DnsCache& hosts,
                                                       const std::vector<postgres::Address>& logins,
                                                       const std::vector<Member>& members);

/// Tracks the health and lag of a cluster's servers, as members join and leave.
///
/// Established connections keep working while a server's postmaster is frozen, so the monitor also
/// opens a new connection to each member every two seconds. It sends nothing, which makes a working
/// PostgreSQL close the connection without a log entry.
/// Use only on the event loop thread. Await `stop` before destroying this object.
class ServerMonitor {
 public:
  /// The referenced objects must outlive the monitor.
  ServerMonitor(World& world, http::DnsCache& hosts, Machines& machines,
                const std::vector<postgres::Address>& logins);
  ServerMonitor(ServerMonitor&&) = delete;

  /// Starts to follow the members in `state`, which the caller keeps current until `stop`.
  void start(const std::optional<State>& state);
  [[nodiscard]] asio::awaitable<void> stop();

  /// Returns the last observed status, which lists no servers until all have been polled once.
  [[nodiscard]] postgres::ClusterStatus status() const;
  /// Returns the last polls for the journal, or nullopt if `is_wrong_cluster`.
  [[nodiscard]] std::optional<Observation> observe() const;
  /// Returns true if the standby may serve reads. A standby of unknown health is assumed to be fit.
  [[nodiscard]] bool is_fit(const ServerAddress& standby) const;
  /// Returns true if the member's server is the only primary, and belongs to the cluster of
  /// `state`.
  [[nodiscard]] bool is_only_primary(const Member& member, const State& state) const;
  /// Returns true if the member neither serves nor refuses new connections.
  [[nodiscard]] bool is_unresponsive(const std::string& member) const;
  /// Records in `state` whether a server has local commits. Removes the leader and the readers from
  /// a state that may describe another cluster than the config does, as with a wrong `scope`.
  void amend(State& state) const;
  /// Returns true if Patroni's members and the configured servers are different clusters.
  [[nodiscard]] bool is_wrong_cluster() const { return !match_.value_or(opened_); }
  /// Returns the round-trip time to the farthest member, or 400 ms before the first measurement.
  [[nodiscard]] Duration round_trip() const { return round_trip_; }

 private:
  /// The result of the last new connection to a member.
  struct Probe {
    bool is_unresponsive = false;
    Duration round_trip{};  ///< kept from an earlier probe if the machine was silent
  };

  [[nodiscard]] asio::awaitable<void> follow_members(const std::optional<State>& state);
  /// Replaces `cluster_` with one that polls `servers`.
  [[nodiscard]] Task<void> reopen(ServerList servers);
  /// Returns an error if a configured server belongs to another cluster than `state` describes.
  /// Returns the previous result while the identifier of either side is unknown.
  [[nodiscard]] Result<void> compare_clusters(const State& state) const;
  [[nodiscard]] asio::awaitable<void> probe_members(const std::optional<State>& state);
  [[nodiscard]] asio::awaitable<void> probe(Member member, Probe& result);

  World& world_;
  http::DnsCache& hosts_;
  Machines& machines_;
  const std::vector<postgres::Address>& logins_;

  ServerList servers_;                          ///< the servers that `cluster_` polls
  std::unique_ptr<postgres::Cluster> cluster_;  ///< null until it has opened
  Result<void> opened_;                         ///< the result of the last `reopen`
  std::optional<Result<void>> match_;           ///< the last result of `compare_clusters`
  std::map<std::string, Probe> probes_;         ///< by member name
  bool is_standby_cluster_ = false;
  Duration round_trip_ = std::chrono::milliseconds(400);
  CancelSource stop_;
  Context context_ = Context(world_).with_cancel(stop_.token());
  TaskGroup tasks_;
};

}  // namespace godwit::patroni
