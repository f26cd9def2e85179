#include "objects/versions.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "objects/encryption.h"
#include "replica/format/bucket_record.h"
#include "replica/format/version_key.h"
#include "store/errors.h"

namespace godwit::objects {
namespace {

using replica::is_not_found;
using replica::kHistoryKeys;
using replica::Label;

/// Maximum number of attempts to change a versioning policy that others change too.
constexpr int kMaxPolicyAttempts = 8;

VersionId version_with(const Label& label, HybridTime time) {
  if (label.id.empty()) return {std::string(kNullVersion), time};
  return {label.public_id(), label.written(), label.is_marker};
}

/// Maps an unmet condition or a lock to `code`. A store's refusal with HTTP 409 is neither.
S3Result<Receipt> map_unmet_condition(Result<Receipt> written, S3Code code) {
  const bool is_refused = !written && !is_unmet_condition(written.error());
  return map_error(std::move(written), Code::precondition_failed, is_refused ? kUnavailable : code);
}

/// Converts an entry of kHistoryKeys.
VersionEntry version_entry(const Bucket& bucket, ListEntry listed) {
  const Label label = Label::parse(listed.label);
  listed.key.resize(std::min(listed.key.find('\0'), listed.key.size()));
  listed.key.erase(0, kHistoryKeys.size() + bucket.prefix.size());
  return {std::move(listed), version_with(label, {}), label.is_latest, label.id};
}

std::string listed_name(const std::string& key, std::string_view id) {
  return std::string(kHistoryKeys) + replica::history_name(key, id);
}

/// Lists the objects of a group without a primary as null versions.
Task<VersionPage> list_null_versions(const Bucket& bucket, PageQuery query) {
  GODWIT_CO_TRY(ListPage listed, co_await bucket.list(std::move(query)));
  VersionPage page{.is_truncated = listed.is_truncated};
  for (ListEntry& entry : listed.entries) {
    const VersionId version = version_with({}, HybridTime::at(entry.modified));
    page.entries.push_back({std::move(entry), version, true, version.id});
  }
  co_return page;
}

/// Returns the name in kHistoryKeys after which a page starts.
Task<std::string> page_start(const Bucket& bucket, const PageQuery& query, std::string after_id) {
  if (const std::string_view folder = query.common_prefix(query.after); !folder.empty()) {
    co_return std::string(kHistoryKeys).append(bucket.prefix).append(folder) + '\xff';
  }
  const Object last{bucket, bucket.prefix + query.after, after_id};
  if (after_id.empty() || query.after.empty()) co_return listed_name(last.key, "\xff");
  if (replica::is_service_id(after_id)) {
    // If the version is gone, its position is unknown. Repeat the key rather than skip it.
    GODWIT_CO_TRY(const auto found, co_await find_version(last));
    after_id = found ? found->exact_id : "";
  }
  co_return listed_name(last.key, after_id);
}

struct StoredValue {
  std::string value = {};
  Expected version = {};
};

Task<StoredValue> read_at_primary(const Bucket& bucket, std::string key) {
  if (!bucket.has_primary) co_return StoredValue();
  const Context context = bucket.operation_context();
  const ReadOptions latest{.preference = ReadPreference::primary};
  const auto read = co_await bucket.group->get(context, key, latest);
  if (is_not_found(read)) co_return StoredValue();
  if (!read) co_return std::unexpected(read.error());
  GODWIT_CO_TRY(std::string value,
                co_await read_all(*read->object.body, replica::kMaxSystemRecordSize));
  co_return StoredValue{std::move(value), {read->version}};
}

VersioningPolicy policy_in(const StoredValue& stored) {
  return stored.version.version ? VersioningPolicy::parse(stored.value) : VersioningPolicy();
}

/// Changes the bucket's policy by compare-and-swap.
S3Task<void> edit_versioning(const Bucket& bucket,
                             std::function<S3Result<void>(VersioningPolicy&)> edit) {
  GODWIT_CO_CHECK(check_versioning_support(bucket));
  const std::string key = replica::policy_key(bucket.prefix);
  const Context context = bucket.operation_context();
  for (int attempt = 1;; ++attempt) {
    GODWIT_CO_TRY(const StoredValue stored, co_await read_at_primary(bucket, key));
    VersioningPolicy policy = policy_in(stored);
    GODWIT_CO_CHECK(edit(policy));
    const std::string value = policy.to_text();
    // Write an unchanged value too, to replace any failed change that a former primary holds.
    ViewBody body(as_bytes(value));
    const transfer::Incoming record{.body = &body, .size = value.size()};
    const WriteParams options{.expected = stored.version};
    const auto written = co_await bucket.put(context, key, record, options);
    if (written) co_return S3Result<void>();
    const bool has_raced = written.error().code() == Code::precondition_failed;
    if (!has_raced || attempt == kMaxPolicyAttempts) GODWIT_CO_CHECK(written);
  }
}

}  // namespace

VersionId version_of(const group::ReadResult& read) {
  return version_with(Label::parse(read.object.info.label), read.version.time);
}

VersionId version_of(const Receipt& receipt) {
  return version_with(Label::parse(receipt.label), receipt.version.time);
}

S3Result<void> check_version_id(std::string_view id) {
  if (replica::is_version_id(id) || replica::is_service_id(id)) return {};
  return refuse(kInvalidArgument, "the version ID is invalid");
}

Task<VersionPage> list_versions(const Bucket& bucket, PageQuery query, std::string after_id) {
  if (!bucket.has_primary) co_return co_await list_null_versions(bucket, std::move(query));
  VersionPage page;
  if (query.max_entries == 0 || query.prefix.contains('\0')) co_return page;
  const Context context = bucket.operation_context();
  ListOptions range{.prefix = std::string(kHistoryKeys) + bucket.prefix + query.prefix,
                    .depth = query.delimiter == "/" ? Depth::level : Depth::all,
                    .page_size = std::min(query.max_entries + 1, kMaxPageSize)};
  while (true) {
    GODWIT_CO_TRY(range.start_after, co_await page_start(bucket, query, after_id));
    const std::unique_ptr<Listing> listing = bucket.group->list(range, bucket.reads);
    GODWIT_CO_TRY(std::vector<ListEntry> listed, co_await listing->next(context));
    for (ListEntry& name : listed) {
      if (is_encrypted(name)) GODWIT_CO_CHECK(co_await reveal(bucket, name));
      VersionEntry entry = version_entry(bucket, std::move(name));
      const std::string folder(query.common_prefix(entry.object.key));
      if (!folder.empty() && folder == query.after) continue;
      if (!folder.empty()) entry = {.object = {.key = folder, .is_prefix = true}};
      page.is_truncated = page.entries.size() == query.max_entries;
      if (page.is_truncated) co_return page;
      query.after = entry.object.key;
      after_id = entry.exact_id;
      page.entries.push_back(std::move(entry));
    }
    if (listed.size() < range.page_size) co_return page;
    range.page_size = std::min(query.max_entries - page.entries.size() + 1, kMaxPageSize);
  }
}

Task<std::optional<VersionEntry>> find_version(const Object& object) {
  const Bucket& bucket = object.bucket;
  const std::string& id = object.version_id;
  const Context context = bucket.operation_context();
  if (!bucket.has_primary) {
    const auto read = co_await object.head(context);
    if (is_not_found(read)) co_return std::nullopt;
    if (!read) co_return std::unexpected(read.error());
    ListEntry row = row_of(read->object.info);
    row.key = object.key.substr(bucket.prefix.size());
    co_return VersionEntry{std::move(row), version_of(*read), true, std::string(kNullVersion)};
  }
  const ListOptions range{.prefix = replica::history_search(object.key, id)};
  const std::unique_ptr<Listing> listing = bucket.group->list(range, bucket.reads);
  GODWIT_CO_TRY(std::vector<ListEntry> listed, co_await listing->next(context));
  for (ListEntry& name : listed) {
    const Label label = Label::parse(name.label);
    const bool is_wanted = id.empty() ? label.is_latest : label.is_named(id);
    if (!is_wanted) continue;
    if (is_encrypted(name)) GODWIT_CO_CHECK(co_await reveal(bucket, name));
    co_return version_entry(bucket, std::move(name));
  }
  co_return std::nullopt;
}

Task<group::ReadResult> read_version(const Context& context, const Object& object, ReadBody open) {
  std::string id = object.version_id;
  if (!check_version_id(id)) co_return no_such_object();
  const auto is_wanted = [&id](const Result<group::ReadResult>& read) {
    if (!read) return false;
    const Label label = Label::parse(read->object.info.label);
    if (!label.id.empty()) return label.is_named(id) && !label.is_marker;
    return id == kNullVersion || replica::written_of(id) == read->version.time;
  };
  // Try the key first: a version is copied to the history before it is replaced there.
  const Object current{object.bucket, object.key};
  Result<group::ReadResult> read = co_await current.head(context);
  if (is_wanted(read) && open) read = co_await open(current);
  // The history may have the wanted version although the current version is a hole.
  if (!read && read.error().reason() == Reason::hole) read = no_such_object();
  // A version with another customer key may have replaced the wanted version since the `head`.
  if (!read && read.error().code() == Code::invalid_argument && object.bucket.has_primary)
    read = no_such_object();
  if (is_wanted(read) || (!read && !is_not_found(read))) co_return read;
  if (!object.bucket.has_primary) co_return no_such_object();

  if (replica::is_service_id(id)) {
    GODWIT_CO_TRY(const auto found, co_await find_version(object));
    if (!found) co_return no_such_object();
    id = found->exact_id;
  }
  const Object older{object.bucket, replica::version_key(object.key, id)};
  auto reading = open ? open(older) : older.head(context);
  read = co_await std::move(reading);
  if (is_not_found(read)) {
    // The version may have become current meanwhile.
    read = co_await current.head(context);
    if (is_wanted(read) && open) read = co_await open(current);
    if (!read && read.error().reason() == Reason::hole) {
      // The error does not name the hole's version, but the catalog knows which versions exist.
      const auto listed = co_await find_version(object);
      if (listed && !listed->has_value()) co_return no_such_object();
    }
    if (is_wanted(read) || (!read && !is_not_found(read))) co_return read;
    co_return no_such_object();
  }
  if (!read) co_return read;
  // A copy without a label belongs to `keep_versions`, and may predate the bucket's owner.
  if (!is_wanted(read) || read->object.info.label.empty()) co_return no_such_object();
  read->object.info.key = object.key;
  co_return read;
}

S3Task<Receipt> remove_version(const Context& context, const Object& object,
                               const WriteParams& options) {
  GODWIT_CO_CHECK(check_version_id(object.version_id));
  replica::Operation operation =
      replica::DeleteVersion{object.version_id, object.bypasses_governance};
  if (!object.bucket.has_primary) {
    if (object.version_id != kNullVersion) co_return Receipt();
    operation = replica::Delete();
  }
  auto removed = co_await object.bucket.apply(context, object.key, operation, options);
  co_return map_unmet_condition(std::move(removed),
                                options.expected ? kPreconditionFailed : kAccessDenied);
}

Task<VersioningPolicy> versioning_of(const Bucket& bucket) {
  if (!check_versioning_support(bucket)) co_return VersioningPolicy();
  GODWIT_CO_TRY(const auto stored,
                co_await read_at_primary(bucket, replica::policy_key(bucket.prefix)));
  co_return policy_in(stored);
}

S3Result<void> check_versioning_support(const Bucket& bucket) {
  if (!bucket.has_primary) {
    return refuse(kNotImplemented, "versioning and object lock need a group with a primary");
  }
  const std::string& prefix = bucket.prefix;
  if (prefix != replica::first_segment(prefix) || prefix.size() > replica::kMaxPolicyPrefix) {
    return refuse(kNotImplemented, "versioning needs a bucket whose prefix is one folder or empty");
  }
  return {};
}

S3Task<void> set_versioning(const Bucket& bucket, Versioning state) {
  // Delete markers and older versions would not keep a mere folder in existence.
  if (bucket.state && bucket.state->is_implicit) GODWIT_CO_CHECK(co_await bucket.put_marker());
  const auto edit = [state](VersioningPolicy& policy) -> S3Result<void> {
    if (policy.has_lock && state != Versioning::enabled) {
      return refuse(kInvalidBucketState, "a bucket with object lock cannot suspend versioning");
    }
    policy.state = state;
    return {};
  };
  co_return co_await edit_versioning(bucket, edit);
}

S3Task<void> enable_object_lock(const Bucket& bucket, replica::DefaultRetention retention) {
  return edit_versioning(bucket, [retention](VersioningPolicy& policy) -> S3Result<void> {
    if (policy.state != Versioning::enabled) {
      return refuse(kInvalidBucketState, "object lock needs versioning: enable versioning first");
    }
    policy.has_lock = true;
    policy.retention = retention;
    return {};
  });
}

replica::VersionAttributes attributes_of(const Object& object, HybridTime written) {
  return {std::bind_front(&Bucket::read_record, &object.bucket), object.key, written};
}

S3Task<void> set_lock(const Object& object, replica::SetLock change) {
  GODWIT_CO_CHECK(check_versioning_support(object.bucket));
  if (!object.version_id.empty()) GODWIT_CO_CHECK(check_version_id(object.version_id));

  change.version = object.version_id;
  const WriteParams options;
  const Context context = object.bucket.operation_context();
  auto changed = co_await object.bucket.apply(context, object.key, change, options);
  if (is_not_found(changed) && changed.error().reason() != Reason::bucket_deleted) {
    co_return refuse(change.version.empty() ? kNoSuchKey : kNoSuchVersion,
                     "there is no such version");
  }
  GODWIT_CO_CHECK(map_unmet_condition(std::move(changed), kAccessDenied));
  co_return S3Result<void>();
}

Result<std::string> older_version_key(const std::string& key, const std::string& id) {
  GODWIT_CHECK(check_user_key(key));
  if (!replica::is_version_id(id)) return fail(Code::invalid_argument, "'version' is invalid");
  return replica::version_key(key, id);
}

}  // namespace godwit::objects
