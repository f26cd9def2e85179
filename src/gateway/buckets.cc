#include "gateway/buckets.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "store/objects.h"

namespace godwit::gateway {
namespace {

/// Prefix of the marker objects. No bucket can have this name, because '_' is illegal.
constexpr const char* kMarkers = "_buckets/";
constexpr Duration kBucketCacheTtl = std::chrono::seconds(10);
/// Minimum transfer rate in bytes per second, used to compute deadlines.
constexpr Bytes kMinBytesPerSecond = 16 * kKiB;

std::unexpected<S3Error> no_bucket(const std::string& name) {
  return refuse(kNoSuchBucket, "there is no bucket '" + name + "'");
}

}  // namespace

S3Result<std::string> Bucket::key_of(const std::string& key) const {
  std::string whole = prefix + key;
  if (whole.size() > kLongestKey) {
    return refuse(kKeyTooLong, "keys are limited to " +
                                   std::to_string(kLongestKey - prefix.size()) +
                                   " bytes in this bucket");
  }
  GODWIT_CHECK(check_key(whole));
  GODWIT_CHECK(check_user_key(whole));
  return whole;
}

Context Bucket::patient(Bytes size) const {
  if (timeout == Duration::zero()) return context;
  return context.with_timeout(timeout + std::chrono::seconds(size / kMinBytesPerSecond));
}

Task<Page> Bucket::list(PageQuery query) const {
  query.prefix.insert(0, prefix);
  if (!query.after.empty()) query.after.insert(0, prefix);
  const OpenListing open = [this](const ListOptions& range) { return group->list(range, reads); };
  const Context limited = patient();
  GODWIT_CO_TRY(Page page, co_await list_page(limited, open, query));
  for (ListEntry& entry : page.entries) entry.key.erase(0, prefix.size());
  // Another tool may have created an object whose key equals the bucket's prefix.
  std::erase_if(page.entries, [](const ListEntry& each) { return each.key.empty(); });
  co_return page;
}

Buckets::Buckets(const Config& config, Groups groups, const CancelToken& stop)
    : config_(config), groups_(std::move(groups)) {
  for (Group& group : std::views::values(groups_)) group.context = group.context.with_cancel(stop);
}

S3Result<Bucket> Buckets::at(const BucketPlace& place, const std::string& request_id) const {
  const auto found = groups_.find(place.group);
  if (found == groups_.end()) {
    return refuse(kUnavailable,
                  "the group '" + place.group + "' is unavailable: see the server's log");
  }
  const Group& group = found->second;
  return Bucket{.group = group.replicas,
                .prefix = place.prefix,
                .context = group.context.with_request_id(request_id),
                .timeout = group.timeout,
                .reads = {.region = group.region}};
}

S3Result<Bucket> Buckets::markers(const std::string& request_id) const {
  return at({config_.new_buckets_in, kMarkers}, request_id);
}

S3Task<Bucket> Buckets::find(const std::string& name, const std::string& request_id) {
  const auto configured = config_.buckets.find(name);
  if (configured != config_.buckets.end()) co_return at(configured->second, request_id);
  if (config_.new_buckets_in.empty() || !check_bucket_name(name)) co_return no_bucket(name);
  GODWIT_CO_TRY(Bucket bucket, markers(request_id));
  const MonoTime now = bucket.context.world().mono_now();
  const auto seen = seen_.find(name);
  if (seen == seen_.end() || now - seen->second > kBucketCacheTtl) {
    const Context context = bucket.patient();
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
  for (const auto& [name, place] : config_.buckets) buckets.push_back({.key = name});
  if (config_.new_buckets_in.empty()) co_return buckets;
  GODWIT_CO_TRY(const Bucket made, markers(request_id));
  PageQuery query;
  for (bool has_more = true; has_more;) {
    GODWIT_CO_TRY(const Page page, co_await made.list(query));
    for (const ListEntry& each : page.entries) {
      if (check_bucket_name(each.key) && !config_.buckets.contains(each.key))
        buckets.push_back(each);
      query.after = each.key;
    }
    has_more = page.is_truncated;
  }
  std::ranges::sort(buckets, {}, &ListEntry::key);
  co_return buckets;
}

S3Task<void> Buckets::create(const std::string& name, const std::string& request_id) {
  const auto there = co_await find(name, request_id);
  if (there) co_return S3Result<void>();
  if (there.error().code != kNoSuchBucket) co_return std::unexpected(there.error());
  GODWIT_CO_CHECK(where(check_bucket_name(name), Code::invalid_argument, kInvalidBucketName));
  if (config_.new_buckets_in.empty()) {
    co_return refuse(kAccessDenied,
                     "bucket creation is disabled: add [s3.buckets." + name + "] to the config");
  }
  GODWIT_CO_TRY(const Bucket made, markers(request_id));
  const Context context = made.patient();
  ViewBody nothing({});
  const transfer::Incoming marker{.body = &nothing, .size = 0};
  const WriteOptions options;
  GODWIT_CO_CHECK(co_await made.group->put(context, made.prefix + name, marker, options));
  co_return S3Result<void>();
}

S3Task<void> Buckets::remove(const std::string& name, const std::string& request_id) {
  if (config_.buckets.contains(name)) {
    co_return refuse(kAccessDenied, "the bucket is defined in the config: remove it there");
  }
  GODWIT_CO_TRY(const Bucket bucket, co_await find(name, request_id));
  const PageQuery first{.most = 1};
  GODWIT_CO_TRY(const Page page, co_await bucket.list(first));
  if (!page.entries.empty()) co_return refuse(kBucketNotEmpty, "the bucket is not empty");
  const Context context = bucket.patient();
  const WriteOptions options;
  const auto removed = co_await bucket.group->remove(context, kMarkers + name, options);
  seen_.erase(name);
  GODWIT_CO_CHECK(removed);
  co_return S3Result<void>();
}

}  // namespace godwit::gateway
