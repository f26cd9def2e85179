#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "godwit/log.h"
#include "godwit/operations.h"
#include "group/member.h"
#include "group/stored_names.h"

namespace godwit::group {

/// A store of a group, with its name and region.
struct ReplicaStore {
  std::string name;
  std::string region;
  std::unique_ptr<Store> store;
};

/// Returns the path under which a group asks its `kv::Engine` for the catalog of `store`.
[[nodiscard]] inline std::string catalog_directory(const std::string& data_dir,
                                                   const std::string& group,
                                                   const std::string& store) {
  return data_dir + "/catalog-" + group + "-" + store;
}

/// The settings that apply to a store while it is a target in a primary-replica group.
struct TargetRole {
  int priority = 1;              ///< failover order: the lowest value is preferred
  bool is_read_replica = false;  ///< never promoted; does not count for Mode::semi_sync
  Duration sync_timeout{};       ///< see StoreConfig; 0: only the write's timeout applies
  CopyLimits limits = {};
  transfer::BandwidthTimetable bandwidth = {};
};

struct GroupOptions {
  std::string group;
  std::string region;    ///< this node's region; if empty, the region of the first store
  std::string data_dir;  ///< the directory of the catalogs
  /// Another node may open the catalogs next, so no state may depend on `data_dir`.
  bool is_shared = false;
  Topology topology = Topology::multi_primary;
  std::string primary = {};  ///< primary_replica: the initial primary; empty if unknown
  /// primary_replica: the primary that the configuration names, to which other programs may write.
  std::string configured_primary = {};
  Mode mode = Mode::async;  ///< default for writes that specify no mode
  OnInsufficientAcks on_insufficient_acks = OnInsufficientAcks::fail;
  DivergedWrites diverged_writes = DivergedWrites::review;  ///< see repair/replay.h
  std::size_t min_sync_replicas = 1;  ///< acks that a semi_sync write needs from other stores
  std::size_t read_quorum = 1;        ///< stores that must respond to a read
  ConflictPolicy policy = ConflictPolicy::last_write_wins;
  AnnotatedMerger merger = {};  ///< the merger for ConflictPolicy::merge
  Duration late_write_window = std::chrono::minutes(1);
  Duration max_clock_drift = std::chrono::minutes(1);
  Duration health_check_interval = std::chrono::seconds(30);
  Duration health_check_timeout = std::chrono::seconds(5);
  Bytes part_size = 16 * kMiB;  ///< part size for copying large objects between stores
  /// Memory, and space in `data_dir`, for the bodies that await their copies; see BodyRelay.
  Bytes max_kept_bytes = 32 * kMiB;
  Bytes max_spooled_bytes = 8 * kGiB;
  AlertLimits alerts = {};
  Duration max_replication_lag = std::chrono::seconds(5);  ///< default for `alerts.lag`
  Duration archive_retention = std::chrono::days(30);      ///< keeps conflict losers; 0: forever
  Duration keep_versions{};                                ///< 0: keep no older versions
  std::optional<Duration> scrub_interval = {};             ///< see GroupSettings
  Detection detection = {};
  std::vector<replica::RemoteReplica*> remote = {};  ///< must outlive the group
  std::map<std::string, TargetRole> roles = {};      ///< by store name
  /// How long `open` waits to find out whether another process that last used these stores is still
  /// running (ping.h). Only for groups whose stores are all served by one process. 0: do not wait.
  Duration other_process_timeout{};
  std::function<void(Duration)> on_wait = {};  ///< called when `open` starts that wait
  LogSink* log = &null_log();                  ///< never null; must outlive the group
  /// The markers hold the group's state, as primary/role/marker_keeper.h explains.
  /// REQUIRES: the group has a primary, and this process serves all stores.
  bool remembers_state = false;
  /// The catalogs can be dumped to the stores, as catalog_dumps.h explains.
  /// REQUIRES: `remembers_state`; all catalogs are in `data_dir`.
  bool uses_dumps = false;
  StoredNames names = {};

  /// Returns the group's name in its markers, stamps and records.
  [[nodiscard]] const std::string& stored_group() const {
    return names.group.empty() ? group : names.group;
  }
  /// Returns true if writes that have reached different stores all take effect in the end.
  [[nodiscard]] bool merges_diverged_writes() const {
    return mode == Mode::async && diverged_writes == DivergedWrites::replay;
  }
  /// Returns true if a put fails, and is undone, when too few stores accept it.
  [[nodiscard]] bool undoes_refused_writes() const {
    return mode != Mode::async && on_insufficient_acks == OnInsufficientAcks::fail;
  }
};

}  // namespace godwit::group
