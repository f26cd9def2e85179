#include "objects/uploads_table.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "group/interface/local_view.h"
#include "world/for_each.h"
#include "world/secret.h"

namespace godwit::objects {
namespace {

constexpr std::size_t kIdRandomBytes = 16;
constexpr std::size_t kIdPrefixLength = replica::kUploadIdPrefixLength;
constexpr std::size_t kIdLength = kIdPrefixLength + 8 + 2 * kIdRandomBytes;
/// Maximum number of concurrent reads or deletes of one call.
constexpr std::size_t kMaxStateRequests = 16;
/// How long a completed upload is remembered, for repeated completions and for lagging targets.
constexpr Duration kCompletedLifetime = std::chrono::hours(1);
/// In a group without a primary, how long a part may arrive ahead of its upload's record.
constexpr Duration kMaxRecordDelay = std::chrono::days(7);

/// Adds the value of `key` to `values`, unless the key is absent.
Task<void> read_into(const UploadTable& table, const std::string& key,
                     std::map<std::string, std::string>& values) {
  GODWIT_CO_TRY(auto value, co_await table.read(key));
  if (value) values[key] = *std::move(value);
  co_return Result<void>();
}

}  // namespace

UploadTable::UploadTable(Bucket bucket) : bucket_(std::move(bucket)) {
  if (bucket_.has_primary) bucket_.reads.preference = ReadPreference::primary;
}

std::string UploadTable::id_prefix() const {
  return to_hex(md5(as_bytes(bucket_.prefix))).substr(0, kIdPrefixLength);
}

std::string UploadTable::new_id() const {
  const auto now = std::chrono::floor<std::chrono::seconds>(world_.wall_now());
  const auto seconds = static_cast<std::uint32_t>(now.time_since_epoch().count());
  return fmt::format("{}{:08x}{}", id_prefix(), seconds, new_secret(world_, kIdRandomBytes));
}

Task<Bytes> UploadTable::part_bytes(std::string ids) const {
  const Context context = bucket_.operation_context();
  ids.insert(0, kPartKeys);
  GODWIT_CO_TRY(const group::Usage parts, co_await bucket_.group->local_view().usage(context, ids));
  co_return parts.bytes;
}

Task<Bytes> UploadTable::open_part_bytes() const {
  const Context context = bucket_.operation_context();
  const std::string prefix = replica::upload_record_key(id_prefix());
  GODWIT_CO_TRY(const auto records, co_await bucket_.group->local_view().records(context, prefix));
  Bytes total = 0;
  for (const group::SystemRecord& record : records) {
    GODWIT_CO_TRY(const auto upload, replica::decode_upload(record.value));
    // Another bucket's name can be chosen to have the same `id_prefix`.
    if (!upload.is_open() || !upload.key.starts_with(bucket_.prefix)) continue;
    GODWIT_CO_TRY(const Bytes size, co_await part_bytes(replica::upload_id_in(record.key)));
    total += size;
  }
  co_return total;
}

Task<std::optional<replica::UploadRecord>> UploadTable::find(const std::string& id) const {
  if (id.size() != kIdLength || id.find_first_not_of("0123456789abcdef") != std::string::npos) {
    co_return std::nullopt;
  }
  GODWIT_CO_TRY(const auto text, co_await read(replica::upload_record_key(id)));
  if (!text) co_return std::nullopt;
  co_return replica::decode_upload(*text);
}

Task<std::optional<std::string>> UploadTable::read(std::string key) const {
  const Context context = bucket_.operation_context();
  const auto got = co_await bucket_.group->get(context, key, bucket_.reads);
  if (!got && got.error().code() == Code::not_found) co_return std::nullopt;
  if (!got) co_return std::unexpected(got.error());
  co_return co_await read_all(*got->object.body, replica::kMaxUploadStateSize);
}

Task<std::vector<ListEntry>> UploadTable::next_page(Listing& listing) const {
  const Context context = bucket_.operation_context();
  co_return co_await listing.next(context);
}

Task<std::map<std::string, std::string>> UploadTable::read_below(std::string prefix) const {
  const Context context = bucket_.operation_context();
  // The local records only save reads, so the call also works while they are unavailable.
  const auto local = (co_await bucket_.group->local_view().records(context, prefix))
                         .value_or(std::vector<group::SystemRecord>());
  const std::unique_ptr<Listing> listing = bucket_.group->list({.prefix = prefix}, bucket_.reads);
  std::map<std::string, std::string> values;
  while (true) {
    GODWIT_CO_TRY(const std::vector<ListEntry> page, co_await next_page(*listing));
    if (page.empty()) co_return values;
    std::vector<std::string> outdated;
    for (const ListEntry& entry : page) {
      const auto known = std::ranges::lower_bound(local, entry.key, {}, &group::SystemRecord::key);
      if (known != local.end() && to_hex(md5(as_bytes(known->value))) == entry.etag) {
        values[entry.key] = known->value;
      } else {
        outdated.push_back(entry.key);
      }
    }
    const auto fetch = [&](std::size_t i) { return read_into(*this, outdated[i], values); };
    GODWIT_CO_CHECK(co_await for_each_index(world_, outdated.size(), kMaxStateRequests, fetch));
  }
}

Task<std::set<std::string>> UploadTable::keys_below(std::string prefix) const {
  const std::unique_ptr<Listing> listing = bucket_.group->list({.prefix = prefix}, bucket_.reads);
  for (std::set<std::string> keys;;) {
    GODWIT_CO_TRY(const std::vector<ListEntry> page, co_await next_page(*listing));
    if (page.empty()) co_return keys;
    for (const ListEntry& entry : page) keys.insert(entry.key);
  }
}

Task<void> UploadTable::create(const std::string& id, const replica::UploadRecord& record) const {
  const std::string key = replica::upload_record_key(id);
  const std::string value = replica::encode_upload(record);
  const Context context = bucket_.operation_context(value.size());
  ViewBody bytes(as_bytes(value));
  const transfer::Incoming body{.body = &bytes, .size = value.size(), .s3_etag = true};
  GODWIT_CO_CHECK(co_await bucket_.put(context, key, body, {}));
  co_return Result<void>();
}

Task<void> UploadTable::write(std::string key, std::string value, WriteParams options) const {
  const Context context = bucket_.operation_context(value.size());
  ViewBody bytes(as_bytes(value));
  const transfer::Incoming body{.body = &bytes, .size = value.size(), .s3_etag = true};
  GODWIT_CO_CHECK(co_await bucket_.group->put(context, key, body, options));
  co_return Result<void>();
}

Task<void> UploadTable::remove(std::string key, WriteParams options) const {
  const Context context = bucket_.operation_context();
  GODWIT_CO_CHECK(co_await bucket_.group->remove(context, key, options));
  co_return Result<void>();
}

bool UploadTable::are_parts_spent(WallTime time) const {
  const Duration age = world_.wall_now() - time;
  const auto may_assemble = [age](const TargetStatus& target) {
    // Lag and age come from different clocks and reports, so leave a wide margin.
    return target.state == State::active && target.health != Health::unhealthy &&
           !target.caught_up && 2 * target.lag >= age;
  };
  return age > kCompletedLifetime ||
         std::ranges::none_of(bucket_.group->status().targets, may_assemble);
}

Task<void> UploadTable::remove_parts(const std::string& id) const {
  for (const std::string_view folder : {replica::kPartRecords, kPartKeys}) {
    const ListOptions range{.prefix = fmt::format("{}{}.", folder, id)};
    const std::unique_ptr<Listing> listing = bucket_.group->list(range, bucket_.reads);
    while (true) {
      GODWIT_CO_TRY(const std::vector<ListEntry> page, co_await next_page(*listing));
      if (page.empty()) break;
      const auto drop = [&](std::size_t i) { return remove(page[i].key, {.mode = Mode::async}); };
      GODWIT_CO_CHECK(co_await for_each_index(world_, page.size(), kMaxStateRequests, drop));
    }
  }
  co_return Result<void>();
}

Task<std::uint64_t> UploadTable::sweep(Duration expiry) const {
  GODWIT_CO_TRY(const auto records, co_await read_below(std::string(replica::kUploadRecords)));
  std::uint64_t expired = 0;
  for (const auto& [key, text] : records) {
    // A damaged record counts as an open upload from 1970.
    const auto record = replica::decode_upload(text).value_or(replica::UploadRecord());
    const Duration lifetime = record.is_open() ? expiry : kCompletedLifetime;
    if (lifetime == Duration::zero() || world_.wall_now() - record.changed < lifetime) continue;
    const std::string id = replica::upload_id_in(key);
    GODWIT_CO_CHECK(co_await remove(key));
    GODWIT_CO_CHECK(co_await remove_parts(id));
    if (record.is_open()) ++expired;
  }
  GODWIT_CO_CHECK(co_await sweep_parts(replica::kPartRecords));
  GODWIT_CO_CHECK(co_await sweep_parts(kPartKeys));
  co_return expired;
}

/// Deletes the parts in `folder` that belong to no open upload. A crash or a failover leaves those.
Task<void> UploadTable::sweep_parts(std::string_view folder) const {
  for (ListOptions range{.prefix = std::string(folder), .page_size = 1};;) {
    const std::unique_ptr<Listing> listing = bucket_.group->list(range, bucket_.reads);
    GODWIT_CO_TRY(const std::vector<ListEntry> page, co_await next_page(*listing));
    if (page.empty()) co_return Result<void>();
    const ListEntry& first = page.front();
    const std::string id = replica::upload_id_in(first.key);
    GODWIT_CO_TRY(const auto record, co_await find(id));
    const bool is_unused =
        record ? !record->is_open() && are_parts_spent(record->changed)
               : bucket_.has_primary || world_.wall_now() - first.modified > kMaxRecordDelay;
    if (is_unused) GODWIT_CO_CHECK(co_await remove_parts(id));
    range.start_after = std::max(first.key, fmt::format("{}{}.~", folder, id));  // the next upload
  }
}

}  // namespace godwit::objects
