#include "replica/log/log_objects.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/assert.h"
#include "replica/log/frame.h"
#include "store/objects.h"

namespace godwit::log {

const std::string kReserveKey = ".godwit/reserve";

std::string segment_key(const Place& place) { return std::string(kSegmentKeys) + name_of(place); }

std::string manifest_key(const Place& place) {
  return std::string(kCheckpointKeys) + name_of(place);
}

std::string part_key(const Place& checkpoint, std::size_t part) {
  return fmt::format("{}-{:016x}", manifest_key(checkpoint), part);
}

Fencing best_fencing(const Capabilities& store) {
  if (store.appends) return Fencing::revocations;
  return store.put_if_absent ? Fencing::seals : Fencing::claims;
}

LogObjects::LogObjects(Store& store, Fencing fencing) : store_(store), fencing_(fencing) {}

bool has_segments(std::span<const ListedObject> listed, Place after, const Place& last) {
  after = std::clamp(after, {last.run, 0}, last);
  const auto end_of = [&listed](const Place& place) {
    return std::ranges::upper_bound(listed, place, {}, &ListedObject::place);
  };
  return std::cmp_equal(end_of(last) - end_of(after), last.number - after.number);
}

Task<std::vector<ListedObject>> LogObjects::list(const Context& context, std::string_view folder,
                                                 const Place& first) {
  const std::string name = name_of(first);
  const std::string before =
      first.number == 0 ? name.substr(0, name.size() - 1) : name_of({first.run, first.number - 1});
  const std::string prefix(folder);
  const auto listing =
      store_.list({.prefix = prefix, .start_after = prefix + before, .has_plain_names = true});
  std::vector<ListedObject> found;
  while (true) {
    GODWIT_CO_TRY(std::vector<ListEntry> page, co_await listing->next(context));
    if (page.empty()) co_return found;
    for (ListEntry& entry : page) {
      const auto place =
          parse_place(std::string_view(entry.key).substr(folder.size(), name.size()));
      if (place && *place >= first) found.push_back({std::move(entry.key), *place, entry.modified});
    }
  }
}

Task<Place> LogObjects::find_holder(const Context& context, const Place& place) {
  if (!has_files()) co_return place;
  const Place start_of_run{place.run, 1};
  GODWIT_CO_TRY(const auto listed, co_await list(context, kSegmentKeys, start_of_run));
  const auto later = std::ranges::upper_bound(listed, place, {}, &ListedObject::place);
  co_return later == listed.begin() ? place : std::prev(later)->place;
}

Task<std::string> LogObjects::read(const Context& context, const std::string& key, Bytes max_size) {
  GODWIT_CO_TRY(const GetResult object, co_await store_.get(context, key, {}));
  if (object.info.size > max_size) {
    co_return fail(Error(Code::corrupted, "the log is damaged: an object is too large")
                       .at(location_of(store_, "get", key)));
  }
  co_return co_await read_all(*object.body, max_size);
}

Task<bool> LogObjects::exists(const Context& context, const std::string& key) {
  GODWIT_CO_TRY(const auto object, co_await head_if_exists(context, store_, key));
  co_return object.has_value();
}

Task<void> LogObjects::write(const Context& context, const std::string& key,
                             std::string_view bytes) {
  const PutOptions options;
  GODWIT_CO_CHECK(co_await put(context, key, bytes, options));
  co_return Result<void>();
}

Task<PutResult> LogObjects::put(const Context& context, const std::string& key,
                                std::string_view bytes, const PutOptions& options) {
  for (bool may_spend = true;; may_spend = false) {
    ViewBody body(as_bytes(bytes));
    auto written = co_await store_.put(context, key, {&body, bytes.size()}, options);
    if (written || written.error().code() != Code::no_space || !may_spend) co_return written;
    has_spent_reserve_ = true;
    if (!co_await remove_one(context, store_, kReserveKey)) co_return written;
  }
}

Task<void> LogObjects::keep_reserve(const Context& context, Bytes size) {
  GODWIT_CO_TRY(const bool is_kept, co_await exists(context, kReserveKey));
  if (!is_kept) {
    // No compression may shrink the object.
    std::string bytes(size, '\0');
    context.world().fill_secure_random(std::as_writable_bytes(std::span(bytes)));
    ViewBody body(as_bytes(bytes));
    const PutOptions options;
    const auto written = co_await store_.put(context, kReserveKey, {&body, size}, options);
    if (!written && written.error().code() == Code::no_space) has_spent_reserve_ = true;
    GODWIT_CO_CHECK(written);
  }
  has_spent_reserve_ = false;
  co_return Result<void>();
}

Task<bool> LogObjects::create(const Context& context, const Place& place, std::string_view bytes) {
  const std::string key = segment_key(place);
  const PutOptions options{.condition =
                               fencing_ == Fencing::seals ? Condition::absent : Condition::none};
  constexpr int kMaxAttempts = 6;
  Result<PutResult> written;
  Duration pause = std::chrono::milliseconds(50);
  for (int attempt = 1;; ++attempt, pause *= 2) {
    written = co_await put(context, key, bytes, options);
    if (written || written.error().retry() == Retry::never || attempt == kMaxAttempts) break;
    if (!co_await context.sleep(pause)) break;
  }
  if (written) co_return true;
  if (written.error().code() != Code::precondition_failed)
    co_return fail(std::move(written).error());
  GODWIT_CO_TRY(const std::string found, co_await read(context, key, kMaxSegmentSize));
  co_return found == bytes;
}

Task<void> LogObjects::append(const Context& context, const Place& holder, Bytes offset,
                              std::string_view bytes) {
  const std::string key = segment_key(holder);
  const PutOptions options{.append_at = offset};
  GODWIT_CO_CHECK(co_await put(context, key, bytes, options));
  co_return Result<void>();
}

Task<void> LogObjects::remove(const Context& context, std::span<const std::string> keys) {
  while (!keys.empty()) {
    const auto batch = keys.first(std::min(keys.size(), store_.capabilities().max_removes));
    GODWIT_CO_TRY(auto results, co_await store_.remove(context, batch));
    for (Result<void>& result : results) GODWIT_CO_CHECK(std::move(result));
    keys = keys.subspan(batch.size());
  }
  co_return Result<void>();
}

}  // namespace godwit::log
