#include "node/interface/offline.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <functional>
#include <tuple>

#include "coordination/local_coordinator.h"
#include "coordination/witness.h"
#include "group/group_options.h"
#include "http/client.h"
#include "node/core/inventory.h"
#include "node/log_core/log_origin.h"
#include "node/stores/store_opener.h"
#include "node/stores/vault.h"
#include "replica/format/stamp.h"
#include "replica/trust/marker_note.h"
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
      if (object && !object->metadata.user.contains(replica::kStampMetadata) &&
          !object->metadata.user.contains(kBodyMetadata))
        co_return true;
    }
    if (page.empty() || !page.back().key.starts_with(kOwnKeys)) break;
  }
  co_return false;
}

Task<void> take_inventory(const Context& context, Store& store, const std::string& group,
                          const std::string& cluster_secret, Inventory& inventory) {
  GODWIT_CO_CHECK(co_await add_to_inventory(context, store, group, cluster_secret, inventory));
  GODWIT_CO_TRY(const auto marker, co_await replica::read_marker(context, store));
  if (marker && marker->note)
    inventory.epoch = std::max(inventory.epoch, marker->note->state.epoch);
  co_return Result<void>();
}

Task<std::string> promote_successor(const Context& context, Coordinator& coordinator,
                                    const Lineup& lineup) {
  GODWIT_CO_TRY(const GroupSnapshot saved, co_await coordinator.read(context, lineup.group));
  const std::string& former = saved.state.primary;
  if (saved.revision == 0 || std::ranges::count(lineup.stores, former) > 0) co_return "";
  if (lineup.successor.empty()) {
    co_return fail(
        Error(Code::precondition_failed,
              fmt::format("the primary '{}' is omitted, and no other store has a marker", former))
            .with_hint("mount the disks, or start a new service with another --data-dir"));
  }
  GroupSnapshot next = saved;
  next.state.promote(lineup.successor, MoveKind::failover);
  next.state.record_force();
  ++next.state.changes;
  const WallTime now = context.world().wall_now();
  merge_incidents(next.state.incidents, {{{.kind = IncidentKind::failover,
                                           .store = former,
                                           .began = now,
                                           .cause = "`godwit recover` ran without the primary",
                                           .successor = lineup.successor,
                                           .moved = now,
                                           .epoch = next.state.epoch}}});
  GODWIT_CO_CHECK(co_await coordinator.compare_and_swap(context, lineup.group, next));
  co_return former;
}

asio::awaitable<void> check_lineup(const Context& context, const std::string& directory,
                                   const Lineup& lineup,
                                   Result<std::optional<std::string>>& former) {
  const auto coordinator = co_await LocalCoordinator::open(context, directory);
  if (!coordinator) co_return;  // opening the group reports the same error
  const Result<std::string> replaced = co_await promote_successor(context, **coordinator, lineup);
  former = replaced;
  std::ignore = co_await (*coordinator)->close();  // only releases the lock
}

Task<void> write_first_state(const Context& context, const Lineup& lineup, std::uint32_t epoch) {
  const std::string directory = lineup.data_dir + "/coordinator";
  GODWIT_CO_TRY(const auto coordinator, co_await LocalCoordinator::open(context, directory));
  GroupSnapshot first;
  first.state.epoch = epoch;
  first.state.created = context.world().wall_now();
  first.state.primary = lineup.successor;
  first.state.edit(lineup.successor).standing = Standing::in_sync;
  GODWIT_CO_CHECK(co_await coordinator->compare_and_swap(context, lineup.group, first));
  co_return co_await coordinator->close();
}

/// Appends the creation time of the group that the `data_dir` of `config` has served, if any.
Task<void> add_saved_creation(const Context& context, const GroupConfig& config,
                              std::vector<WallTime>& creations) {
  const std::string directory = config.data_dir + "/coordinator";
  if (!context.world().disk().stat(directory)) co_return Result<void>();
  GODWIT_CO_TRY(const auto coordinator, co_await LocalCoordinator::open(context, directory));
  const Result<GroupSnapshot> saved = co_await coordinator->read(context, config.name);
  GODWIT_CO_CHECK(co_await coordinator->close());
  GODWIT_CO_CHECK(saved);
  if (saved->revision > 0) creations.push_back(saved->state.created);
  co_return Result<void>();
}

/// Appends the origin of a log in the `data_dir` of `config`, if any.
Task<void> add_saved_origin(const Context& context, const GroupConfig& config,
                            std::vector<std::uint64_t>& origins) {
  for (const StoreConfig& store : config.stores) {
    const std::string directory =
        group::catalog_directory(config.data_dir, config.name, store.name);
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
  const group::GroupOptions options{.group = config.name, .data_dir = config.data_dir};
  CancelSource refuted;
  std::vector<WallTime> creations;
  std::vector<std::uint64_t> origins;  // of the stores with a log
  std::vector<Visit> visits;
  for (std::size_t i = 0; i < stores.size(); ++i) {
    const auto read = [&, i](const Context& context, Store& store) -> Task<void> {
      GODWIT_CO_TRY(const group::StoredNames names, co_await group::load_names(world, options));
      GODWIT_CO_TRY(const auto marker, co_await replica::read_marker(context, store));
      bool has_other_name =
          marker && marker->names.group == (names.group.empty() ? config.name : names.group) &&
          marker->names.store == names.stored(config.stores[1 - i].name);
      // If another program has named the stores, only the catalogs know their present names.
      if (!has_other_name && marker && !marker->note &&
          (marker->names.group != config.name || marker->names.store != config.stores[i].name)) {
        const std::string directory =
            group::catalog_directory(config.data_dir, config.name, config.stores[1 - i].name);
        GODWIT_CO_TRY(has_other_name, co_await is_catalog_of(context, directory, store));
      }
      std::optional<std::uint64_t> origin;
      if (has_other_name && !marker->note) {
        GODWIT_CO_TRY(origin, co_await origin_of_store(context, store));
      }
      if (origin) {
        origins.push_back(*origin);
      } else if (has_other_name && marker->note) {
        creations.push_back(marker->note->state.created);
      } else {
        refuted.cancel();
      }
      co_return Result<void>();
    };
    visits.push_back({.spec = stores[i], .read = read});
  }
  const Context context = Context(world).with_cancel(refuted.token()).with_timeout(timeout);
  world.run(visit_all(context, config.ca_file, visits));  // opening the group reports any error
  if (refuted.token().cancelled()) return false;
  const Context unlimited(world);
  Result<void> saved;
  if (!origins.empty()) {
    world.run(keep_result(add_saved_origin(unlimited, config, origins), saved));
    return saved && origins.size() >= 2 && std::ranges::min(origins) == std::ranges::max(origins);
  }
  world.run(keep_result(add_saved_creation(unlimited, config, creations), saved));
  return saved && creations.size() >= 2 &&
         std::ranges::min(creations) == std::ranges::max(creations);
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
    return take_inventory(context, opened, names.group, cluster_secret, inventory);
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

Result<std::optional<std::string>> replace_absent_primary(const Lineup& lineup) {
  RealWorld world;
  const std::string directory = lineup.data_dir + "/coordinator";
  if (!world.disk().stat(directory)) return "";  // the group is new
  Result<std::optional<std::string>> former;
  const Context context(world);
  world.run(check_lineup(context, directory, lineup, former));
  return former;
}

Result<void> begin_in_epoch(const Lineup& lineup, std::uint32_t epoch) {
  RealWorld world;
  const Context context(world);
  Result<void> written;
  world.run(keep_result(write_first_state(context, lineup, epoch), written));
  return written;
}

}  // namespace godwit::node
