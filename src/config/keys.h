#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "config/common/key.h"
#include "config/config.h"

namespace godwit::config {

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
  std::string coordinator;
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
[[nodiscard]] Keys<StoreDraft> store_keys();
[[nodiscard]] Keys<GroupDraft> group_keys();
[[nodiscard]] Keys<TargetDraft> target_keys();
[[nodiscard]] Keys<ReplicaDraft> replica_keys();

// Keys of a group that list its stores.
inline constexpr const char* kTargets = "targets";
inline constexpr const char* kReplicas = "replicas";
// Keys of [s3] that hold nested tables.
inline constexpr const char* kAccessKeys = "keys";
inline constexpr const char* kBuckets = "buckets";

}  // namespace godwit::config
