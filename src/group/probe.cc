#include "group/probe.h"

#include <fmt/format.h>

#include <utility>

#include "store/objects.h"

namespace godwit {
namespace {

/// Stores report times in whole seconds.
constexpr Duration kTimeResolution = std::chrono::seconds(1);

/// Returns how far the time `reported` lies outside [before, after], or 0 if it is inside.
Duration offset_of(WallTime reported, WallTime before, WallTime after) {
  if (reported > after) return reported - after;
  return reported < before - kTimeResolution ? reported - before : Duration::zero();
}

Task<Duration> clock_offset(const Context& context, Store& store, const std::string& key) {
  ViewBody body(as_bytes(key));
  const Upload upload{.body = &body, .size = key.size()};
  const PutOptions options;
  const WallTime before = context.world().wall_now();
  GODWIT_CO_CHECK(co_await store.put(context, key, upload, options));
  const WallTime after = context.world().wall_now();
  GODWIT_CO_TRY(const ObjectInfo info, co_await store.head(context, key));
  co_return offset_of(info.modified, before, after);
}

}  // namespace

/// Writes, HEADs and deletes a test object. The delete is sent even if the put timed out.
asio::awaitable<void> probe_store(const Context& context, Duration timeout, Store& store,
                                  StoreProbe& probe) {
  const std::string key = new_probe_key(context.world());
  const Context writing = context.with_timeout(timeout);
  auto offset = co_await clock_offset(writing, store, key);
  if (offset) {
    probe.clock_offset = *offset;
  } else {
    probe.error = std::move(offset).error();
  }
  const Context removing = context.with_timeout(timeout);
  auto removed = co_await remove_one(removing, store, key);
  if (!removed && !probe.error) probe.error = std::move(removed).error();
}

}  // namespace godwit
