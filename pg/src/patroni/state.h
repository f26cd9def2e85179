#pragma once

#include <cstdint>
#include <nlohmann/json_fwd.hpp>
#include <optional>
#include <string>
#include <vector>

#include "coordination/etcd.h"

/// Support for PostgreSQL clusters managed by Patroni: https://patroni.readthedocs.io
namespace godwit::patroni {

/// A PostgreSQL server and its Patroni agent.
struct Member {
  std::string name;
  std::string host;  ///< PostgreSQL's address
  std::uint16_t port = 0;
  std::string api;    ///< Patroni's REST API: "http://10.0.0.1:8008"
  std::string role;   ///< "primary", "replica", "sync_standby", "quorum_standby", "standby_leader"
  std::string state;  ///< "running", "streaming", "stopped", "starting"
  std::uint32_t timeline = 0;  ///< 0 if unknown
  bool may_lead = true;        ///< false with the tag `nofailover`, or a `failover_priority` of 0
  bool serves_reads = true;    ///< false with the tag `noloadbalance`
};

/// Applies the "tags" in `description`, which is a member's key in etcd or its Patroni's report.
void read_tags(const nlohmann::json& description, Member& member);

/// One entry of Patroni's timeline history.
struct Promotion {
  std::uint32_t timeline = 0;    ///< the timeline that ended
  std::uint64_t position = 0;    ///< WAL position at which it ended
  std::string why;               ///< PostgreSQL's reason for ending recovery
  std::optional<WallTime> when;  ///< absent unless this cluster's Patroni made the promotion
  std::string leader;            ///< leader of the next timeline; empty before Patroni 3
};

enum class Synchronous : std::uint8_t { off, on, quorum };
/// Returns "off", "on" or "quorum", as in Patroni's `synchronous_mode`.
[[nodiscard]] std::string_view to_string(Synchronous synchronous);

/// The only key that godwit-pg writes, below the cluster's prefix. See journal.h.
inline constexpr std::string_view kJournalKey = "godwit/incidents";

/// A cluster's state, as Patroni stores it in etcd.
struct State {
  std::int64_t revision = 0;  ///< etcd revision at which the state was read
  std::string leader;         ///< holder of the leader key; empty if none
  std::int64_t lease = 0;     ///< etcd lease ID of the leader key; 0 if none
  std::string system_id;      ///< PostgreSQL's system identifier; empty before the bootstrap
  std::vector<Member> members;
  std::vector<std::string> synchronous_standbys;  ///< the members eligible for promotion
  std::vector<Promotion> history;                 ///< oldest first
  std::string synchronous_leader;     ///< the member whose standbys are `synchronous_standbys`
  std::uint64_t leader_position = 0;  ///< the WAL position that a leader last published
  /// The time for which an operator has requested a switchover or a failover, if any.
  std::optional<WallTime> requested_for;
  etcd::KeyValue journal;  ///< `kJournalKey`; empty if the key does not exist

  std::string settings;  ///< dynamic configuration as JSON; empty if none
  // Parsed from `settings`:
  Duration loop_wait = std::chrono::seconds(10);
  bool is_paused = false;
  Synchronous synchronous = Synchronous::off;
  bool is_commit_local = false;  ///< `synchronous_commit` is `off` or `local` for some commits
  /// How long Patroni tries to restart a crashed leader before a standby may take over.
  Duration primary_start_timeout = std::chrono::seconds(300);
  Bytes max_lag_on_failover = Bytes{1} << 20;
  std::string upstream;  ///< the hosts that a standby cluster follows, or "an archive"

  [[nodiscard]] bool is_standby_cluster() const { return !upstream.empty(); }
  [[nodiscard]] const Member* find(const std::string& name) const;
  /// Returns the leader, or null if there is none or it has no member entry.
  [[nodiscard]] const Member* leading() const { return find(leader); }
};

/// Returns a cluster's key prefix in etcd: "/service/orders/".
[[nodiscard]] std::string prefix_of(const std::string& name_space, const std::string& scope);

/// Parses an ISO 8601 time such as "2026-01-31T05:00:00.123+01:00", rounded down to a second.
[[nodiscard]] std::optional<WallTime> parse_time(const std::string& text);

/// Parses a cluster's keys. Errors: corrupted, naming the key that holds invalid JSON.
[[nodiscard]] Result<State> parse_state(const etcd::Snapshot& snapshot, const std::string& prefix);

/// Reads a cluster's state from etcd.
/// Errors: those of `etcd::Client::list`; not_found, listing the existing scopes.
[[nodiscard]] Task<State> read_state(const Context& context, etcd::Client& etcd,
                                     const std::string& name_space, const std::string& scope);

}  // namespace godwit::patroni
