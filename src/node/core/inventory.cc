#include "node/core/inventory.h"

#include <fmt/format.h>

#include <algorithm>

#include "objects/acl.h"
#include "objects/cors.h"
#include "objects/encryption.h"
#include "objects/lifecycle.h"
#include "objects/notifications.h"
#include "objects/policy.h"
#include "objects/public_access.h"
#include "objects/records/cluster_secret.h"
#include "objects/records/data_keys.h"
#include "objects/records/key_record.h"
#include "objects/tags.h"
#include "replica/format/bucket_record.h"
#include "replica/format/system_record.h"
#include "replica/log/inspect.h"

namespace godwit::node {
namespace {

using Records = std::map<std::string, std::string>;

/// Returns the values of the records below `prefix`, by the rest of their keys.
objects::Fields records_below(const Records& records, const std::string& prefix) {
  objects::Fields values;
  for (const auto& [key, value] : records) {
    if (key.starts_with(prefix)) values[key.substr(prefix.size())] = value;
  }
  return values;
}

void add_bucket_to(Inventory& inventory, const std::string& name, const std::string& record,
                   const std::string& cluster_secret) {
  std::vector<std::string>& settings = inventory.buckets[name];
  const auto parsed = objects::BucketSettings::parse(record);
  if (!parsed) return;
  if (parsed->fields.contains(replica::kPointerField)) settings.emplace_back("in another group");
  if (parsed->quota != objects::Quota()) settings.emplace_back("quota");
  for (const objects::BucketSetting& setting :
       {objects::kAclSetting, objects::kCorsSetting, objects::kLifecycle, objects::kPolicySetting,
        objects::kBucketTags, objects::kAccessBlockSetting, objects::kOwnershipSetting,
        objects::kEncryptionSetting, objects::kNotificationSetting}) {
    const char* const field = setting.field;
    const auto value = parsed->fields.find(field);
    if (value == parsed->fields.end()) continue;
    settings.emplace_back(field);
    const auto mac = parsed->fields.find(value->first + "_mac");
    if (mac == parsed->fields.end()) continue;
    if (mac->second == objects::grant_mac(cluster_secret, name, field, value->second)) {
      ++inventory.accepted;
    } else {
      inventory.rejected.push_back(fmt::format("the {} of the bucket '{}'", field, name));
    }
  }
}

}  // namespace

Task<void> add_to_inventory(const Context& context, Store& store, const std::string& cluster_secret,
                            Inventory& inventory) {
  const Result<Records> records = co_await log::read_records(context, store);
  // A store of the earlier format has no log, and is adopted without its records.
  if (!records &&
      (records.error().code() == Code::unsupported || records.error().code() == Code::not_found))
    co_return Result<void>();
  GODWIT_CO_CHECK(records);
  const auto folder = [&records](std::string_view name) {
    return records_below(*records, fmt::format("{}{}/", replica::kSystemKeys, name));
  };
  const objects::Fields buckets = folder(replica::kBucketFolder);
  const objects::Fields policies = records_below(*records, replica::policy_key("/"));
  const objects::Fields keys = folder("keys");
  const objects::Fields data_keys = folder(objects::kDataKeyFolder);

  for (const auto& [name, record] : policies) {
    const auto policy = replica::VersioningPolicy::parse(record);
    if (policy.state != replica::Versioning::off) inventory.buckets[name] = {"versioning"};
    if (policy.has_lock) inventory.buckets[name].emplace_back("object_lock");
  }
  for (const auto& [name, record] : buckets) add_bucket_to(inventory, name, record, cluster_secret);
  for (const objects::KeyRecord& key : objects::active_keys({keys.begin(), keys.end()})) {
    if (key.decrypt(cluster_secret)) {
      inventory.keys.push_back(key.id);
      ++inventory.accepted;
    } else {
      inventory.rejected.push_back(fmt::format("the access key '{}'", key.id));
    }
  }
  for (const auto& [id, record] : data_keys) {
    if (objects::decrypt_data_key(cluster_secret, id, record).secret ==
        objects::ProtectedBy::none) {
      inventory.rejected.push_back(fmt::format("the objects encrypted with the data key {}", id));
    } else {
      ++inventory.accepted;
    }
  }
  GODWIT_CO_TRY(const auto time, co_await log::read_recovery_point(context, store));
  if (time) inventory.recovery_point = std::min(*time, inventory.recovery_point.value_or(*time));
  co_return Result<void>();
}

}  // namespace godwit::node
