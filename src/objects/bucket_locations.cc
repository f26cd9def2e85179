// The members of Buckets that concern buckets with a location. See decision 73.
#include "objects/bucket_locations.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "objects/versions.h"
#include "replica/format/bucket_record.h"
#include "replica/format/system_record.h"

namespace godwit::objects {
namespace {

/// Unlike kBucketExists, this error never counts as a success of CreateBucket.
constexpr S3Code kBucketConflict{409, "BucketAlreadyExists"};

/// Ends a pointer to a bucket that has never served, and must be deleted before the pointer. Such a
/// pointer keeps the bucket's creator, which may still be running, from writing its own.
constexpr const char* kAbandoned = " abandoned";

std::unexpected<S3Error> lost_race(const std::string& name) {
  return refuse(
      kUnavailable,
      fmt::format("another request has created or deleted the bucket '{}': try again", name));
}

/// Returns "GROUP/INCARNATION" if `record` points to a bucket in another group, or else "".
std::string pointer_in(std::string_view record) {
  if (!record.contains(replica::kPointerField)) return "";
  return decode_fields(record).value_or(Fields())[replica::kPointerField];
}

std::string group_in(const std::string& pointer) { return pointer.substr(0, pointer.rfind('/')); }

/// Returns the pointer that the bucket `name` in `group` needs, as the group's primary knows it.
Task<std::string> pointer_to(const Bucket& place, const std::string& group,
                             const std::string& name) {
  GODWIT_CO_TRY(const auto record, co_await place.read_record(replica::bucket_key(name)));
  co_return fmt::format("{}/{}", group, record ? replica::incarnation_in(*record) : "");
}

/// Deletes the empty bucket `name` in the group of `place`, if `pointer` still names that bucket.
Task<void> delete_target(Bucket place, const std::string& name, const std::string& pointer) {
  place.name = name;
  place.prefix = name + '/';
  place.incarnation = pointer.substr(pointer.rfind('/') + 1);
  const Context context = place.operation_context();
  const auto deleted = co_await place.apply(context, place.prefix, replica::DeleteBucket(), {});
  if (!deleted && deleted.error().reason() != Reason::bucket_deleted) GODWIT_CO_CHECK(deleted);
  co_return Result<void>();
}

/// Has the primary refuse another creation of `bucket`. A read would not do: unlike a write, it can
/// overtake a deletion that has failed, and that a failover then commits.
S3Task<void> confirm_exists(const Bucket& bucket) {
  if (!bucket.has_primary) co_return S3Result<void>();
  const Context context = bucket.operation_context();
  const auto created = co_await bucket.apply(context, bucket.prefix, replica::CreateBucket(), {});
  if (!created && created.error().reason() == Reason::bucket_deleted)
    co_return lost_race(bucket.name);
  if (!created && created.error().code() != Code::precondition_failed) GODWIT_CO_CHECK(created);
  co_return S3Result<void>();
}

}  // namespace

S3Task<void> confirm_miss(Buckets& buckets, const Bucket& bucket, const RequestId& request_id) {
  if (bucket.incarnation.empty()) co_return S3Result<void>();
  // The stores that have served the request may be nearer than the primary.
  const Context context = bucket.operation_context();
  const std::string key = replica::bucket_key(bucket.name);
  const auto read = co_await bucket.group->get(context, key, bucket.reads);
  if (read) {
    GODWIT_CO_TRY(const std::string record,
                  co_await read_all(*read->object.body, replica::kMaxSystemRecordSize));
    if (replica::incarnation_in(record) == bucket.incarnation) co_return S3Result<void>();
  }
  const Result<void> confirmed = co_await bucket.check_incarnation();
  if (confirmed) co_return S3Result<void>();
  if (confirmed.error().reason() != Reason::bucket_deleted) GODWIT_CO_CHECK(confirmed);
  GODWIT_CO_CHECK(co_await buckets.find(bucket.name, request_id));
  co_return lost_race(bucket.name);
}

std::string Buckets::pointer_of(const std::string& name) const {
  if (home_ == nullptr || config_.buckets.contains(name)) return "";
  const auto record = home_->values().find(name);
  return record == home_->values().end() ? "" : pointer_in(record->second);
}

BucketLocation Buckets::location_of(const std::string& name) const {
  BucketLocation location = config_.location_of(name);
  if (const std::string pointer = pointer_of(name); !pointer.empty())
    location.group = group_in(pointer);
  return location;
}

Result<void> Buckets::check_group(const std::string& name, const std::string& group) const {
  if (name.empty() || location_of(name).group == group) return {};
  return fail(
      Error(Code::invalid_argument, fmt::format("the group '{}' has no bucket '{}'", group, name))
          .with_hint("godwit bucket list shows the locations"));
}

/// Resolves a name that has a pointer. The bucket exists if it has the pointer's incarnation.
S3Task<Bucket> Buckets::follow_pointer(const std::string& name, const RequestId& request_id) {
  for (bool is_fresh = false;; is_fresh = true) {
    const std::string pointer = pointer_of(name);
    if (pointer.empty()) co_return co_await find(name, request_id);
    const std::string group = group_in(pointer);
    GODWIT_CO_TRY(Bucket bucket, resolve({group, name + '/'}, request_id));
    RecordFolder& records = records_.at(group);
    if (!records.is_loaded()) GODWIT_CO_CHECK(co_await records.wait_until_loaded());
    if (is_fresh) {
      GODWIT_CO_CHECK(co_await records.reload(name));
      state_of(name)->is_outdated = false;
    }
    if (const auto record = records.values().find(name); record != records.values().end()) {
      GODWIT_CO_TRY(bucket.state, current_state(name, records));
      bucket.encrypts_by_default = bucket.state->settings->encrypts;
      bucket.name = name;
      bucket.incarnation = replica::incarnation_in(record->second);
      const bool is_target = pointer_of(name) == fmt::format("{}/{}", group, bucket.incarnation);
      if (is_target && !bucket.state->is_outdated) co_return bucket;
    }
    if (is_fresh) co_return refuse(kNoSuchBucket, fmt::format("there is no bucket '{}'", name));
    GODWIT_CO_CHECK(co_await home_->reload(name));
  }
}

/// Deletes the pointer to a deleted bucket, or an abandoned bucket and then its pointer. An
/// incarnation never returns, so this needs no lock.
S3Task<void> Buckets::drop_dangling_pointer(const std::string& name, const RequestId& request_id,
                                            bool is_deleted) {
  if (home_ == nullptr || config_.locations.empty()) co_return S3Result<void>();
  GODWIT_CO_CHECK(co_await home_->reload(name));
  const std::string pointer = pointer_of(name);
  if (pointer.empty()) co_return S3Result<void>();
  const std::string group = group_in(pointer);
  // This read must follow that of the pointer, so it must not count as begun with the request.
  GODWIT_CO_TRY(const Bucket place, resolve({group}, request_id.text()));
  GODWIT_CO_TRY(const std::string valid, co_await pointer_to(place, group, name));
  if (pointer == valid) co_return S3Result<void>();
  if (pointer == valid + kAbandoned) GODWIT_CO_CHECK(co_await delete_target(place, name, valid));
  // After a forced failover, only the former primary may know the bucket.
  if (!is_deleted && !pointer.ends_with(kAbandoned))
    GODWIT_CO_CHECK(place.group->local_view().check_complete());
  const auto erase = [&](std::optional<std::string>& record) {
    if (record && pointer_in(*record) == pointer) record.reset();
    return Result<void>();
  };
  GODWIT_CO_CHECK(co_await home_->update(name, erase));
  co_return S3Result<void>();
}

/// Creates a bucket in `group`, where it stays invisible until the returned pointer is written.
/// Adopts the bucket of a concurrent or interrupted request, or replaces that bucket if its object
/// lock differs.
S3Task<std::string> Buckets::prepare_in(const std::string& group, const std::string& name,
                                        const RequestId& request_id,
                                        const replica::CreateBucket& request) {
  GODWIT_CO_TRY(Bucket bucket, resolve({group, name + '/'}, request_id));
  bucket.reads = groups_.at(group).latest_reads();
  for (bool has_replaced = false;; has_replaced = true) {
    const Context context = bucket.operation_context();
    const Result<Receipt> created = co_await bucket.apply(context, bucket.prefix, request, {});
    if (!created && created.error().code() != Code::precondition_failed) GODWIT_CO_CHECK(created);
    GODWIT_CO_TRY(std::string pointer, co_await pointer_to(bucket, group, name));
    GODWIT_CO_TRY(const VersioningPolicy versioning, co_await versioning_of(bucket));
    if (!pointer.ends_with('/') && versioning.has_lock == request.has_lock) co_return pointer;
    if (has_replaced) co_return lost_race(name);

    const PageQuery first{.max_entries = 1};
    GODWIT_CO_TRY(const VersionPage page, co_await list_versions(bucket, first));
    if (!page.entries.empty()) {
      GODWIT_CO_CHECK(co_await home_->reload(name));
      if (home_->values().contains(name)) co_return lost_race(name);
      co_return refuse(kBucketConflict, fmt::format("the group '{}' has such a folder", group));
    }
    // After a forced failover, only the former primary may know the pointer.
    GODWIT_CO_CHECK(groups_.at(config_.new_buckets_in).replicas->local_view().check_complete());
    const replica::CreateBucket fence{.pointer = pointer + kAbandoned};
    const S3Result<void> fenced = co_await create_at_home(name, request_id, fence);
    if (!fenced && fenced.error().code == kBucketExists) co_return lost_race(name);
    GODWIT_CO_CHECK(fenced);
    GODWIT_CO_CHECK(co_await drop_dangling_pointer(name, request_id, /*is_deleted=*/false));
    world_.mark("an abandoned bucket is replaced");
  }
}

S3Task<void> Buckets::create(const std::string& name, const RequestId& request_id,
                             replica::CreateBucket request, std::string group) {
  if (check_bucket_name(name))
    GODWIT_CO_CHECK(co_await drop_dangling_pointer(name, request_id, /*is_deleted=*/false));
  if (group.empty() && config_.locations.empty())
    co_return co_await create_at_home(name, request_id, request);
  const bool has_location = !group.empty() && group != config_.new_buckets_in;
  if (has_location && !config_.locations.contains(group)) {
    std::string known = config_.new_buckets_in;
    for (const std::string& location : config_.locations) known.append(", ").append(location);
    co_return refuse({400, "InvalidLocationConstraint"},
                     fmt::format("the location must be a group in new_buckets_in ({})", known));
  }
  // Another node may just have deleted a folder that has no record.
  if (states_.contains(name) && pointer_of(name).empty()) state_of(name)->is_outdated = true;
  S3Result<void> created =
      refuse(kBucketExists, fmt::format("the bucket '{}' already exists", name));
  if (const S3Result<Bucket> existing = co_await find(name, request_id); !existing) {
    if (existing.error().code != kNoSuchBucket) co_return std::unexpected(existing.error());
    if (has_location && check_new_bucket_name(name)) {
      GODWIT_CO_TRY(request.pointer, co_await prepare_in(group, name, request_id, request));
      request.has_lock = false;
    }
    created = co_await create_at_home(name, request_id, request);
    if (!created && created.error().code != kBucketExists) co_return created;
    if (created && !has_location) co_return created;
    // The pointer of either request may have been written after the deletion of its bucket.
    if (created) GODWIT_CO_CHECK(co_await records_.at(group).reload(name));
    const S3Result<Bucket> found = co_await find(name, request_id);
    if (!found && found.error().code != kNoSuchBucket) GODWIT_CO_CHECK(found);
    if (!found || (created && pointer_of(name) != request.pointer)) co_return lost_race(name);
  } else if (home_ != nullptr && !config_.buckets.contains(name)) {
    GODWIT_CO_CHECK(co_await confirm_exists(*existing));
    if (!pointer_of(name).empty()) GODWIT_CO_CHECK(co_await home_->confirm(name));
  }
  const std::string actual = location_of(name).group;
  if (group.empty() || actual == group) co_return created;
  co_return refuse(kBucketConflict, fmt::format("the bucket already exists in '{}'", actual));
}

S3Task<void> Buckets::remove(const std::string& name, const RequestId& request_id,
                             replica::DeleteBucket request) {
  const S3Result<void> removed = co_await remove_from_group(name, request_id, request);
  if (pointer_of(name).empty() || (!removed && removed.error().code != kNoSuchBucket))
    co_return removed;
  GODWIT_CO_CHECK(co_await drop_dangling_pointer(name, request_id, removed.has_value()));
  // This node may have followed the pointer of an earlier bucket.
  if (!removed && home_->values().contains(name)) co_return lost_race(name);
  co_return S3Result<void>();
}

}  // namespace godwit::objects
