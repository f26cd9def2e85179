#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "godwit/error.h"
#include "godwit/event_loop.h"
#include "godwit/log.h"
#include "godwit/merge.h"
#include "godwit/object.h"
#include "godwit/types.h"
#include "godwit/units.h"

namespace godwit {

class CustomStore;  // godwit/store.h
struct RequestTrace;

/// Receives each put, get, head, remove and page of a listing with its stages, and some background
/// work (godwit/trace.h). Runs on the thread of the event loop before the call returns, so it must
/// be quick, and must not call the store. An exception is logged.
using RequestObserver = std::function<void(const RequestTrace&)>;

/// Credentials of a store: `access_key`, `secret_key` and `session_token` for S3. If empty, they
/// come from the environment, credential files or instance metadata. Never printed.
using StoreSecrets = std::map<std::string, std::string>;

/// The `max_staleness` with which a target also serves reads while it is cut off.
inline constexpr Duration kUnboundedStaleness = Duration::max();

/// One store of a group. The settings from `priority` to `bandwidth` apply while the store is a
/// target, which the configured primary also is after a switchover or failover. In a group without
/// a primary, those settings must keep their defaults.
struct StoreConfig {
  std::string name = {};    ///< unique within the group; cannot be changed later
  std::string url = {};     ///< s3://, file://, rocksdb://, memory:, or a path
  std::string region = {};  ///< 1 to 64 characters from a-z, 0-9, '-', '_' and '.'

  int priority = 1;              ///< failover order: the lowest value is preferred
  bool is_read_replica = false;  ///< never promoted; excluded from `min_sync_replicas`
  /// Maximum wait for this target's acknowledgement while the target receives no data.
  Duration sync_timeout = std::chrono::seconds(30);
  /// After this many failed attempts a write becomes a dead letter (godwit/review.h) and is retried
  /// after `max_retry_delay`, which doubles up to a day. Attempts in an outage do not count.
  std::uint32_t max_retry_attempts = 8;
  Duration retry_delay = std::chrono::seconds(1);  ///< doubles with each attempt
  Duration max_retry_delay = std::chrono::seconds(60);
  /// Maximum number of concurrent copies from each other store, 1 to 768. Below this limit, the
  /// number adapts to the link and the stores.
  std::size_t workers = 768;
  /// Maximum bytes per second that are copied to this target: "10MiB", "off", or a timetable in UTC
  /// such as "08:00,1MiB 19:00,off".
  std::string bandwidth = "off";

  StoreSecrets secrets = {};
  std::shared_ptr<CustomStore> store = {};  ///< an application-defined store; replaces `url`
  /// For a store that another node serves: the URL of that node's peer endpoint (its
  /// `NodeLink::listen`). Replaces `url`.
  std::string node = {};
  /// The libpq URL of a PostgreSQL database for the store's catalog. Empty: RocksDB in `data_dir`.
  std::string catalog = {};
};

/// A target: a store that receives every write made to the primary.
using ReplicaTarget = StoreConfig;

/// Settings for node-to-node replication, in a group whose stores are served by several nodes.
struct NodeLink {
  /// "ADDRESS:PORT" on which this node serves its stores to other nodes. Empty: do not listen.
  std::string listen = {};
  /// The secret shared by all nodes of the group. If empty, `listen` must be a local address. To
  /// rotate the token, list several, one per line: this node accepts all and sends the first.
  std::string token = {};
  std::string certificate_file = {};  ///< PEM chain; empty: plain HTTP, for a private network
  std::string key_file = {};          ///< PEM; empty: the key is in `certificate_file`
  /// PEM. If set, other nodes must present a certificate from one of these CAs, and this node
  /// presents `certificate_file` to them.
  std::string client_ca_file = {};
};

/// The etcd cluster through which the nodes of a primary-replica group agree on the primary.
struct EtcdConfig {
  /// "http://HOST:2379" URLs; one reachable endpoint is enough. Empty: no automatic failover.
  std::vector<std::string> endpoints = {};
  std::string prefix = "/godwit";  ///< the group's key is PREFIX/GROUP/state
  std::string user = {};           ///< empty if etcd requires no authentication
  std::string password = {};
  std::string certificate_file = {};  ///< PEM client certificate, if etcd requires one
  std::string key_file = {};          ///< PEM; empty: the key is in `certificate_file`
};

/// All settings of a group except its stores. See `ReplicationConfig`.
struct GroupSettings {
  std::string name;  ///< the group name; same syntax as a region name
  /// Local directory for the catalogs (each store's key index) and the name of the current primary.
  /// Created if missing. Processes of one user on one machine can share the directory.
  std::string data_dir;
  std::string region;  ///< this process's region, for ReadPreference::nearest; optional
  Topology topology = Topology::primary_replica;
  /// Reads the stores directly and writes nothing, so that any number of machines can read beside
  /// the writer. Needs neither `name` nor `data_dir`. Reads are eventually consistent, and a store
  /// that fails is skipped. Calls other than reads, listings, `status` and `metrics` fail with
  /// `unsupported`. Only for primary_replica, and not for RocksDB stores.
  bool read_only = false;
  NodeLink nodes;        ///< only if several nodes serve the stores
  EtcdConfig etcd = {};  ///< only for primary_replica with several nodes
  /// The witness, which replaces `etcd`: a bucket at another location than the nodes, with
  /// conditional writes. Only `url` and `secrets` apply. An empty `url` means no witness.
  StoreConfig coordinator = {};

