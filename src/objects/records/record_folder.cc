#include "objects/records/record_folder.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/packing.h"
#include "group/interface/local_view.h"
#include "replica/format/system_record.h"

namespace godwit::objects {
namespace {

/// Maximum number of attempts when a record keeps changing.
constexpr int kMaxEditAttempts = 16;
constexpr Duration kListTimeout = std::chrono::seconds(5);
/// How long a request waits for a change. A lost request is noticed only after `kListTimeout`.
constexpr Duration kMaxChangeWait = std::chrono::seconds(1);
/// Minimum interval between two requests, which batches a burst of changes.
constexpr Duration kMinRequestInterval = std::chrono::milliseconds(100);
constexpr Duration kFirstLoadRetry = std::chrono::milliseconds(200);
constexpr std::size_t kMaxNamesPerQuery = 256;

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
  const Context& context = group_.context;
  for (MonoTime next{}; co_await context.world().sleep_until(next, context.cancel());) {
    const MonoTime begun = context.world().mono_now();
    // The local copy is trusted only if the group is unreachable.
    bool has_local_copy = false;
    if (!is_loaded_ && !source_) has_local_copy = (co_await load_local_copy()).has_value();
    const Result<void> refreshed = co_await catch_up(kMaxChangeWait);
    if (has_local_copy) set_loaded();
    if (!context.check()) break;
    const Duration retry = is_loaded_ ? kMaxChangeWait : kFirstLoadRetry;
    next = begun + (refreshed ? kMinRequestInterval : retry);
    if (group_.failures != nullptr) {
      group_.failures->record({"refresh the S3 " + folder_, ""}, refreshed);
    }
  }
}

Task<void> RecordFolder::load_local_copy() {
  const Context context = group_.context.with_timeout(kListTimeout);
  GODWIT_CO_TRY(auto records, co_await group_.replicas->local_view().records(context, prefix_));
  if (generation_ != 0 || is_loaded_) co_return Result<void>();
  for (auto& record : records) values_[record.key.substr(prefix_.size())] = std::move(record.value);
  ++generation_;
  co_return Result<void>();
}

Task<void> RecordFolder::refresh() { return catch_up(Duration::zero()); }

Task<void> RecordFolder::catch_up(Duration max_wait) {
  const MonoTime begun = group_.context.world().mono_now();
  for (bool has_more = true; has_more; max_wait = Duration::zero()) {
    GODWIT_CO_TRY(has_more, co_await fetch_page(max_wait));
  }
  complete_at_ = std::max(complete_at_, begun);
  set_loaded();
  co_return Result<void>();
}

/// Requests one page of changes and applies it. Returns true if the copy is still incomplete.
Task<bool> RecordFolder::fetch_page(Duration max_wait) {
  group::RecordQuery query{.prefix = prefix_, .cursor = cursor_, .max_wait = max_wait};
  const auto has_unlisted = [this] {
    return std::ranges::any_of(unconfirmed_, [](const auto& entry) { return entry.second == 0; });
  };
  const bool wants_unlisted = has_unlisted();
  for (const auto& [name, since] : unconfirmed_) {
    if (cursor_.is_listing || query.names.size() == kMaxNamesPerQuery) break;
    if (!wants_unlisted || since == 0) query.names.push_back(name);
  }
  const Context context = group_.context.with_timeout(kListTimeout);
  const std::uint64_t requested = generation_;
  const auto request = requests_.insert(requested);
  auto asking = source_ ? source_(context, query) : group_.replicas->record_changes(context, query);
  Result<group::RecordChanges> response = co_await std::move(asking);
  requests_.erase(request);
  GODWIT_CO_TRY(group::RecordChanges changes, std::move(response));
  if (changes.is_restart) {
    // A listing omits deleted records, but also uncommitted deletes and records that a new primary
    // has yet to copy. So ask for each record that the listing does not show.
    for (const auto& [name, value] : values_) unconfirmed_.try_emplace(name, 0);
  }
  // `apply` skips a record that a concurrent response has changed, even if that response is older.
  const auto is_disputed = [&](const group::RecordValue& record) {
    const auto since = unconfirmed_.find(record.name);
    if (since == unconfirmed_.end() || since->second <= requested) return false;
    const auto known = values_.find(record.name);
    return known == values_.end() ? record.value.has_value() : known->second != record.value;
  };
  const bool asks_again =
      max_wait == Duration::zero() && std::ranges::any_of(changes.records, is_disputed);
  for (group::RecordValue& record : changes.records) apply(std::move(record), requested);
  if (cursor_ == query.cursor) cursor_ = changes.cursor;
  co_return changes.has_more || has_unlisted() || asks_again;
}

/// Applies a value from the response to a request that was sent in the generation `requested`.
void RecordFolder::apply(group::RecordValue record, std::uint64_t requested) {
  const std::string& name = record.name;
  if (unconfirmed_[name] > requested) return;
  const auto known = values_.find(name);
  const bool is_same = known == values_.end() ? !record.value : known->second == record.value;
  // Even an unchanged value must prevail over an older response that is still in flight.
  if (!is_same || !requests_.empty()) set(name, std::move(record.value));
  if (requests_.empty() || unconfirmed_[name] <= *requests_.begin()) unconfirmed_.erase(name);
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
  unconfirmed_[name] = ++generation_;
}

void RecordFolder::set_loaded() {
  is_loaded_ = true;
  loaded_.notify_all();
}

Task<void> RecordFolder::wait_until_loaded() {
  const Context context = group_.operation_context();
  const auto has_copy = [this] { return is_loaded_; };
  const Context briefly = context.with_timeout(kListTimeout);
  if (co_await loaded_.wait_until(briefly, has_copy)) co_return Result<void>();
  GODWIT_CO_CHECK(context.check());
  // Do not keep the client waiting for a store that only an operator can repair.
  const Result<void> refreshed = co_await refresh();
  if (!refreshed && refreshed.error().reason() == Reason::metadata_lost) co_return refreshed;
  // A client that gives up first, usually after a minute, never learns the cause.
  const Result<void> loaded =
      co_await loaded_.wait_until(context.with_timeout(4 * kListTimeout), has_copy);
  co_return loaded || refreshed ? loaded : refreshed;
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
                                  const WriteParams& options) const {
  const Context context = group_.operation_context();
  if (!value) co_return co_await group_.replicas->remove(context, prefix_ + name, options);
  ViewBody bytes(as_bytes(*value));
  const transfer::Incoming body{.body = &bytes, .size = value->size(), .s3_etag = true};
  co_return co_await group_.replicas->put(context, prefix_ + name, body, options);
}

Task<void> confirm_protections(Context context, group::GroupInterface& group, std::string key,
                               WriteParams options) {
  const auto refused = co_await group.apply(context, key, replica::ConfirmProtections(), options);
  if (!refused && refused.error().code() != Code::precondition_failed) GODWIT_CO_CHECK(refused);
  co_return Result<void>();
}

Task<void> RecordFolder::confirm(std::string name) const {
  if (!group_.has_primary) co_return Result<void>();
  co_return co_await confirm_protections(group_.operation_context(), *group_.replicas,
                                         prefix_ + name);
}

Task<void> RecordFolder::update(std::string name, Edit edit, WriteParams options) {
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
