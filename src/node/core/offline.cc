#include "node/interface/offline.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <functional>
#include <tuple>

#include "coordination/local_coordinator.h"
#include "coordination/witness.h"
#include "http/client.h"
#include "node/core/inventory.h"
#include "node/core/origin.h"
#include "node/stores/catalog_home.h"
#include "node/stores/store_opener.h"
#include "node/stores/vault.h"
#include "store/layers/shard_view.h"
#include "store/objects.h"
#include "world/real/real_world.h"
#include "world/signal.h"

namespace godwit::node {
namespace {

/// Reads from a store that was opened as a group opens its stores.
using StoreVisit = std::function<Task<void>(const Context&, Store&)>;

struct Visit {
  const StoreSpec& spec;
  StoreVisit read;
  Shard shard = {};
  Result<void> result = {};
};

/// The LayoutCheck of a visit, whose shard count comes from the store's own marker.
Task<void> accept_layout(const Context& /*context*/, Store& /*whole*/) { co_return Result<void>(); }

asio::awaitable<void> visit_store(const Context& context, StoreOpener& opener, Visit& visit) {
  auto store = opener.open({.name = visit.spec.to_url(), .spec = visit.spec});
  if (!store) {
    visit.result = std::unexpected(store.error());
    co_return;
  }
  const auto part = with_shard_view(*std::move(store), visit.shard, accept_layout);
  visit.result = co_await visit.read(context, *part);
  std::ignore = co_await part->close();  // nothing was written
}

auto client_with(World& world, const std::string& ca_file) {
  http::ClientOptions options;
  options.tls.ca_file = ca_file;
  return http::make_client(world, options);
}

asio::awaitable<void> visit_all(const Context& context, const std::string& ca_file,
                                std::vector<Visit>& visits) {
  const auto client = client_with(context.world(), ca_file);
  kv::RocksEngine databases;
  StoreOpener opener(context.world(), *client, databases, "", {}, OnOverload::wait);
  TaskGroup tasks(context.world().executor());
  for (Visit& visit : visits) tasks.spawn(visit_store(context, opener, visit));
  co_await tasks.join();
  std::ignore = co_await client->close();  // nothing was written
}

/// Opens all `specs`, appends them to `stores`, and copies the first store to the second.
Task<void> open_and_copy(const Context& context, StoreOpener& opener,
                         const std::vector<StoreSpec>& specs,
                         std::vector<std::unique_ptr<Store>>& stores) {
  for (const StoreSpec& spec : specs) {
    GODWIT_CO_TRY(auto store, opener.open({.name = spec.to_url(), .spec = spec}));
    stores.push_back(std::move(store));
  }
  co_return co_await copy_vault(context, *stores.front(), std::span(stores).subspan(1));
}

Task<void> copy_first_store(const Context& context, const std::string& ca_file,
                            const std::vector<StoreSpec>& specs) {
  const auto client = client_with(context.world(), ca_file);
  kv::RocksEngine databases;
  StoreOpener opener(context.world(), *client, databases, "", {}, OnOverload::wait);
  std::vector<std::unique_ptr<Store>> stores;
  Result<void> result = co_await open_and_copy(context, opener, specs, stores);
  for (const auto& store : stores) {
    const Result<void> closed = co_await store->close();
    if (result) result = closed;
  }
  std::ignore = co_await client->close();  // all requests have ended
  co_return result;
}

/// Stores the value of `task` in `into`.
template <class T>
Task<void> keep_value(Task<T> task, T& into) {
  GODWIT_CO_TRY(into, co_await std::move(task));
  co_return Result<void>();
}

Task<bool> find_foreign_object(const Context& context, Store& store) {
  constexpr std::size_t kSampleSize = 16;
  const auto listing = store.list({.page_size = kSampleSize});
  // The store's own objects can fill many pages, so list the keys after them separately.
  const auto rest = store.list({.start_after = ".godwit0", .page_size = kSampleSize});
  const std::array listings{listing.get(), rest.get()};
  for (Listing* const each : listings) {
    GODWIT_CO_TRY(const std::vector<ListEntry> page, co_await each->next(context));
    for (const ListEntry& entry : page) {
      if (entry.key.starts_with(kOwnKeys) || entry.key.ends_with('/')) continue;
      GODWIT_CO_TRY(const auto object, co_await head_if_exists(context, store, entry.key));
      if (object && !object->metadata.user.contains(kBodyMetadata)) co_return true;
    }
    if (page.empty() || !page.back().key.starts_with(kOwnKeys)) break;
  }
  co_return false;
}

Task<void> write_first_state(const Context& context, const std::string& data_dir,
                             const std::string& group, const std::string& store) {
  const std::string directory = data_dir + "/coordinator";
  GODWIT_CO_TRY(const auto coordinator, co_await LocalCoordinator::open(context, directory));
  GroupSnapshot first;
  first.state.epoch = epoch_by_clock(0, context.world().wall_now());
  first.state.primary = store;
  first.state.edit(store).standing = Standing::in_sync;
  GODWIT_CO_CHECK(co_await coordinator->compare_and_swap(context, group, first));
  co_return co_await coordinator->close();
}

/// Appends the origin of a log in the `data_dir` of `config`, if any.
Task<void> add_saved_origin(const Context& context, const GroupConfig& config,
                            std::vector<std::uint64_t>& origins) {
  for (const StoreConfig& store : config.stores) {
    const std::string directory = catalog_directory(config.data_dir, config.name, store.name);
    GODWIT_CO_TRY(const auto origin, co_await origin_of_catalog(context, directory));
    if (!origin) continue;
    origins.push_back(*origin);
    break;
  }
  co_return Result<void>();
}

asio::awaitable<void> keep_result(Task<void> task, Result<void>& into) {
  into = co_await std::move(task);
}

}  // namespace

std::vector<FoundMarker> read_markers(const std::vector<StoreSpec>& stores,
                                      const std::string& ca_file, Duration timeout) {
  RealWorld world;
  std::vector<std::optional<replica::MarkerNames>> names(stores.size());
  std::vector<Visit> visits;
  for (std::size_t i = 0; i < stores.size(); ++i) {
    // Any call would create a missing database, even on the mount point of an unmounted disk.
    const bool is_absent =
        stores[i].scheme == "rocksdb" && !world.disk().stat(stores[i].name + "/CURRENT");
    const auto read = [is_absent, &into = names[i]](const Context& context,
                                                    Store& store) -> Task<void> {
      if (is_absent) co_return Result<void>();
      co_return co_await keep_value(replica::read_marker_names(context, store), into);
    };
    visits.push_back({.spec = stores[i], .read = read});
  }
  const Context context = Context(world).with_timeout(timeout);
  world.run(visit_all(context, ca_file, visits));
  std::vector<FoundMarker> found;
  for (std::size_t i = 0; i < stores.size(); ++i) {
    const Result<void>& read = visits[i].result;
    found.push_back(read ? FoundMarker(names[i]) : FoundMarker(std::unexpected(read.error())));
  }
  return found;
}

bool are_names_swapped(const GroupConfig& config, const std::vector<StoreSpec>& stores,
                       Duration timeout) {
  GODWIT_ASSERT(config.stores.size() == 2 && stores.size() == 2);
  RealWorld world;
  CancelSource refuted;
  std::vector<std::uint64_t> origins;
  std::vector<Visit> visits;
  for (std::size_t i = 0; i < stores.size(); ++i) {
    const auto read = [&, i](const Context& context, Store& store) -> Task<void> {
      GODWIT_CO_TRY(const auto names, co_await replica::read_marker_names(context, store));
      const std::string& other = config.stores[1 - i].name;
      bool has_other_name = names && names->group == config.name && names->store == other;
      // If another program has named the stores, only the catalogs know their present names.
      if (!has_other_name && names &&
          (names->group != config.name || names->store != config.stores[i].name)) {
        const std::string directory = catalog_directory(config.data_dir, config.name, other);
        GODWIT_CO_TRY(has_other_name, co_await is_catalog_of(context, directory, store));
      }
      std::optional<std::uint64_t> origin;
      if (has_other_name) {
        GODWIT_CO_TRY(origin, co_await origin_of_store(context, store));
      }
      origin ? origins.push_back(*origin) : refuted.cancel();
      co_return Result<void>();
    };
    visits.push_back({.spec = stores[i], .read = read});
  }
  const Context context = Context(world).with_cancel(refuted.token()).with_timeout(timeout);
  world.run(visit_all(context, config.ca_file, visits));  // opening the group reports any error
  if (refuted.token().cancelled() || origins.empty()) return false;
  const Context unlimited(world);
  Result<void> saved;
  world.run(keep_result(add_saved_origin(unlimited, config, origins), saved));
  return saved && origins.size() >= 2 && std::ranges::min(origins) == std::ranges::max(origins);
}

Result<bool> has_foreign_objects(const StoreSpec& store, const std::string& ca_file,
                                 Duration timeout) {
  RealWorld world;
  bool is_found = false;
  const auto read = [&is_found](const Context& context, Store& opened) {
    return keep_value(find_foreign_object(context, opened), is_found);
  };
  std::vector<Visit> visits{{.spec = store, .read = read}};
  const Context context = Context(world).with_timeout(timeout);
  world.run(visit_all(context, ca_file, visits));
  const Result<void>& listed = visits.front().result;
  if (listed || listed.error().reason() == Reason::no_such_bucket) return is_found;
  return std::unexpected(listed.error());
}

Result<Inventory> read_inventory(const StoreSpec& store, const std::string& ca_file,
                                 const replica::MarkerNames& names,
                                 const std::string& cluster_secret) {
  RealWorld world;
  Inventory inventory;
  const auto read = [&](const Context& context, Store& opened) {
    return add_to_inventory(context, opened, cluster_secret, inventory);
  };
  std::vector<Visit> visits;
  for (Shard shard{.count = names.shards}; shard.index < shard.count; ++shard.index)
    visits.push_back({.spec = store, .read = read, .shard = shard});
  const Context context(world);
  world.run(visit_all(context, ca_file, visits));
  for (const Visit& visit : visits) GODWIT_CHECK(visit.result);
  return inventory;
}

Result<bool> has_witness_state(const StoreSpec& witness, const std::string& ca_file,
                               const replica::MarkerNames& names, Duration timeout) {
  RealWorld world;
  const Shard first{.count = names.shards};
  const std::string key = (first.path() + "/" + witness_key(names.group)).substr(1);
  std::optional<ObjectInfo> found;
  const auto read = [&](const Context& context, Store& store) {
    return keep_value(head_if_exists(context, store, key), found);
  };
  std::vector<Visit> visits{{.spec = witness, .read = read}};
  const Context context = Context(world).with_timeout(timeout);
  world.run(visit_all(context, ca_file, visits));
  GODWIT_CHECK(visits.front().result);
  return found.has_value();
}

Result<void> restore_vault(const std::vector<StoreSpec>& stores, const std::string& ca_file) {
  GODWIT_ASSERT(stores.size() >= 2);
  RealWorld world;
  const Context context(world);
  Result<void> copied;
  world.run(keep_result(copy_first_store(context, ca_file, stores), copied));
  return copied;
}

bool is_in_use(const GroupConfig& config) {
  RealWorld world;
  const Context context(world);
  std::vector<std::uint64_t> origins;
  Result<void> opened;
  world.run(keep_result(add_saved_origin(context, config, origins), opened));
  return !opened;
}

Result<void> begin_later_epoch(const std::string& data_dir, const std::string& group,
                               const std::string& store) {
  RealWorld world;
  const Context context(world);
  Result<void> written;
  world.run(keep_result(write_first_state(context, data_dir, group, store), written));
  return written;
}

}  // namespace godwit::node
