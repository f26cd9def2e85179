#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "coordination/etcd.h"

/// Clusters of PostgreSQL that Patroni manages: https://patroni.readthedocs.io
namespace godwit::patroni {

/// A server, and the Patroni beside it.
struct Member {
  std::string name;
  std::string host;  ///< where PostgreSQL listens
  std::uint16_t port = 0;
  std::string api;    ///< Patroni's own address: "http://10.0.0.1:8008"
  std::string role;   ///< "primary", "replica", "sync_standby", "quorum_standby", "standby_leader"
  std::string state;  ///< "running", "streaming", "stopped", "starting"
  std::uint32_t timeline = 0;
  std::uint64_t position = 0;  ///< in the WAL, when it was written there
};

/// The leader of a time.
struct Promotion {
  std::uint32_t timeline = 0;  ///< that has ended
  std::uint64_t position = 0;  ///< where
  std::string why;
  std::string when;    ///< ISO 8601
  std::string leader;  ///< of the timeline that began; "" before Patroni 3
};

enum class Synchronous : std::uint8_t { off, on, quorum };
/// As in Patroni's `synchronous_mode`: "quorum".
[[nodiscard]] std::string_view to_string(Synchronous synchronous);

/// What Patroni keeps in etcd of one cluster.
struct State {
  std::int64_t revision = 0;
  std::string leader;        ///< who has the leader's key; "": nobody
  std::int64_t session = 0;  ///< the leader's lease; 0: nobody has the key
  std::vector<Member> members;
  std::vector<std::string> synchronous_standbys;  ///< those who may take over
  std::vector<Promotion> history;                 ///< the oldest first

  std::string settings;  ///< its dynamic configuration, in JSON; "": it has none
  // Of that:
  Duration ttl = std::chrono::seconds(30);
  Duration loop_wait = std::chrono::seconds(10);
  bool is_paused = false;
  bool has_failsafe_mode = false;
  Synchronous synchronous = Synchronous::off;
  Bytes max_lag_on_failover = Bytes{1} << 20;

  [[nodiscard]] const Member* find(const std::string& name) const;
  /// Null: nobody leads, or its member has not said where it is.
  [[nodiscard]] const Member* leading() const { return find(leader); }
};

/// Where Patroni keeps a cluster: "/service/orders/".
[[nodiscard]] std::string prefix_of(const std::string& name_space, const std::string& scope);

/// Failure: corrupted for what Patroni does not write, with the key.
[[nodiscard]] Result<State> parse_state(const etcd::Snapshot& snapshot, const std::string& prefix);

/// Asks etcd. Failure: as `etcd::Client::list`; not_found with the scopes that there are.
[[nodiscard]] Task<State> read_state(const Context& context, etcd::Client& etcd,
                                     const std::string& name_space, const std::string& scope);

}  // namespace godwit::patroni