  Mode mode = Mode::async;  ///< default for writes that specify no mode
  /// Number of targets that must acknowledge a Mode::semi_sync write: at least 1, and at most the
  /// number of targets that are not read replicas.
  std::size_t min_sync_replicas = 1;
  /// Leaderless only: the number of stores that must hold a write, and that must respond to a read.
  /// 0 means a majority. The sum must exceed the number of stores, so that every read quorum
  /// overlaps every write quorum.
  std::size_t write_quorum = 0;
  std::size_t read_quorum = 0;
  bool allow_weak_quorum = false;  ///< allow write + read quorum <= stores; reads may be stale
  OnInsufficientAcks on_insufficient_acks = OnInsufficientAcks::fail;
  /// Only for primary_replica. The daemon's default is `review`.
  DivergedWrites diverged_writes = DivergedWrites::replay;
  ReadPreference read_preference = ReadPreference::primary;  ///< default for reads
  /// How far this node's target may lag behind a primary on another node, and still serve reads
  /// with `ReadOptions::may_be_local` alone. 0: never. Otherwise at least one second.
  Duration max_staleness{};
  /// How concurrent writes of one key are resolved. The default is `last_write_wins`.
  std::optional<ConflictPolicy> conflict_resolution;
  /// The merger for ConflictPolicy::merge: `json`, `join`, `counter`, `set`, `max`, `min`, or a
  /// name from `mergers`.
  std::string merger = "json";
  std::map<std::string, Merger> mergers;  ///< custom mergers; built-in names are reserved
  /// How long the losing version of a conflict is kept and can be restored. 0 keeps losers forever,
  /// as ConflictPolicy::manual does.
  Duration conflict_retention = std::chrono::days(30);
  /// How long overwritten and deleted versions are kept (godwit/versions.h). 0 keeps none.
  Duration keep_versions{};
  /// The bytes of memory for recently read objects, which are never stale. 0 turns the cache off.
  /// An object above a quarter of this size is not cached. `read_only` rejects a cache.
  std::uint64_t read_cache_size = 0;
  /// The time between two scrubs, which read all objects of a store and repair the damaged ones. 0:
  /// never. The default is 30 days for directories and RocksDB, and never for network services.
  std::optional<Duration> scrub_interval;
  /// A target whose replication lag exceeds this limit serves no reads.
  Duration max_replication_lag = std::chrono::seconds(5);
  AlertLimits alerts;
  /// How far a remote timestamp may be ahead of the local clock before it is rejected.
  Duration max_clock_drift = std::chrono::minutes(1);
  /// Interval between health checks of a healthy target. Other targets are checked every 2 s.
  Duration health_check_interval = std::chrono::seconds(30);
  Duration health_check_timeout = std::chrono::seconds(5);  ///< per health check
  FailoverConfig failover;
  Detection detection;
  /// How long after losing a response godwit assumes that the store may still apply the write. A
  /// longer window is safer, but delays the next write of the same key.
  Duration late_write_window = std::chrono::minutes(1);

  Duration call_timeout = std::chrono::minutes(5);  ///< default per-call timeout; 0: unlimited
  std::size_t max_pending_calls = 10'000;           ///< further concurrent calls are rejected
  /// A request is logged with its stages if it takes longer than this, plus a second for each MiB
  /// of its body. 0: no request counts as slow.
  Duration slow_request = std::chrono::seconds(1);
  /// Makes an overloaded directory store refuse excess writes as `throttled`, instead of letting
  /// them wait. The daemon sets this, because its clients retry.
  bool sheds_overload = false;
  std::string ca_file;                    ///< PEM file with additional CAs for HTTPS
  std::shared_ptr<EventLoop> event_loop;  ///< null: ReplicatedStore starts its own loop thread
  std::shared_ptr<LogSink> log;           ///< null: log lines are discarded
  RequestObserver observer = {};          ///< optional

  /// Returns `conflict_resolution`, or its default.
  [[nodiscard]] ConflictPolicy conflict_policy() const {
    return conflict_resolution.value_or(ConflictPolicy::last_write_wins);
  }
};

/// The configuration of one group, passed to `ReplicatedStore::open`.
struct ReplicationConfig : GroupSettings {
  /// The initial primary; primary_replica only. Cannot be a read replica. An empty name stands for
  /// "primary".
  StoreConfig primary;
  std::vector<ReplicaTarget> targets;  ///< primary_replica only
  std::vector<StoreConfig> replicas;   ///< multi_primary and leaderless: all stores

  /// Checks that the configuration is valid. Performs no I/O.
  /// Errors: invalid_argument, which names the field and suggests the closest valid spelling.
  [[nodiscard]] Result<void> validate() const;
};

/// The daemons that serve a group, passed to `ReplicatedStore::connect`.
struct ConnectConfig {
  /// The URLs of the daemons' HTTP APIs, as "https://HOST:PORT", in the order of preference.
  std::vector<std::string> daemons = {};
  std::string group = {};    ///< the group's name
  std::string token = {};    ///< the API's operate token; empty if the API has no tokens
  std::string ca_file = {};  ///< PEM file with additional CAs for HTTPS
  std::string region = {};   ///< for ReadPreference::nearest; empty: the daemon's region
  Duration call_timeout = std::chrono::minutes(5);  ///< default per-call timeout; 0: unlimited
  std::shared_ptr<LogSink> log = {};                ///< null: log lines are discarded
  Duration slow_request = std::chrono::seconds(1);  ///< see `GroupSettings::slow_request`
  RequestObserver observer = {};                    ///< optional
};

/// Checks that the groups of one process use disjoint storage locations, so that no group can
/// overwrite or delete another group's objects or a catalog. Resolves symbolic links and performs
/// no other I/O. `data_dir` is the parent of the groups' data directories, or empty.
/// Errors: invalid_argument if two locations are equal or nested, or if a prefix does not end in
/// '/'; the errors of `validate`.
[[nodiscard]] Result<void> check_places(std::span<const ReplicationConfig> groups,
                                        const std::string& data_dir = {});

}  // namespace godwit
