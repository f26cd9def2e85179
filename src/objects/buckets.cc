#include "objects/buckets.h"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>
#include <utility>

#include "store/objects.h"

namespace godwit::objects {
namespace {

/// Prefix of the empty objects that record which buckets exist. '_' is illegal in bucket names.
constexpr const char* kMarkerPrefix = "_buckets/";
constexpr Duration kBucketCacheTtl = std::chrono::seconds(10);
/// Slowest transfer rate allowed: an operation's timeout grows by its size divided by this rate.
constexpr Bytes kMinBytesPerSecond = 16 * kKiB;

std::unexpected<S3Error> no_bucket(const std::string& name) {
  return refuse(kNoSuchBucket, fmt::format("there is no bucket '{}'", name));
}

}  // namespace

S3Result<std::string> Bucket::key_of(const std::string& key) const {
  std::string full_key = prefix + key;
  if (full_key.size() > kLongestKey) {
    return refuse(kKeyTooLong, fmt::format("keys are limited to {} bytes in this bucket",
                                           kLongestKey - prefix.size()));
  }
  GODWIT_CHECK(check_user_key(full_key));
  return full_key;
}

Context Bucket::operation_context(Bytes size) const {
  if (timeout == Duration::zero()) return context;
  return context.with_timeout(timeout + std::chrono::seconds(size / kMinBytesPerSecond));
}

Task<ListPage> Bucket::list(PageQuery query) const {
  query.prefix.insert(0, prefix);
  if (!query.after.empty()) query.after.insert(0, prefix);
  const OpenListing open = [this](const ListOptions& range) { return group->list(range, reads); };
  const Context list_context = operation_context();
  GODWIT_CO_TRY(ListPage page, co_await list_page(list_context, open, query));
  for (ListEntry& entry : page.entries) entry.key.erase(0, prefix.size());
  // Hide an object named exactly like the bucket's prefix: its S3 key would be empty.
  std::erase_if(page.entries, [](const ListEntry& entry) { return entry.key.empty(); });
  co_return page;
}

Buckets::Buckets(const Config& config, Groups groups, const CancelToken& stop)
    : config_(config), groups_(std::move(groups)) {
  for (Group& group : std::views::values(groups_)) group.context = group.context.with_cancel(stop);
}

S3Result<Bucket> Buckets::resolve(const BucketLocation& location,
                                  const std::string& request_id) const {
  const auto found = groups_.find(location.group);
  if (found == groups_.end()) {
    return refuse(kUnavailable, fmt::format("the group '{}' is unavailable: see the server's log",
                                            location.group));
  }
  const Group& group = found->second;
  return Bucket{.group = group.replicas,
                .prefix = location.prefix,
                .context = group.context.with_request_id(request_id),
                .timeout = group.timeout,
                .reads = {.region = group.region},
                .reads_only_committed = group.has_primary};
}

S3Result<Bucket> Buckets::markers(const std::string& request_id) const {
  return resolve({config_.new_buckets_in, kMarkerPrefix}, request_id);
}

bool Buckets::is_known(const std::string& name) const {
  return config_.buckets.contains(name) || seen_.contains(name);
}

S3Task<Bucket> Buckets::find(const std::string& name, const std::string& request_id) {
  const auto configured = config_.buckets.find(name);
  if (configured != config_.buckets.end()) co_return resolve(configured->second, request_id);
  if (config_.new_buckets_in.empty() || !check_bucket_name(name)) co_return no_bucket(name);
  GODWIT_CO_TRY(Bucket bucket, markers(request_id));
  const MonoTime now = bucket.context.world().mono_now();
  const auto seen = seen_.find(name);
  if (seen == seen_.end() || now - seen->second > kBucketCacheTtl) {
    const Context context = bucket.operation_context();
    const auto marker = co_await bucket.group->head(context, bucket.prefix + name, bucket.reads);
    if (!marker && marker.error().code() == Code::not_found) {
      seen_.erase(name);
      co_return no_bucket(name);
    }
    GODWIT_CO_CHECK(marker);
    seen_[name] = now;
  }
  bucket.prefix = name + "/";
  co_return bucket;
}

S3Task<std::vector<ListEntry>> Buckets::all(const std::string& request_id) const {
  std::vector<ListEntry> buckets;
  for (const auto& [name, location] : config_.buckets) buckets.push_back({.key = name});
  if (config_.new_buckets_in.empty()) co_return buckets;
  GODWIT_CO_TRY(const Bucket marker_bucket, markers(request_id));
  PageQuery query;
  for (bool has_more = true; has_more;) {
    GODWIT_CO_TRY(const ListPage page, co_await marker_bucket.list(query));
    for (const ListEntry& entry : page.entries) {
      if (check_bucket_name(entry.key) && !config_.buckets.contains(entry.key))
        buckets.push_back(entry);
      query.after = entry.key;
    }
    has_more = page.is_truncated;
  }
  std::ranges::sort(buckets, {}, &ListEntry::key);
  co_return buckets;
}

S3Task<void> Buckets::create(const std::string& name, const std::string& request_id) {
  const auto existing = co_await find(name, request_id);
  if (existing) co_return S3Result<void>();
  if (existing.error().code != kNoSuchBucket) co_return std::unexpected(existing.error());
  GODWIT_CO_CHECK(map_error(check_bucket_name(name), Code::invalid_argument, kInvalidBucketName));
  if (config_.new_buckets_in.empty()) {
    co_return refuse(
        kAccessDenied,
        fmt::format("bucket creation is disabled: add [s3.buckets.{}] to the config", name));
  }
  GODWIT_CO_TRY(const Bucket marker_bucket, markers(request_id));
  const Context context = marker_bucket.operation_context();
  ViewBody empty_body({});
  const transfer::Incoming marker{.body = &empty_body, .size = 0};
  const WriteOptions options;
  GODWIT_CO_CHECK(
      co_await marker_bucket.group->put(context, marker_bucket.prefix + name, marker, options));
  co_return S3Result<void>();
}

S3Task<void> Buckets::remove(const std::string& name, const std::string& request_id) {
  if (config_.buckets.contains(name)) {
    co_return refuse(kAccessDenied, "the bucket is defined in the config: remove it there");
  }
  GODWIT_CO_TRY(const Bucket bucket, co_await find(name, request_id));
  const PageQuery first{.max_entries = 1};
  GODWIT_CO_TRY(const ListPage page, co_await bucket.list(first));
  if (!page.entries.empty()) co_return refuse(kBucketNotEmpty, "the bucket is not empty");
  const Context context = bucket.operation_context();
  const WriteOptions options;
  const auto removed = co_await bucket.group->remove(context, kMarkerPrefix + name, options);
  seen_.erase(name);
  GODWIT_CO_CHECK(removed);
  co_return S3Result<void>();
}

}  // namespace godwit::objects
