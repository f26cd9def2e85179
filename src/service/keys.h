#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "service/config.h"
#include "service/value.h"

namespace godwit::service {

/// A key of a table of godwit.toml, and what it sets. One list of these is what the reader takes,
/// what it suggests for a key that is none, and what the reference says.
template <class T>
struct Key {
  KeyInfo info;
  /// Null for one that holds tables, which have keys of their own.
  std::function<Result<void>(T&, const Value&)> take;
  /// What a secret is. Null for others: what the file says of those is what they are.
  std::function<std::string(T&)> secret;
};
template <class T>
using Keys = std::vector<Key<T>>;

/// [stores.NAME], as it is read.
struct StoreDraft {
  std::string url;
  std::map<std::string, std::string> secrets;
  std::map<std::string, std::string> coding;  ///< options of the URL, said here
};

/// One of the targets of [groups.NAME]: its store is a name yet.
struct TargetDraft {
  ReplicaTarget target;
  std::string store;
  std::string compression;  ///< of that store; empty: as [stores.NAME] says
};

/// One of the replicas of [groups.NAME], where all take writes.
struct ReplicaDraft {
  std::string store;
  std::string name;
  std::string region;
  std::string node;
};

/// [groups.NAME]: its primary is a name yet.
struct GroupDraft {
  ReplicationConfig config;
  DetectConfig detect;
  std::string event_webhook;
  std::string primary;
  std::string primary_region;
  std::string primary_node;
};

[[nodiscard]] const Keys<NodeConfig>& node_keys();
[[nodiscard]] const Keys<ApiConfig>& api_keys();
[[nodiscard]] const Keys<S3Config>& s3_keys();
[[nodiscard]] const Keys<gateway::AccessKey>& access_key_keys();
[[nodiscard]] const Keys<gateway::BucketPlace>& bucket_keys();
[[nodiscard]] const Keys<LogConfig>& log_keys();
[[nodiscard]] const Keys<StoreDraft>& store_keys();
[[nodiscard]] const Keys<GroupDraft>& group_keys();
[[nodiscard]] const Keys<TargetDraft>& target_keys();
[[nodiscard]] const Keys<ReplicaDraft>& replica_keys();
[[nodiscard]] const Keys<patroni::ClusterConfig>& cluster_keys();

/// What to do instead, of a key that earlier releases had; nothing for any other name.
[[nodiscard]] std::optional<std::string> hint_of_gone_key(const std::string& name);

// The keys of a group that hold its stores.
inline constexpr const char* kTargets = "targets";
inline constexpr const char* kReplicas = "replicas";
// Those of [s3] that hold tables.
inline constexpr const char* kAccessKeys = "keys";
inline constexpr const char* kBuckets = "buckets";

}  // namespace godwit::service
