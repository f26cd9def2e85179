#include "objects/bucket.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/checksum.h"
#include "base/integer.h"
#include "objects/acl.h"
#include "objects/cors.h"
#include "objects/encryption.h"
#include "objects/lifecycle.h"
#include "objects/notifications.h"
#include "objects/policy.h"
#include "objects/public_access.h"
#include "objects/records/cluster_secret.h"
#include "objects/uploads_table.h"
#include "replica/format/bucket_record.h"
#include "store/objects.h"

namespace godwit::objects {
namespace {

/// Slowest transfer rate allowed: an operation's timeout grows by its size divided by this rate.
constexpr Bytes kMinBytesPerSecond = 16 * kKiB;

S3Result<void> check_quota(const Quota& quota, group::Usage used, group::Usage growth) {
  const auto exceeds = [](std::uint64_t limit, std::uint64_t before, std::uint64_t more) {
    return limit > 0 && more > limit - std::min(limit, before);
  };
  if (exceeds(quota.max_objects, used.objects, growth.objects)) {
    return refuse(kQuotaExceeded,
                  fmt::format("the bucket's quota of {} objects is reached", quota.max_objects));
  }
  if (exceeds(quota.max_bytes, used.bytes, growth.bytes)) {
    return refuse(kQuotaExceeded, "the write would exceed the bucket's quota of " +
                                      format_bytes(quota.max_bytes) +
                                      ", which includes older versions and open uploads");
  }
  return {};
}

/// Returns the usage of a bucket's objects and older versions.
Task<group::Usage> usage_with_kept_versions(const Bucket& bucket) {
  const Context context = bucket.operation_context();
  const std::string versions = std::string(replica::kVersionKeys) + bucket.prefix;
  GODWIT_CO_TRY(group::Usage used, co_await bucket.usage());
  GODWIT_CO_TRY(const group::Usage kept,
                co_await bucket.group->local_view().usage(context, versions));
  used.add(kept);
  co_return used;
}

/// A write's share of a quota, and the usage without that share.
struct QuotaClaim {
  Reservation reservation;
  group::Usage used;
};

/// Reserves `growth`, whether or not it fits. Bytes move from reservations to parts, objects and
/// older versions, and are read in that order. Bytes that move meanwhile count twice, and are never
/// missed.
Task<QuotaClaim> claim_quota(const Bucket& bucket, Quota quota, group::Usage growth) {
  const group::Usage earlier = bucket.state->reserved;
  const group::Usage held{growth.objects, std::min(growth.bytes, quota.max_bytes)};
  bucket.state->reserved.add(held);
  QuotaClaim claim;
  claim.reservation =
      Reservation(nullptr, [state = bucket.state, held](void*) { state->reserved.subtract(held); });
  const UploadTable uploads(bucket);
  GODWIT_CO_TRY(Bytes parts, co_await uploads.part_bytes(uploads.id_prefix()));
  GODWIT_CO_TRY(claim.used, co_await usage_with_kept_versions(bucket));
  // Only a write that may not fit pays for leaving out the parts of finished uploads.
  const group::Usage at_most{0, earlier.bytes + parts + claim.used.bytes};
  if (parts > 0 && !check_quota(quota, at_most, growth)) {
    GODWIT_CO_TRY(parts, co_await uploads.open_part_bytes());
    GODWIT_CO_TRY(claim.used, co_await usage_with_kept_versions(bucket));
  }
  claim.used.add({earlier.objects, earlier.bytes + parts});
  co_return claim;
}

}  // namespace

Result<BucketSettings> BucketSettings::parse(std::string_view record) {
  GODWIT_TRY(Fields fields, decode_fields(record));
  const auto number = [&](const char* name) {
    return parse_integer<std::uint64_t>(fields[name]).value_or(0);
  };
  BucketSettings settings{
      .created = WallTime(std::chrono::seconds(static_cast<std::uint32_t>(number("created")))),
      .quota = {.max_objects = number("max_objects"), .max_bytes = number("max_bytes")}};
  if (const auto text = fields.find(kLifecycle.field); text != fields.end()) {
    S3Result<Lifecycle> rules = Lifecycle::parse(text->second);  // Expiry reports an error
    if (rules) settings.lifecycle = std::make_shared<const Lifecycle>(*std::move(rules));
  }
  settings.encrypts = fields.contains(kEncryptionSetting.field);
  settings.fields = std::move(fields);
  return settings;
}

S3Result<void> check_can_grant(const std::string& cluster_secret) {
  if (!cluster_secret.empty()) return {};
  return refuse(kNotImplemented,
                "policies and public ACLs need cluster_secret in [node] of the server's config");
}

bool BucketSettings::is_public() const {
  return acl != Acl::owner_only || (policy && policy->is_public());
}

bool BucketSettings::admits_anonymous() const {
  return has_public_objects || acl != Acl::owner_only || (policy && policy->admits_anonymous());
}

void BucketSettings::load_access(const std::string& bucket, const std::string& cluster_secret) {
  const auto value = [&](const std::string& field) {
    return fields.contains(field) ? fields.at(field) : "";
  };
  const auto verified = [&](const std::string& field) {
    const ProtectedBy secret =
        verify_grant(cluster_secret, bucket, field, value(field), value(field + "_mac"));
    return secret == ProtectedBy::none ? "" : value(field);
  };
  if (auto parsed = CorsRules::parse(value(kCorsSetting.field))) {
    cors = std::make_shared<CorsRules>(*std::move(parsed));
  }
  if (auto parsed = Notifications::parse(value(kNotificationSetting.field), bucket)) {
    notifications = std::make_shared<Notifications>(*std::move(parsed));
  }
  limits = access_limits_in(fields);
  if (auto parsed = BucketPolicy::parse(verified(kPolicySetting.field), bucket)) {
    if (limits.ignores_public_policy && parsed->is_public()) parsed->revoke_from_everyone();
    policy = std::make_shared<BucketPolicy>(*std::move(parsed));
  }
  is_policy_unreadable = !policy && fields.contains(kPolicySetting.field);
  if (ignores_acls()) return;
  acl = parse_canned_acl(verified(kAclSetting.field)).value_or(Acl::owner_only);
  has_public_objects = value("has_public_objects") == "1";
}

S3Result<std::string> Bucket::key_of(const std::string& key) const {
  std::string full_key = prefix + key;
  if (full_key.size() > kLongestKey) {
    return refuse(kKeyTooLong, fmt::format("keys are limited to {} bytes in this bucket",
                                           kLongestKey - prefix.size()));
  }
  GODWIT_CHECK(check_key(key));
  GODWIT_CHECK(check_user_key(full_key));
  return full_key;
}

Context Bucket::operation_context(Bytes size) const {
  if (timeout == Duration::zero()) return context;
  return context.with_timeout(timeout + std::chrono::seconds(size / kMinBytesPerSecond));
}

Task<Receipt> Bucket::apply(const Context& call, const std::string& key,
                            replica::Operation operation, WriteParams options) const {
  options.bucket = name;
  options.incarnation = incarnation;
  const bool is_watched = state && state->settings && state->settings->notifications;
  if (is_watched && replica::kind_of(key).is_user_data && key != prefix && !options.imported &&
      replica::is_any<replica::Put, replica::Delete, replica::DeleteVersion>(operation)) {
    options.subscriptions = state->settings->notifications->subscriptions(
        key.substr(prefix.size()), origin ? *origin : EventOrigin());
  }
  Result<Receipt> written = co_await group->apply(call, key, std::move(operation), options);
  if (!written && state && written.error().reason() == Reason::bucket_deleted)
    state->is_outdated = true;
  co_return written;
}

Task<Receipt> Bucket::put(const Context& call, const std::string& key,
                          const transfer::Incoming& body, const WriteParams& options) const {
  GODWIT_CO_TRY(transfer::PrefetchedBody begun, co_await transfer::prefetch_body(body));
  co_return co_await apply(call, key, replica::Put{&begun}, options);
}

Task<ListPage> Bucket::list(PageQuery query) const {
  query.prefix.insert(0, prefix);
  // Starting after the prefix also skips the bucket's marker, whose S3 key would be empty.
  query.after.insert(0, prefix);
  const OpenListing open = [this](const ListOptions& range) { return group->list(range, reads); };
  const Context list_context = operation_context();
  GODWIT_CO_TRY(ListPage page, co_await list_page(list_context, open, query));
  for (ListEntry& entry : page.entries) {
    entry.key.erase(0, prefix.size());
    if (is_encrypted(entry)) GODWIT_CO_CHECK(co_await reveal(*this, entry));
  }
  co_return page;
}

Task<group::Usage> Bucket::usage() const {
  const Context usage_context = operation_context();
  co_return co_await group->local_view().usage(usage_context, prefix);
}

S3Task<Reservation> Bucket::reserve(const std::string& key, std::optional<Bytes> size) const {
  const Quota quota = state ? state->settings->quota : Quota();
  if (quota == Quota()) co_return Reservation();
  if (!size) co_return refuse(kMissingLength, "a bucket with a quota needs the object's size");
  const group::Usage growth{1, *size};
  GODWIT_CO_TRY(const QuotaClaim claim, co_await claim_quota(*this, quota, growth));
  const S3Result<void> fits_as_new = check_quota(quota, claim.used, growth);
  if (fits_as_new) co_return claim.reservation;
  const Context head_context = operation_context();
  const Result<Head> replaced = co_await group->head(head_context, key, reads);
  if (!replaced && replaced.error().code() == Code::not_found) GODWIT_CO_CHECK(fits_as_new);
  GODWIT_CO_CHECK(replaced);
  GODWIT_CO_TRY(const auto policy, co_await group->local_view().versioning(head_context, key));
  const bool is_kept =
      policy.state != replica::Versioning::off || group->local_view().keeps_versions();
  const Bytes freed = is_kept ? 0 : replaced->info.size;
  GODWIT_CO_CHECK(check_quota(quota, claim.used, {0, *size - std::min(*size, freed)}));
  co_return claim.reservation;
}

S3Task<Reservation> Bucket::reserve_part(Bytes size) const {
  const Quota quota = state ? state->settings->quota : Quota();
  if (quota.max_bytes == 0) co_return Reservation();
  const group::Usage growth{0, size};
  GODWIT_CO_TRY(const QuotaClaim claim, co_await claim_quota(*this, quota, growth));
  GODWIT_CO_CHECK(check_quota(quota, claim.used, growth));
  co_return claim.reservation;
}

Task<std::optional<std::string>> Bucket::read_record(std::string key) const {
  const Context read_context = operation_context();
  ReadOptions latest{.region = reads.region};
  if (has_primary) latest.preference = ReadPreference::primary;
  const auto read = co_await group->get(read_context, key, latest);
  if (!read && read.error().code() == Code::not_found) co_return std::nullopt;
  if (!read) co_return std::unexpected(read.error());
  co_return co_await read_all(*read->object.body, replica::kMaxSystemRecordSize);
}

Task<void> Bucket::check_incarnation() const {
  if (incarnation.empty()) co_return Result<void>();
  GODWIT_CO_TRY(const auto record, co_await read_record(replica::bucket_key(name)));
  if (record && replica::incarnation_in(*record) == incarnation) co_return Result<void>();
  state->is_outdated = true;
  co_return replica::bucket_is_gone(record ? Code::unavailable : Code::not_found);
}

Task<void> Bucket::confirm_empty(const PageQuery& query) const {
  if (incarnation.empty() || !query.prefix.empty() || !query.after.empty())
    co_return Result<void>();
  const Context head_context = operation_context();
  const std::string key = replica::bucket_key(name);
  const Result<Head> record = co_await group->head(head_context, key, reads);
  // A target may not have the record of a new bucket yet.
  if (!record && record.error().code() == Code::not_found) co_return co_await check_incarnation();
  GODWIT_CO_CHECK(record);
  co_return Result<void>();
}

Task<void> Bucket::put_marker() const {
  const Context put_context = operation_context();
  ViewBody empty({});
  const transfer::Incoming marker{.body = &empty, .size = 0, .s3_etag = true};
  GODWIT_CO_CHECK(co_await put(put_context, prefix, marker, {}));
  if (state) state->is_implicit = false;
  co_return Result<void>();
}

}  // namespace godwit::objects
