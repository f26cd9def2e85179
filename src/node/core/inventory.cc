#include "node/core/inventory.h"

#include <fmt/format.h>

#include <algorithm>

#include "group/status_reporter.h"
#include "log/stored/inspect.h"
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
#include "replica/format/cut_record.h"
#include "replica/format/hole_record.h"
#include "replica/format/stamp.h"
#include "replica/format/system_record.h"

namespace godwit::node {
namespace {

/// Reads folders of system records, and omits the records that a rebuilt catalog would reject.
struct RecordReader {
  Store& store;
  const std::string& group;
  const objects::Fields* logged = nullptr;  ///< all records, if the store has a log
  std::uint32_t epoch = 0;

  /// Returns the values of the records below `prefix`, by the rest of their keys.
  Task<objects::Fields> read(const Context& context, const std::string& prefix) {
    objects::Fields values;
    if (logged != nullptr) {
      for (const auto& [key, value] : *logged) {
        if (key.starts_with(prefix)) values[key.substr(prefix.size())] = value;
      }
      co_return values;
    }
    const GetOptions whole;
    const std::unique_ptr<Listing> listing = store.list({.prefix = prefix});
    while (true) {
      GODWIT_CO_TRY(const std::vector<ListEntry> page, co_await listing->next(context));
      if (page.empty()) co_return values;
      for (const ListEntry& entry : page) {
        GODWIT_CO_TRY(const GetResult got, co_await store.get(context, entry.key, whole));
        GODWIT_CO_CHECK(replica::check_protection_stamped(entry.key, got.info));
        const auto stamp = replica::stamp_of(got.info.metadata, {group, entry.key});
        if (!stamp) continue;
        epoch = std::max(epoch, stamp->version.epoch);
        GODWIT_CO_TRY(std::string value,
                      co_await read_all(*got.body, replica::kMaxSystemRecordSize));
        values[entry.key.substr(prefix.size())] = std::move(value);
      }
    }
  }
};

Task<void> add_holes_to(const Context& context, Store& store, Inventory& inventory) {
  const auto listing = store.list({.prefix = std::string(replica::kHoleKeys)});
  while (true) {
    GODWIT_CO_TRY(const std::vector<ListEntry> page, co_await listing->next(context));
    if (page.empty()) co_return Result<void>();
    for (const ListEntry& entry : page) {
      if (replica::is_hole_record_key(entry.key)) ++inventory.holes;
    }
  }
}

Task<void> add_cut_to(const Context& context, Store& store, const std::string& group_name,
                      Inventory& inventory) {
  const GetOptions whole;
  const Result<GetResult> got = co_await store.get(context, replica::kCutRecordKey, whole);
  if (replica::is_not_found(got)) co_return Result<void>();
  if (!got) co_return std::unexpected(got.error());
  GODWIT_CO_TRY(const std::string text, co_await read_all(*got->body, replica::kMaxCutRecordSize));
  const auto record = replica::CutRecord::decode(text);
  if (record && record->group != group_name) co_return Result<void>();
  // A damaged record leaves the store between two cuts, for all that a rebuilt catalog can tell.
  if (!record || record->is_torn) inventory.is_torn = true;
  if (!record || !record->timeline) co_return Result<void>();
  inventory.epoch = std::max(inventory.epoch, record->timeline->epoch);
  if (const auto time = group::time_of_cut({.timeline = record->timeline}))
    inventory.last_cut = std::min(*time, inventory.last_cut.value_or(*time));
  co_return Result<void>();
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

Task<void> add_to_inventory(const Context& context, Store& store, const std::string& group,
                            const std::string& cluster_secret, Inventory& inventory) {
  const auto records = co_await log::read_records(context, store);
  const bool has_log = records || (records.error().code() != Code::unsupported &&
                                   records.error().code() != Code::not_found);
  if (has_log) GODWIT_CO_CHECK(records);
  objects::Fields logged;
  if (records) logged.insert(records->begin(), records->end());
  RecordReader reader{.store = store, .group = group, .logged = records ? &logged : nullptr};
  const std::string bucket_folder = replica::bucket_key("");
  const std::string policy_prefix = replica::policy_key("/");
  const std::string key_folder = fmt::format("{}keys/", replica::kSystemKeys);
  GODWIT_CO_TRY(const objects::Fields buckets, co_await reader.read(context, bucket_folder));
  GODWIT_CO_TRY(const objects::Fields policies, co_await reader.read(context, policy_prefix));
  GODWIT_CO_TRY(const objects::Fields keys, co_await reader.read(context, key_folder));
  const std::string data_folder =
      fmt::format("{}{}/", replica::kSystemKeys, objects::kDataKeyFolder);
  GODWIT_CO_TRY(const objects::Fields data_keys, co_await reader.read(context, data_folder));

  inventory.epoch = std::max(inventory.epoch, reader.epoch);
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
  if (records) {
    GODWIT_CO_TRY(const auto time, co_await log::read_recovery_point(context, store));
    if (time) inventory.last_cut = std::min(*time, inventory.last_cut.value_or(*time));
  }
  GODWIT_CO_CHECK(co_await add_cut_to(context, store, group, inventory));
  co_return co_await add_holes_to(context, store, inventory);
}

}  // namespace godwit::node
