#include "node/core/stored_group.h"

#include "node/core/origin.h"

namespace godwit::node {
namespace {

/// No key of a catalog starts with a capital.
constexpr std::string_view kStoredGroup = "G";

/// Returns nothing for a new or unreachable store, whose opening reports any error.
asio::awaitable<std::optional<log::Marker>> try_read_marker(const Context& context,
                                                            const log::ReplicaSet::Setup& store) {
  const Context limited = context.with_timeout(store.options.check_timeout);
  co_return (co_await log::read_marker(limited, store.store)).value_or(std::nullopt);
}

/// Returns false if the logs that can be read belong to several deployments.
asio::awaitable<bool> have_one_origin(const Context& context,
                                      std::span<const log::ReplicaSet::Setup* const> stores) {
  std::set<std::uint64_t> origins;
  for (const log::ReplicaSet::Setup* const store : stores) {
    const Context limited = context.with_timeout(store->options.check_timeout);
    const auto origin = co_await origin_of_store(limited, store->store);
    if (origin && *origin) origins.insert(**origin);
  }
  co_return origins.size() <= 1;
}

/// Returns "" unless the markers show one group, and the primary has other names than configured.
asio::awaitable<std::string> find_other_name(const Context& context,
                                             std::span<const log::ReplicaSet::Setup> stores) {
  const std::optional<log::Marker> primary = co_await try_read_marker(context, stores.front());
  const log::ReplicaOptions& own = stores.front().options.replica;
  if (!primary || (primary->group == own.group && primary->store == own.store)) co_return "";
  std::set<std::string> names{primary->store};
  std::vector<const log::ReplicaSet::Setup*> marked{&stores.front()};
  for (const log::ReplicaSet::Setup& target : stores.subspan(1)) {
    const std::optional<log::Marker> marker = co_await try_read_marker(context, target);
    if (marker && (marker->group != primary->group || !names.insert(marker->store).second))
      co_return "";
    if (marker) marked.push_back(&target);
  }
  // Two deployments can have the same names, and an opening would displace the other's process.
  if (marked.size() > 1) {
    if (!co_await have_one_origin(context, marked)) co_return "";
  }
  co_return primary->group;
}

}  // namespace

Task<std::string> recall_stored_group(const Context& context,
                                      std::span<const log::ReplicaSet::Setup> stores) {
  World& world = context.world();
  bool is_new = true;
  for (const log::ReplicaSet::Setup& store : stores) {
    const auto read = [&store] { return store.database.get(kStoredGroup); };
    GODWIT_CO_TRY(const std::optional<std::string> saved, co_await run_blocking(world, read));
    if (saved) co_return *saved;
    log::Catalog catalog(world, store.database);
    GODWIT_CO_TRY(const log::Catalog::Progress progress, co_await catalog.progress(context));
    is_new &= !progress.checkpoint;
  }
  if (!is_new) co_return "";
  const std::string name = co_await find_other_name(context, stores);
  if (name.empty()) co_return name;
  kv::Batch batch;
  batch.put(std::string(kStoredGroup), name);
  for (const log::ReplicaSet::Setup& store : stores) {
    const auto write = [&] { return store.database.write(batch, kv::Durability::now); };
    GODWIT_CO_CHECK(co_await run_blocking(world, write));
  }
  co_return name;
}

}  // namespace godwit::node
