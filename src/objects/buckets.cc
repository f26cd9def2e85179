#include "objects/buckets.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <set>
#include <utility>

#include "objects/public_access.h"
#include "objects/records/cluster_secret.h"
#include "objects/records/import_state.h"
#include "objects/uploads.h"
#include "objects/uploads_table.h"
#include "objects/versions.h"
#include "replica/format/bucket_record.h"
#include "world/signal.h"

namespace godwit::objects {
namespace {

/// How long a folder without a record is assumed to exist after a check.
constexpr Duration kFolderCacheTtl = std::chrono::seconds(10);
constexpr Bytes kMaxBucketRecordSize = 64 * kKiB;

std::unexpected<S3Error> no_bucket(const std::string& name) {
  return refuse(kNoSuchBucket, fmt::format("there is no bucket '{}'", name));
}

std::unexpected<S3Error> bucket_exists(const std::string& name) {
  return refuse(kBucketExists, fmt::format("the bucket '{}' already exists", name));
}

std::unexpected<S3Error> needs_owner() {
  return refuse(kAccessDenied, replica::bucket_has_settings().error().message());
}

S3Task<void> check_deletable(const Bucket& bucket, replica::DeleteBucket request) {
  if (request.must_lack_settings) {
    GODWIT_CO_TRY(const auto record, co_await bucket.read_record(replica::bucket_key(bucket.name)));
    GODWIT_CO_TRY(const VersioningPolicy versioning, co_await versioning_of(bucket));
    if ((record && replica::has_settings(*record)) || versioning != VersioningPolicy())
      co_return needs_owner();
  }
  const PageQuery first{.max_entries = 1};
  GODWIT_CO_TRY(const VersionPage page, co_await list_versions(bucket, first));
  if (page.entries.empty()) co_return S3Result<void>();
  co_return refuse(kBucketNotEmpty,
                   "the bucket is not empty: it has objects, versions or delete markers");
}

/// Returns the first object in the bucket's folder, if any.
Task<std::vector<ListEntry>> first_entry(const Bucket& bucket, const ReadOptions& reads) {
  const Context context = bucket.operation_context();
  const auto listing = bucket.group->list({.prefix = bucket.prefix, .page_size = 1}, reads);
  co_return co_await listing->next(context);
}

/// Adds the top-level folders with valid bucket names to `names`.
Task<void> add_folders(const Bucket& whole_group, std::set<std::string>& names) {
  const auto listing = whole_group.group->list({.depth = Depth::level}, whole_group.reads);
  while (true) {
    const Context context = whole_group.operation_context();
    GODWIT_CO_TRY(const std::vector<ListEntry> page, co_await listing->next(context));
    if (page.empty()) co_return Result<void>();
    for (const ListEntry& entry : page) {
      const std::string name = entry.key.substr(0, entry.key.size() - 1);
      if (entry.is_prefix && check_bucket_name(name)) names.insert(name);
    }
  }
}

RecordFolder::Edit field_edit(Buckets::Edit change) {
  return [change = std::move(change)](std::optional<std::string>& record) -> Result<void> {
    GODWIT_TRY(Fields fields, record ? decode_fields(*record) : Fields());
    change(fields);
    record = encode_fields(fields);
    if (record->size() > kMaxBucketRecordSize) {
      return fail(Code::limit_exceeded, "the settings of a bucket are limited to 64 KiB in total");
    }
    return {};
  };
}

}  // namespace

Buckets::Buckets(World& world, const Config& config, const Groups& groups)
    : world_(world), config_(config), groups_(groups) {
  for (const auto& [name, group] : groups)
    records_.try_emplace(name, group, std::string(replica::kBucketFolder));
  if (groups.contains(config.new_buckets_in)) home_ = &records_.at(config.new_buckets_in);
}

asio::awaitable<void> Buckets::run() {
  TaskGroup refreshers(world_.executor());
  for (auto& [group, records] : records_) refreshers.spawn(records.run());
  co_await refreshers.join();
}

S3Result<Bucket> Buckets::resolve(const BucketLocation& location,
                                  const RequestId& request_id) const {
  const auto found = groups_.find(location.group);
  if (found == groups_.end()) {
    if (config_.foreign_locations.contains(location.group)) {
      return refuse(
          {400, "IllegalLocationConstraintException"},
          fmt::format(
              "this node has no store in the location '{}': use the endpoint of a node there",
              location.group));
    }
    return refuse(kUnavailable, fmt::format("the group '{}' is unavailable: see the server's log",
                                            location.group));
  }
  const Group& group = found->second;
  return Bucket{.group = group.replicas,
                .prefix = location.prefix,
                .context = group.context.with_trace(request_id.trace()),
                .timeout = group.timeout,
                .reads = {.region = group.region},
                .has_primary = group.has_primary,
                .data_keys = group.data_keys.get()};
}

bool Buckets::is_known(const std::string& name) const {
  return config_.buckets.contains(name) || states_.contains(name);
}

bool Buckets::is_current(const std::string& name) const {
  const auto state = states_.find(name);
  return state == states_.end() ? config_.buckets.contains(name) : !state->second->is_outdated;
}

std::shared_ptr<BucketState> Buckets::state_of(const std::string& name) {
  std::shared_ptr<BucketState>& state = states_[name];
  if (!state) state = std::make_shared<BucketState>();
  return state;
}

Result<std::shared_ptr<BucketState>> Buckets::current_state(const std::string& name,
                                                            const RecordFolder& records) {
  std::shared_ptr<BucketState> state = state_of(name);
  if (state->settings && state->generation == generation()) return state;
  GODWIT_TRY(BucketInfo described, describe(name));
  state->settings = std::make_shared<BucketSettings>(std::move(described.settings));
  state->generation = generation();
  if (records.values().contains(name)) state->exists_until = {};
  return state;
}

Result<BucketInfo> Buckets::describe(const std::string& name) const {
  BucketInfo info{
      .name = name, .location = location_of(name), .is_configured = config_.buckets.contains(name)};
  auto records = records_.find(info.location.group);
  // Outside a bucket's location, only the pointer tells when the bucket was created.
  if (records == records_.end()) records = records_.find(config_.location_of(name).group);
  if (records == records_.end()) return info;
  const RecordFolder::Values& values = records->second.values();
  if (const auto record = values.find(name); record != values.end()) {
    GODWIT_TRY(info.settings, BucketSettings::parse(record->second));
    info.settings.load_access(name, config_.cluster_secret);
  }
  return info;
}

/// Checks that a bucket has a record or a folder. Asks the group unless this node knows the bucket.
S3Task<void> Buckets::check_exists(const std::string& name, const Bucket& bucket,
                                   RecordFolder& records) {
  const auto known = states_.find(name);
  const bool is_outdated = known != states_.end() && known->second->is_outdated;
  const bool is_folder = known != states_.end() && world_.mono_now() < known->second->exists_until;
  if (!is_outdated && (is_folder || records.values().contains(name))) co_return S3Result<void>();
  // With locations, a known name without a record may be that of a bucket in another group.
  const auto was_found_here = [&] {
    return states_.contains(name) &&
           (config_.locations.empty() || records.values().contains(name) ||
            state_of(name)->exists_until != MonoTime());
  };
  const ReadOptions latest = groups_.at(config_.new_buckets_in).latest_reads();
  Result<std::vector<ListEntry>> first;
  // The first record of a known folder arrives like any change of settings. A read of that record
  // would wait for its commit.
  const bool was_folder = known != states_.end() && known->second->exists_until != MonoTime();
  if (was_folder && !is_outdated) first = co_await first_entry(bucket, latest);
  if (first && first->empty()) {
    const Result<void> reloaded = co_await records.reload(name);
    if (!reloaded && was_found_here()) co_return S3Result<void>();
    GODWIT_CO_CHECK(reloaded);
    if (states_.contains(name)) state_of(name)->is_outdated = false;
    if (records.values().contains(name)) co_return S3Result<void>();
    first = co_await first_entry(bucket, latest);
  }
  // A group that cannot list, as during a rebuild, may still serve the objects of a known bucket.
  if (!first && was_found_here()) co_return S3Result<void>();
  GODWIT_CO_CHECK(first);
  if (first->empty()) {
    states_.erase(name);
    co_return no_bucket(name);
  }
  const std::shared_ptr<BucketState> state = state_of(name);
  state->exists_until = world_.mono_now() + kFolderCacheTtl;
  state->is_implicit = first->front().key != bucket.prefix;
  co_return S3Result<void>();
}

S3Task<Bucket> Buckets::find(const std::string& name, const RequestId& request_id) {
  const BucketLocation location = config_.location_of(name);
  if (location.group.empty() || !check_bucket_name(name)) co_return no_bucket(name);
  GODWIT_CO_TRY(Bucket && bucket, resolve(location, request_id));
  RecordFolder& records = records_.at(location.group);
  if (!records.is_loaded()) GODWIT_CO_CHECK(co_await records.wait_until_loaded());
  const bool is_configured = config_.buckets.contains(name);
  if (!is_configured && pointer_of(name).empty())
    GODWIT_CO_CHECK(co_await check_exists(name, bucket, records));
  if (!pointer_of(name).empty()) co_return co_await follow_pointer(name, request_id);
  GODWIT_CO_TRY(bucket.state, current_state(name, records));
  bucket.encrypts_by_default = bucket.state->settings->encrypts;
  if (is_configured) co_return bucket;
  const Fields& fields = bucket.state->settings->fields;
  bucket.name = name;
  if (fields.contains(replica::kIncarnationField))
    bucket.incarnation = fields.at(replica::kIncarnationField);
  co_return bucket;
}

S3Task<std::shared_ptr<const BucketSettings>> Buckets::settings(const std::string& name) {
  if (home_ != nullptr && !home_->is_loaded() && !name.empty() && !config_.buckets.contains(name))
    GODWIT_CO_CHECK(co_await home_->wait_until_loaded());
  const auto found = records_.find(location_of(name).group);
  if (found == records_.end() || name.empty()) co_return nullptr;
  RecordFolder& records = found->second;
  if (!records.is_loaded()) GODWIT_CO_CHECK(co_await records.wait_until_loaded());
  if (!records.values().contains(name)) co_return nullptr;
  GODWIT_CO_TRY(const auto state, current_state(name, records));
  co_return state->settings;
}

S3Task<std::shared_ptr<const BucketSettings>> Buckets::settings_in_force(
    const std::string& name, const RequestId& request_id) {
  GODWIT_CO_TRY(const auto known, co_await settings(name));
  // A repeated attempt to import the versions would undo a client's delete at any node.
  const bool awaits_import =
      requires_imports_ || (known && unfinished_import_source(known->fields));
  if (!awaits_import || config_.buckets.contains(name)) co_return known;
  if (known && !lacks_import(known->fields)) co_return known;
  const S3Result<Bucket> found = co_await find(name, request_id);
  if (!found && found.error().code == kNoSuchBucket) co_return nullptr;
  GODWIT_CO_CHECK(found);
  if (!lacks_import(found->state->settings->fields)) co_return found->state->settings;
  import_wanted_.notify_all();
  co_return refuse(kUnavailable, "the bucket is being imported: see godwit status");
}

S3Task<std::vector<BucketInfo>> Buckets::all(const RequestId& request_id) {
  std::set<std::string> names;
  for (const auto& [name, location] : config_.buckets) names.insert(name);
  if (const std::string& home = config_.new_buckets_in; !home.empty()) {
    GODWIT_CO_TRY(Bucket whole_group, resolve({home}, request_id));
    whole_group.reads = groups_.at(home).latest_reads();
    GODWIT_CO_CHECK(co_await records_.at(home).refresh());
    for (const auto& [name, record] : records_.at(home).values()) names.insert(name);
    GODWIT_CO_CHECK(co_await add_folders(whole_group, names));
  }
  std::vector<BucketInfo> buckets;
  for (const std::string& name : names) {
    GODWIT_CO_TRY(buckets.emplace_back(), describe(name));
  }
  co_return buckets;
}

S3Task<BucketInfo> Buckets::info(const std::string& name, const RequestId& request_id) {
  GODWIT_CO_TRY(const Bucket bucket, co_await find(name, request_id));
  GODWIT_CO_TRY(BucketInfo described, describe(name));
  if (const Result<group::Usage> usage = co_await bucket.usage()) described.usage = *usage;
  if (!check_versioning_support(bucket)) {
    described.versioning.emplace();
    co_return described;
  }
  const Context context = bucket.operation_context();
  const std::string any_key = bucket.prefix + "k";
  const auto versioning = co_await bucket.group->local_view().versioning(context, any_key);
  if (versioning) described.versioning = *versioning;
  co_return described;
}

std::map<std::string, std::string> Buckets::documents_in(const std::string& group,
                                                         BucketSetting setting) const {
  std::map<std::string, std::string> documents;
  for (const auto& [name, record] : records_.at(group).values()) {
    std::string document = std::move(decode_fields(record).value_or(Fields())[setting.field]);
    // The config may have moved the bucket to another group.
    if (document.empty() || location_of(name).group != group) continue;
    documents.emplace(name, std::move(document));
  }
  return documents;
}

std::map<std::string, Fields> Buckets::records() const {
  std::map<std::string, Fields> all;
  for (const auto& [group, folder] : records_) {
    for (const auto& [name, record] : folder.values()) {
      if (location_of(name).group != group) continue;
      all[name] = decode_fields(record).value_or(Fields());
    }
  }
  return all;
}

bool Buckets::is_loaded() const {
  return std::ranges::all_of(records_, [](const auto& group) { return group.second.is_loaded(); });
}

bool Buckets::is_recent(const std::string& name) const {
  const auto found = records_.find(location_of(name).group);
  return found != records_.end() && found->second.is_recent();
}

Task<void> Buckets::refresh() {
  for (auto& [group, folder] : records_) GODWIT_CO_CHECK(co_await folder.refresh());
  co_return Result<void>();
}

std::uint64_t Buckets::generation() const {
  std::uint64_t sum = 0;
  for (const auto& [group, folder] : records_) sum += folder.generation();
  return sum;
}

void Buckets::invalidate() {
  for (auto& [name, state] : states_) state->generation = std::numeric_limits<std::uint64_t>::max();
}

S3Task<void> Buckets::create_at_home(const std::string& name, const RequestId& request_id,
                                     replica::CreateBucket request) {
  if (const Result<void> valid = check_new_bucket_name(name); !valid) {
    // Some clients create the bucket before each upload, even if it is another tool's folder.
    if (co_await find(name, request_id)) co_return bucket_exists(name);
    co_return map_error(valid, Code::invalid_argument, kInvalidBucketName);
  }
  const BucketLocation location = config_.location_of(name);
  if (location.group.empty()) {
    co_return refuse(kAccessDenied,
                     fmt::format("bucket creation is disabled: add [s3.buckets.{}] to the config, "
                                 "or set new_buckets_in in [s3]",
                                 name));
  }
  GODWIT_CO_TRY(const Bucket bucket, resolve(location, request_id));
  if (request.has_lock) GODWIT_CO_CHECK(check_versioning_support(bucket));
  RecordFolder& records = records_.at(location.group);
  if (config_.buckets.contains(name)) co_return bucket_exists(name);
  if (bucket.has_primary) {
    const Context context = bucket.operation_context();
    const Result<Receipt> created = co_await bucket.apply(context, bucket.prefix, request, {});
    if (created || states_.contains(name)) state_of(name)->is_outdated = true;
    if (!created && created.error().code() == Code::precondition_failed)
      co_return bucket_exists(name);
    GODWIT_CO_CHECK(created);
    co_return S3Result<void>();
  }

  // Another node may just have deleted the bucket.
  if (states_.contains(name)) state_of(name)->is_outdated = true;
  const auto existing = co_await find(name, request_id);
  if (existing) co_return bucket_exists(name);
  if (existing.error().code != kNoSuchBucket) co_return std::unexpected(existing.error());
  GODWIT_CO_CHECK(co_await bucket.put_marker());
  const auto now = std::chrono::floor<std::chrono::seconds>(world_.wall_now().time_since_epoch());
  const auto stamp = [&](Fields& fields) { fields["created"] = std::to_string(now.count()); };
  GODWIT_CO_CHECK(co_await records.update(name, field_edit(stamp)));
  co_return S3Result<void>();
}

S3Task<void> Buckets::remove_from_group(const std::string& name, const RequestId& request_id,
                                        replica::DeleteBucket request) {
  if (config_.buckets.contains(name)) {
    co_return refuse(kAccessDenied, "the bucket is defined in the config: remove it there");
  }
  S3Result<Bucket> found = co_await find(name, request_id);
  const std::string group = location_of(name).group;
  if (!found && found.error().code == kNoSuchBucket && records_.contains(group) &&
      check_bucket_name(name))
    GODWIT_CO_CHECK(co_await records_.at(group).confirm(name));
  GODWIT_CO_TRY(Bucket bucket, std::move(found));
  bucket.reads = groups_.at(group).latest_reads();
  // A primary checks again. This check spares the uploads of a bucket that must stay.
  GODWIT_CO_CHECK(co_await check_deletable(bucket, request));
  // The next owner of the name must not find these uploads. The sweep deletes their parts.
  GODWIT_CO_TRY(const auto uploads, co_await Uploads::list(bucket, bucket.prefix));
  const UploadTable table(bucket);
  for (const UploadId& upload : uploads) {
    GODWIT_CO_CHECK(co_await table.remove(replica::upload_record_key(upload.id)));
  }
  const Context context = bucket.operation_context();
  RecordFolder& records = records_.at(group);
  if (bucket.has_primary) {
    auto deleted = co_await bucket.apply(context, bucket.prefix, request, {});
    if (!deleted && deleted.error().reason() == Reason::bucket_has_settings)
      co_return needs_owner();
    GODWIT_CO_CHECK(map_error(std::move(deleted), Code::precondition_failed, kBucketNotEmpty));
    records.set(name, std::nullopt);
  } else {
    // The other stores remove their directories only together with a marker.
    if (bucket.state->is_implicit) GODWIT_CO_CHECK(co_await bucket.put_marker());
    GODWIT_CO_CHECK(co_await bucket.group->remove(context, bucket.prefix, {}));
    const auto erase = [](std::optional<std::string>& record) {
      record.reset();
      return Result<void>();
    };
    GODWIT_CO_CHECK(co_await records.update(name, erase));
  }
  states_.erase(name);
  co_return S3Result<void>();
}

S3Task<void> Buckets::edit(const std::string& name, const RequestId& request_id, Edit change) {
  GODWIT_CO_TRY(const Bucket bucket, co_await find(name, request_id));
  RecordFolder& records = records_.at(location_of(name).group);
  const WriteParams options{.bucket = bucket.name, .incarnation = bucket.incarnation};
  const Result<void> edited = co_await records.update(name, field_edit(std::move(change)), options);
  if (!edited && edited.error().reason() == Reason::bucket_deleted)
    bucket.state->is_outdated = true;
  GODWIT_CO_CHECK(edited);
  co_return S3Result<void>();
}

S3Task<void> Buckets::set(const std::string& name, const RequestId& request_id,
                          BucketSetting setting, std::optional<std::string_view> document,
                          std::string_view option) {
  if (document && setting.needs_single_writer) {
    GODWIT_CO_TRY(const Bucket bucket, co_await find(name, request_id));
    if (!bucket.group->local_view().has_single_writer()) {
      co_return refuse(
          kNotImplemented,
          fmt::format("{} rules need a group with a primary or with one node", setting.field));
    }
  }
  std::string text;
  if (document) {
    if (setting.grants_access) GODWIT_CO_CHECK(check_can_grant(config_.cluster_secret));
    GODWIT_CO_TRY(text, setting.normalize(*document, name));
  }
  if (document && setting.needs_primary != nullptr && setting.needs_primary(text)) {
    GODWIT_CO_TRY(const Bucket bucket, co_await find(name, request_id));
    if (!bucket.has_primary)
      co_return refuse(kNotImplemented,
                       fmt::format("these {} rules need a group with a primary", setting.field));
  }
  S3Result<void> permitted;
  const Edit replace = [&](Fields& fields) {
    // This node's copy of the record may lack a limit that was just set in another region.
    if (document) permitted = check_access_limits(fields, name, setting, text);
    if (!permitted) return;
    const std::string field = setting.field;
    for (const char* const suffix : {"", "_mac", "_option"}) fields.erase(field + suffix);
    if (!document) return;
    fields[field] = text;
    if (!option.empty()) fields[field + "_option"] = option;
    if (setting.grants_access)
      fields[field + "_mac"] = grant_mac(config_.cluster_secret, name, field, text);
  };
  GODWIT_CO_CHECK(co_await edit(name, request_id, replace));
  co_return permitted;
}

S3Task<void> Buckets::set_quota(const std::string& name, const RequestId& request_id,
                                std::optional<std::uint64_t> max_objects,
                                std::optional<Bytes> max_bytes) {
  if (std::ranges::count(location_of(name).prefix, '/') > 1) {
    co_return refuse(kInvalidArgument, "a bucket with a nested prefix cannot have a quota");
  }
  co_return co_await edit(name, request_id, [&](Fields& fields) {
    if (max_objects) fields["max_objects"] = std::to_string(*max_objects);
    if (max_bytes) fields["max_bytes"] = std::to_string(*max_bytes);
  });
}

}  // namespace godwit::objects
