#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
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
#include "godwit/store.h"
#include "godwit/types.h"
#include "godwit/units.h"

namespace godwit {

/// The store that takes the writes in the beginning, or one of several that do.
struct PrimaryStore {
  std::string name = "primary";  ///< unique among the group's stores
  std::string url;               ///< as everywhere: s3://, file://, rocksdb://, memory:, or a path
  std::string region;            ///< 1 to 64 of a-z, 0-9, '-', '_' and '.'
  StoreSecrets secrets;
  std::shared_ptr<ItemStore> store;  ///< the program's own, instead of a URL
  /// Instead of a URL: the node that serves this store, by the URL at
  /// which it lets others follow (`NodeLink::listen` there).
  std::string node = {};
};

/// How the nodes of a group, each with a store of its own, follow one another.
struct NodeLink {
  /// "ADDRESS:PORT", where other nodes follow the stores of this one; "": nowhere.
  std::string listen;
  /// That all nodes of the group share; "": `listen` must be local. While it is exchanged, several,
  /// one a line: each is taken from others, and the first is shown to them.
  std::string token;
  std::string certificate_file;  ///< PEM chain; "": plain http, for a private network
  std::string key_file;          ///< PEM; "": in `certificate_file`
};

/// Where the nodes of a group with a primary agree which one that is.
struct EtcdConfig {
  /// "http://HOST:2379"; one that answers is enough. None: no failover happens by itself.
  std::vector<std::string> endpoints;
  std::string prefix = "/godwit";  ///< the group's key is PREFIX/GROUP/state
  std::string user;                ///< "": etcd asks for none
  std::string password;
};

/// A store that gets all that is written to the primary.
struct ReplicaTarget {
  std::string name;              ///< unique among the group's stores; a store keeps it for good
  std::string url;               ///< as of PrimaryStore
  std::string region;            ///< the same
  int priority = 1;              ///< of candidates in a failover: lower first
  bool is_read_replica = false;  ///< never primary, does not count for `min_sync_replicas`
  Duration sync_timeout = std::chrono::seconds(30);  ///< that a write waits for its ack
  /// After so many tries a write is a dead letter (godwit/review.h), and is tried again after each
  /// `longest_retry_delay`. Tries at a target that is out of reach do not count.
  std::uint32_t max_retry_attempts = 8;
  Duration retry_delay = std::chrono::seconds(1);  ///< doubles with each try
  Duration longest_retry_delay = std::chrono::seconds(60);
  /// Copies at once from each other store, 1 to 128. What lies far away needs many: 64 to a store
  /// 100 ms away are 640 a second.
  std::size_t workers = 64;
  StoreSecrets secrets;
  std::shared_ptr<ItemStore> store;  ///< as of PrimaryStore
  std::string node = {};             ///< the same
};

/// What a ReplicatedStore is opened from.
struct ReplicationConfig {
  std::string name;  ///< of the group; as those of regions
  /// A directory of this machine for the catalogs and for who is primary; made if it is not there.
  /// One open store at a time.
  std::string data_dir;
  std::string region;  ///< where this process runs, for ReadPreference::nearest; may be empty
  Topology topology = Topology::primary_replica;
  PrimaryStore primary;                ///< of primary_replica
  std::vector<ReplicaTarget> targets;  ///< the same
  std::vector<PrimaryStore> replicas;  ///< of the other topologies: all of their stores
  NodeLink nodes;                      ///< where several nodes serve the stores
  EtcdConfig etcd = {};                ///< of primary_replica with several nodes

  Mode mode = Mode::async;  ///< of writes that name none
  /// Targets that must have a write of Mode::semi_sync: at least 1, at most all but read replicas.
  std::size_t min_sync_replicas = 1;
  /// Of leaderless: how many stores must have a write, and how many must answer a read; 0: more
  /// than half. Together they are more than there are, so that each read meets all writes before
  /// it.
  std::size_t write_quorum = 0;
  std::size_t read_quorum = 0;
  bool allow_weak_quorum = false;  ///< together they may be fewer: then reads may miss writes
  OnInsufficientAcks on_insufficient_acks = OnInsufficientAcks::fail;
  ReadPreference read_preference = ReadPreference::primary;  ///< of reads that name none
  ConflictPolicy conflict_resolution = ConflictPolicy::last_write_wins;
  /// For ConflictPolicy::merge: `json`, `counter`, `set`, `max`, `min`, or one of `mergers`.
  std::string merger = "json";
  std::map<std::string, Merger> mergers;  ///< the caller's own, by names that are not taken
  /// For so long what has lost a conflict is kept, and can be restored; 0: for ever, as under
  /// ConflictPolicy::manual.
  Duration conflict_retention = std::chrono::days(30);
  /// For so long what is overwritten or removed is kept (godwit/versions.h); 0: it is not.
  Duration keep_versions{};
  Duration max_replication_lag = std::chrono::seconds(5);  ///< who lags more is not read
  AlertLimits alerts;
  Duration max_clock_drift = std::chrono::minutes(1);  ///< of other clocks that is believed
  /// Between probes of a target that is well; one that is not is asked every 2 seconds.
  Duration health_check_interval = std::chrono::seconds(30);
  Duration health_check_timeout = std::chrono::seconds(5);  ///< of one probe
  FailoverConfig failover;
  Detection detection;
  /// For so long a write whose answer was lost may still appear at a store. Longer is safer, and
  /// holds up longer what must wait for that: the next write of the key.
  Duration late_write_window = std::chrono::minutes(1);

  Duration call_timeout = std::chrono::minutes(5);  ///< of calls that name none; 0: none
  std::size_t max_pending_calls = 10'000;           ///< at once; further ones are refused
  Duration slow_call{};  ///< a call of a store that takes longer is logged; 0: none is
  std::string ca_file;   ///< PEM file of further authorities for https
  std::shared_ptr<EventLoop> event_loop;  ///< null: one of its own
  std::shared_ptr<LogSink> log;           ///< null: lines are dropped

  /// The stores that other nodes serve: name, region and node of each.
  [[nodiscard]] std::vector<PrimaryStore> remote_stores() const;
  /// Looks for what is wrong in itself. Starts no I/O.
  /// Failure: invalid_argument, with the field by its name, and the nearest match of a word.
  [[nodiscard]] Result<void> validate() const;
};

/// Whether groups that one process is to open share no object: what one of them removes, or writes,
/// would be another's; nor with the places where catalogs are kept. Looks where links lead, and
/// does no other I/O. `data_dir`: a directory that holds those of all groups; empty: there is none.
/// Failure: invalid_argument for two places that are one, or of which one lies inside the other;
/// for a prefix that does not end in '/'; and as `validate`.
[[nodiscard]] Result<void> check_places(std::span<const ReplicationConfig> groups,
                                        const std::string& data_dir = {});

}  // namespace godwit
