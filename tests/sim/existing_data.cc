#include "sim/existing_data.h"

#include <fmt/format.h>

#include "sim/node_world.h"
#include "store/objects.h"

namespace godwit::sim {
namespace {

constexpr const char* kPrefilledPrefix = "existing/";

Task<std::vector<std::string>> list_all_keys(const Context& context, Listing& listing) {
  std::vector<std::string> keys;
  while (true) {
    GODWIT_CO_TRY(const std::vector<ListEntry> page, co_await listing.next(context));
    if (page.empty()) co_return keys;
    for (const ListEntry& entry : page) keys.push_back(entry.key);
  }
}

}  // namespace

asio::awaitable<std::string> read_directly(Context context, Store& store, std::string key) {
  const GetOptions whole;
  auto got = co_await store.get(context, key, whole);
  if (!got) co_return "";
  const auto body = co_await read_all(*got->body, kMiB);
  co_return body.value();
}

asio::awaitable<void> write_directly(Context context, Store& store, std::string key,
                                     std::string body) {
  if (body.empty()) co_return (co_await remove_one(context, store, key)).value();
  MemoryBody bytes(body);
  const Upload upload{.body = &bytes, .size = body.size()};
  const PutOptions options;
  (co_await store.put(context, key, upload, options)).value();
}

PrefilledObjects::PrefilledObjects(std::uint64_t count, ReportViolation report)
    : report_(std::move(report)) {
  for (std::uint64_t i = 0; i < count; ++i) {
    keys_.push_back(fmt::format("{}{:06}", kPrefilledPrefix, i));
  }
}

asio::awaitable<void> PrefilledObjects::fill(Context context, Store& store) const {
  for (const std::string& key : keys_) co_await write_directly(context, store, key, key);
}

asio::awaitable<void> PrefilledObjects::check_read(Context context, group::GroupInterface& group,
                                                   ReadOptions options) const {
  if (happens(context.world(), 0.1)) {
    const auto listing = group.list({.prefix = kPrefilledPrefix}, options);
    const auto listed = co_await list_all_keys(context, *listing);
    if (!listed || *listed == keys_) co_return;
    report_(fmt::format("hidden: node {} lists {} of {} existing objects", options.region,
                        listed->size(), keys_.size()));
    co_return;
  }
  const std::string& key = keys_[context.world().random() % keys_.size()];
  const auto got = co_await group.get(context, key, options);
  if (!got && got.error().code() == Code::not_found) {
    report_(fmt::format("hidden: node {} reports {} as absent", options.region, key));
  }
}

asio::awaitable<void> PrefilledObjects::check_copies(Context context,
                                                     std::vector<Store*> stores) const {
  for (Store* const store : stores) {
    for (const std::string& key : keys_) {
      const std::string body = co_await read_directly(context, *store, key);
      if (body == key) continue;
      report_(fmt::format("lost: {} lacks {}", store->identity().url, key));
      break;
    }
  }
}

asio::awaitable<void> DirectWriter::change_a_key(double delete_share) {
  constexpr std::uint64_t kKeys = 4;
  World& world = context_.world();
  const std::string key = fmt::format("direct{}", world.random() % kKeys);
  co_await check_key(store_, key);
  bodies_[key] = happens(world, delete_share) ? "" : fmt::format("{}-{}", key, ++writes_);
  co_await write_directly(context_, store_, key, bodies_[key]);
}

asio::awaitable<void> DirectWriter::delete_godwit_folder() {
  const auto listing = store_.list({.prefix = ".godwit/"});
  const auto keys = co_await list_all_keys(context_, *listing);
  for (const std::string& key : keys.value()) co_await write_directly(context_, store_, key, "");
}

asio::awaitable<void> DirectWriter::check_copies(std::vector<Store*> stores) {
  for (Store* const store : stores) {
    for (const auto& written : bodies_) co_await check_key(*store, written.first);
  }
}

asio::awaitable<void> DirectWriter::check_key(Store& store, std::string key) {
  const std::string body = co_await read_directly(context_, store, key);
  if (body == bodies_[key]) co_return;
  report_(fmt::format("{}: {} holds '{}' under {}, but the direct writer left '{}'",
                      &store == &store_ ? "reverted" : "not replicated", store.identity().url, body,
                      key, bodies_[key]));
}

}  // namespace godwit::sim
