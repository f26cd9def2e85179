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
  std::string region;
  std::string listen;
  std::string api_listen;
  std::string s3_listen;
};

/// A [stores.NAME] table before its URL is parsed.
struct StoreDraft {
  std::string url;
  std::string node;
  std::string region;
  std::string catalog;
  std::map<std::string, std::string> secrets;
  std::map<std::string, std::string> coding;  ///< URL options that were given as separate keys
};

/// A [groups.NAME] table before the names of its stores are resolved.
struct GroupDraft {
  GroupConfig config = [] {
    GroupConfig defaults;
    defaults.diverged_writes = DivergedWrites::review;
    return defaults;
  }();
  DetectConfig detect;
  objects::Webhook event_webhook;
  std::vector<std::string> replicas;
  std::string coordinator;
  std::uint32_t shards = 1;
};

/// A [s3.keys.ID] table before `all` is added to each right.
struct AccessKeyDraft : objects::AccessKey {
  std::vector<std::string> all = {};
};

// Each function returns the keys of one table, in the order of the reference documentation.
[[nodiscard]] Keys<NodeConfig> node_keys();
[[nodiscard]] Keys<NodeEntry> node_entry_keys();
[[nodiscard]] Keys<ApiConfig> api_keys();
[[nodiscard]] Keys<TraceConfig> trace_keys();
[[nodiscard]] Keys<S3Config> s3_keys();
[[nodiscard]] Keys<AccessKeyDraft> access_key_keys();
[[nodiscard]] Keys<objects::BucketLocation> bucket_keys();
[[nodiscard]] Keys<identity::Provider> provider_keys();
[[nodiscard]] Keys<objects::Webhook> webhook_keys();
[[nodiscard]] Keys<StoreDraft> store_keys();
[[nodiscard]] Keys<GroupDraft> group_keys();
[[nodiscard]] Keys<StoreConfig> target_keys();

// The keys that hold nested tables.
inline constexpr const char* kPrimary = "primary";
inline constexpr const char* kTargets = "targets";
inline constexpr const char* kAccessKeys = "keys";
inline constexpr const char* kBuckets = "buckets";
inline constexpr const char* kWebhooks = "webhooks";

}  // namespace godwit::config
