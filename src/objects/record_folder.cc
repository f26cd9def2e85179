#include "objects/record_folder.h"

#include <fmt/format.h>

#include <utility>

#include "base/checksum.h"
#include "base/packing.h"
#include "group/local_view.h"
#include "replica/system_record.h"

namespace godwit::objects {
namespace {

/// Maximum number of attempts when a record keeps changing.
constexpr int kMaxEditAttempts = 16;
constexpr Duration kListTimeout = std::chrono::seconds(5);
constexpr Duration kFirstLoadRetry = std::chrono::milliseconds(200);

}  // namespace

std::string encode_fields(const Fields& fields) {
  Packer packer;
  packer.add(fields);
  return packer.take();
}

Result<Fields> decode_fields(std::string_view text) {
  Unpacker unpacker(text);
  Fields fields = unpacker.pairs();
  if (!unpacker.is_complete()) return fail(Code::corrupted, "the system record is malformed");
  return fields;
}

RecordFolder::RecordFolder(const Group& group, std::string folder)
    : group_(group),
      folder_(std::move(folder)),
      prefix_(fmt::format("{}{}/", replica::kSystemKeys, folder_)) {}

asio::awaitable<void> RecordFolder::run() {
  do {
    // The local copy saves a round trip per record, but is trusted only if the group is
    // unreachable.
    const bool has_local_copy = !is_loaded_ && (co_await load_local_copy()).has_value();
    const Result<void> refreshed = co_await refresh();
    if (has_local_copy) set_loaded();
    if (group_.failures != nullptr) {
      group_.failures->record({"refresh the S3 " + folder_, ""}, refreshed);
    }
  } while (co_await group_.context.sleep(is_loaded_ ? kRefreshInterval : kFirstLoadRetry));
}

Task<void> RecordFolder::load_local_copy() {
  const Context context = group_.context.with_timeout(kListTimeout);
  GODWIT_CO_TRY(auto records, co_await group_.replicas->local_view().records(context, prefix_));
  if (generation_ != 0 || is_loaded_) co_return Result<void>();
  for (auto& record : records) values_[record.key.substr(prefix_.size())] = std::move(record.value);
  ++generation_;
  co_return Result<void>();
}

Task<void> RecordFolder::refresh() {
  const Values before = values_;
  Values listed;
  const auto listing = group_.replicas->list({.prefix = prefix_}, group_.latest_reads());
  for (;;) {
    const Context context = group_.context.with_timeout(kListTimeout);
    GODWIT_CO_TRY(const std::vector<ListEntry> page, co_await listing->next(context));
    if (page.empty()) break;
    for (const ListEntry& entry : page) {
      const std::string name = entry.key.substr(prefix_.size());
      const auto known = before.find(name);
      if (known != before.end() && to_hex(md5(as_bytes(known->second))) == entry.etag) {
        listed.insert(*known);
        continue;
      }
      GODWIT_CO_TRY(Current current, co_await read(name));
      if (current.value) listed[name] = *std::move(current.value);
    }
  }
  // Unlike a read, the listing can show a delete that is not committed.
  for (const auto& [name, value] : before) {
    if (listed.contains(name)) continue;
    GODWIT_CO_TRY(Current current, co_await read(name));
    if (current.value) listed[name] = *std::move(current.value);
  }
  // A record that has changed in the copy meanwhile may be newer than the listing.
  for (const auto& [name, value] : before) {
    if (!values_.contains(name)) listed.erase(name);
  }
  for (const auto& [name, value] : values_) {
    const auto known = before.find(name);
    if (known == before.end() || known->second != value) listed[name] = value;
  }
  if (listed != values_) {
    values_ = std::move(listed);
    ++generation_;
  }
  set_loaded();
  co_return Result<void>();
}

Task<void> RecordFolder::reload(std::string name) {
  const auto value = [&] {
    return values_.contains(name) ? std::optional(values_.at(name)) : std::nullopt;
  };
  const std::optional<std::string> before = value();
  GODWIT_CO_TRY(Current current, co_await read(name));
  // A record that has changed in the copy meanwhile may be newer than the response.
  if (value() == before && current.value != before) set(name, std::move(current.value));
  co_return Result<void>();
}

void RecordFolder::set(const std::string& name, std::optional<std::string> value) {
  values_.erase(name);
  if (value) values_[name] = *std::move(value);
  ++generation_;
}

void RecordFolder::set_loaded() {
  is_loaded_ = true;
  loaded_.notify_all();
}

Task<void> RecordFolder::wait_until_loaded() {
  const Context context = group_.operation_context();
  co_return co_await loaded_.wait_until(context, [this] { return is_loaded_; });
}

Task<RecordFolder::Current> RecordFolder::read(const std::string& name) const {
  const Context context = group_.operation_context();
  auto got = co_await group_.replicas->get(context, prefix_ + name, group_.latest_reads());
  if (!got && got.error().code() == Code::not_found) co_return Current();
  GODWIT_CO_TRY(const group::ReadResult record, std::move(got));
  GODWIT_CO_TRY(std::string value, co_await read_all(*record.object.body, 64 * kKiB));
  co_return Current{std::move(value), Expected{record.version}};
}

Task<Receipt> RecordFolder::write(const std::string& name, const std::optional<std::string>& value,
                                  const WriteOptions& options) const {
  const Context context = group_.operation_context();
  if (!value) co_return co_await group_.replicas->remove(context, prefix_ + name, options);
  ViewBody bytes(as_bytes(*value));
  const transfer::Incoming body{.body = &bytes, .size = value->size(), .s3_etag = true};
  co_return co_await group_.replicas->put(context, prefix_ + name, body, options);
}

Task<void> RecordFolder::update(std::string name, Edit edit, WriteOptions options) {
  for (int attempt = 0; attempt < kMaxEditAttempts; ++attempt) {
    GODWIT_CO_TRY(Current current, co_await read(name));
    GODWIT_CO_CHECK(edit(current.value));
    options.expected = current.version;
    auto written = co_await write(name, current.value, options);
    if (!written && written.error().code() == Code::unsupported) {
      options.expected.reset();
      written = co_await write(name, current.value, options);
    }
    if (!written && written.error().code() == Code::precondition_failed) continue;
    GODWIT_CO_CHECK(written);
    set(name, std::move(current.value));
    co_return Result<void>();
  }
  co_return fail(Code::unavailable, fmt::format("'{}' is being changed concurrently", name));
}

}  // namespace godwit::objects
