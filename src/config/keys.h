#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "config/config.h"
#include "config/value.h"

namespace godwit::config {

/// Defines one key of a godwit.toml table. The same definitions drive parsing, suggestions for
/// misspelled keys, and the reference documentation.
template <class T>
struct Key {
  KeyInfo info;
  /// Parses a value into the config. Null for a key that holds nested tables.
  std::function<Result<void>(T&, const Value&)> parse;
  /// Returns the resolved secret. Null if the key is not a secret.
  std::function<std::string(T&)> secret;
  bool is_confidential = false;  ///< an inline value requires a private config file
};
template <class T>
using Keys = std::vector<Key<T>>;

/// A [nodes.NAME] table. An empty field keeps the shared setting.
struct NodeEntry {
  std::string url;
  std::string listen;
  std::string region;
  std::string data_dir;
  std::string api_listen;
  std::string s3_listen;
};

/// A [stores.NAME] table before its URL is parsed.
struct StoreDraft {
  std::string url;
  std::map<std::string, std::string> secrets;
  std::map<std::string, std::string> coding;  ///< URL options that were given as separate keys
};

/// A target in [groups.NAME], before its store name is resolved.
struct TargetDraft {
  ReplicaTarget target;
  std::string store;
  std::string compression;  ///< applied to the store; empty keeps the [stores.NAME] setting
};

/// A replica in a [groups.NAME] that has no primary.
struct ReplicaDraft {
  std::string store;
  std::string name;
  std::string region;
  std::string node;
};

/// A [groups.NAME] table before its primary's name is resolved.
struct GroupDraft {
  ReplicationConfig config;
  DetectConfig detect;
  std::string event_webhook;
  std::string primary;
  std::string primary_region;
  std::string primary_node;
};

/// A [s3.keys.ID] table before `all` is added to each right.
struct AccessKeyDraft : objects::AccessKey {
  std::vector<std::string> all = {};
};

// Each function returns the keys of one table, in the order of the reference documentation.
[[nodiscard]] Keys<NodeConfig> node_keys();
[[nodiscard]] Keys<NodeEntry> node_entry_keys();
[[nodiscard]] Keys<ApiConfig> api_keys();
[[nodiscard]] Keys<S3Config> s3_keys();
[[nodiscard]] Keys<AccessKeyDraft> access_key_keys();
[[nodiscard]] Keys<objects::BucketLocation> bucket_keys();
[[nodiscard]] Keys<LogConfig> log_keys();
[[nodiscard]] Keys<StoreDraft> store_keys();
[[nodiscard]] Keys<GroupDraft> group_keys();
[[nodiscard]] Keys<TargetDraft> target_keys();
[[nodiscard]] Keys<ReplicaDraft> replica_keys();
[[nodiscard]] Keys<patroni::ClusterConfig> cluster_keys();

// Keys of a group that list its stores.
inline constexpr const char* kTargets = "targets";
inline constexpr const char* kReplicas = "replicas";
// Keys of [s3] that hold nested tables.
inline constexpr const char* kAccessKeys = "keys";
inline constexpr const char* kBuckets = "buckets";

}  // namespace godwit::config
