// Benchmarks of the catalog and of multi-primary groups on the local disk:
//
//   primaries_bench catalog DIR KEYS   fills one catalog, reopens it and looks up keys
//   primaries_bench commits DIR        256 writers that durably log writes in one catalog
//   primaries_bench put DIR            4 KiB puts to a RocksDB store, bare and through a group
//   primaries_bench repair DIR KEYS    three replicas with KEYS keys, then 10,000 more at one
//
// DIR must be empty. KEYS defaults to 1,000,000.
#include <algorithm>
#include <array>
#include <cstdio>
#include <string>
#include <thread>

#include "group/group.h"
#include "kv/rocks_engine.h"
#include "store/rocksdb/rocks_store.h"
#include "support/measure.h"
#include "world/real/real_world.h"

namespace godwit::group {
namespace {

using Clock = std::chrono::steady_clock;
using catalog::CatalogTables;
using catalog::RowBatch;
using test::cpu_seconds;
using test::must;
using test::seconds_since;

constexpr std::array<const char*, 3> kRegions = {"sgp1", "nyc3", "fra1"};
constexpr std::uint64_t kBatch = 1000;
constexpr int kWriters = 256;
constexpr int kPuts = 100'000;
constexpr int kDiffering = 10'000;
constexpr std::size_t kBody = 4096;

std::string key_of(std::uint64_t number) {
  std::array<char, 40> text{};
  std::snprintf(text.data(), text.size(), "photos/%03u/%010llu.jpg",
                static_cast<unsigned>(number * 7919 % 1000),
                static_cast<unsigned long long>(number));
  return text.data();
}

/// Returns a stored object with an ETag like those of S3.
catalog::StoredObject shown_of(std::uint64_t number) {
  std::array<char, 40> etag{};
  const unsigned long long mixed = (number + 1) * 0x9E3779B97F4A7C15U;
  std::snprintf(etag.data(), etag.size(), "%016llx%016llx", mixed, mixed * mixed);
  return {.size = kBody, .etag = etag.data()};
}

/// Measures the interval from construction to `print`.
class Stretch {
 public:
  void print(const char* what, double count) const {
    const double seconds = seconds_since(begin_);
    std::printf("%-34s %10.0f /s %9.3f s %7.2f cpu-us each %7.1f MiB resident\n", what,
                count / seconds, seconds, (cpu_seconds() - cpu_) / count * 1e6,
                test::resident_mib());
    std::fflush(stdout);
  }

 private:
  Clock::time_point begin_ = Clock::now();
  double cpu_ = cpu_seconds();
};

// A single catalog.

using Database = std::unique_ptr<kv::Database>;

/// Calls `step` for each number below `count`, committing in batches.
template <class F>
void for_all(kv::Database& database, CatalogTables& state, std::uint64_t count, F step) {
  for (std::uint64_t done = 0; done < count; done += kBatch) {
    RowBatch changes(database);
    for (std::uint64_t i = done; i < std::min(done + kBatch, count); ++i) step(changes, i);
    (void)state.take_pending();
    state.save(changes);
    must(database.write(changes.take_batch(), kv::Durability::later));
  }
}

/// Records `count` completed local writes.
void write_all(kv::Database& database, std::uint64_t count) {
  CatalogTables state = must(CatalogTables::load(database, 1));
  for_all(database, state, count, [&](RowBatch& changes, std::uint64_t number) {
    const std::string key = key_of(number);
    const HybridTime now{(std::uint64_t{1} << 40) + number};
    (void)must(state.begin(changes, key, now, std::nullopt));
    must(state.finish(changes, key, shown_of(number)));
  });
}

void measure_catalog(const std::string& directory, std::uint64_t count) {
  kv::RocksEngine engine;
  const std::string place = directory + "/catalog";
  Database database = must(engine.open(place, {}));
  const Stretch filling;
  write_all(*database, count);
  filling.print("new keys", static_cast<double>(count));
  database.reset();
  std::printf("%-34s %10.1f MiB\n", "on disk", test::mebibytes_in(place));
  const Stretch opening;
  database = must(engine.open(place, {}));
  const CatalogTables state = must(CatalogTables::load(*database, 1));
  opening.print("reopen", 1);
  constexpr std::uint64_t kLooks = 200'000;
  const Stretch looking;
  for (std::uint64_t i = 0; i < kLooks; ++i) {
    const RowBatch none(*database);
    (void)must(CatalogTables::find(none, key_of(i * 104'729 % count)));
  }
  looking.print("random lookups", kLooks);
  std::printf("%-34s %10.1f MiB\n", "peak resident", test::peak_resident_mib());
}

/// A workload that many writers run concurrently, each writing one key at a time.
class Work {
 public:
  virtual ~Work() = default;
  [[nodiscard]] virtual asio::awaitable<void> write(std::string key) = 0;
};

asio::awaitable<void> write_some(Work& work, int& next, int count) {
  while (next < count) co_await work.write(key_of(static_cast<std::uint64_t>(next++)));
}

asio::awaitable<void> run_writers(World& world, Work& work, int count) {
  int next = 0;
  TaskGroup writers(world.executor());
  for (int i = 0; i < kWriters; ++i) writers.spawn(write_some(work, next, count));
  co_await writers.join();
}

class Commits final : public Work {
 public:
  Commits(World& world, catalog::Catalog& catalog)
      : world_(world), catalog_(catalog), finishing_(world.executor()) {}

  asio::awaitable<void> write(std::string key) override {
    auto step = [&](CatalogTables& state, RowBatch& changes) {
      return state.begin(changes, key, HybridTime::at(world_.wall_now()), std::nullopt);
    };
    (void)must(co_await catalog_.write(step, kv::Durability::now));
    finishing_.spawn(finish(key));
  }
  asio::awaitable<void> join() { return finishing_.join(); }

 private:
  asio::awaitable<void> finish(std::string key) {
    auto step = [&](CatalogTables& state, RowBatch& changes) {
      return state.finish(changes, key, shown_of(key.size()));
    };
    must(co_await catalog_.write(step, kv::Durability::later));
  }

  World& world_;
  catalog::Catalog& catalog_;
  TaskGroup finishing_;
};

asio::awaitable<void> measure_commits(World& world, std::string directory) {
  kv::RocksEngine engine;
  const auto catalog = must(co_await catalog::Catalog::open(world, engine, directory + "/catalog"));
  Commits commits(world, *catalog);
  const Stretch stretch;
  co_await run_writers(world, commits, kPuts);
  co_await commits.join();
  stretch.print("catalog: durable writes", kPuts);
  must(co_await catalog->close());
}

// Groups.

std::unique_ptr<Store> open_store(World& world, kv::Engine& engine, const std::string& place) {
  StoreRegistry registry;
  registry.add(rocks::rocksdb_scheme(engine));
  StoreSpec spec = must(parse_store_url("rocksdb://" + place, "/"));
  spec.options["missing"] = "empty";
  return must(registry.open(world, spec));
}

asio::awaitable<std::unique_ptr<Group>> open_group(World& world, kv::Engine& engine,
                                                   const std::string& directory) {
  std::vector<ReplicaStore> stores;
  for (const std::string region : kRegions) {
    stores.push_back({region, region, open_store(world, engine, directory + "/" + region)});
  }
  const Context context(world);
  GroupOptions options{.group = "g", .region = kRegions[0], .data_dir = directory + "/data"};
  co_return must(co_await Group::open(context, engine, std::move(options), std::move(stores)));
}

class BarePuts final : public Work {
 public:
  BarePuts(World& world, Store& store) : context_(world), store_(store) {}
  asio::awaitable<void> write(std::string key) override {
    ViewBody body(as_bytes(bytes_));
    const Upload upload{.body = &body, .size = bytes_.size()};
    const PutOptions options;
    must(co_await store_.put(context_, key, upload, options));
  }

 private:
  const std::string bytes_ = std::string(kBody, 'b');
  Context context_;
  Store& store_;
};

class GroupPuts final : public Work {
 public:
  GroupPuts(World& world, GroupInterface& group, std::string prefix)
      : context_(world), group_(group), prefix_(std::move(prefix)) {}
  asio::awaitable<void> write(std::string key) override {
    ViewBody body(as_bytes(bytes_));
    const transfer::Incoming incoming{.body = &body, .size = bytes_.size()};
    const WriteParams options;
    const std::string whole = prefix_ + key;
    (void)must(co_await group_.put(context_, whole, incoming, options));
  }

 private:
  const std::string bytes_ = std::string(kBody, 'g');
  Context context_;
  GroupInterface& group_;
  std::string prefix_;
};

/// Waits until all stores have been contacted and the replicas are in sync.
asio::awaitable<void> until_equal(World& world, const Group& group) {
  const Context context(world);
  while (true) {
    const GroupStatus status = group.status();
    const auto is_well = [](const TargetStatus& store) {
      return store.caught_up && store.health == Health::healthy;
    };
    if (std::ranges::all_of(status.targets, is_well)) co_return;
    must(co_await context.sleep(std::chrono::milliseconds(1)));
  }
}

asio::awaitable<void> measure_puts(World& world, std::string directory) {
  kv::RocksEngine engine;
  const auto bare = open_store(world, engine, directory + "/bare");
  BarePuts bare_puts(world, *bare);
  const Stretch alone;
  co_await run_writers(world, bare_puts, kPuts);
  alone.print("store only", kPuts);
  must(co_await bare->close());
  const auto group = co_await open_group(world, engine, directory);
  co_await until_equal(world, *group);
  for (const char* const region : kRegions) must(co_await group->pause(region));
  GroupPuts puts(world, *group, "");
  const Stretch through;
  co_await run_writers(world, puts, kPuts);
  through.print("group, replication paused", kPuts);
  const Stretch following;
  for (const char* const region : kRegions) must(co_await group->resume(region));
  co_await until_equal(world, *group);
  following.print("copies to the other two stores", 2 * kPuts);
  must(co_await group->close());
}

/// Applies the changes of the catalog `peer` to the catalog in `database`. Copies no object.
void follow(kv::Database& database, const CatalogTables& peer) {
  CatalogTables state = must(CatalogTables::load(database, 1));
  catalog::FeedPage page;
  page.end = state.self().read_from.contains(peer.self().id)
                 ? state.self().read_from.at(peer.self().id)
                 : 0;
  while (!page.is_last) {
    page = must(peer.page(page.end, kBatch));
    RowBatch changes(database);
    for (catalog::FeedEntry& offer : page.offers) {
      offer.record.context = seen(offer.record, page.clock);
      must(state.take(changes, offer.key, offer.record));
    }
    state.advance(peer.self().id, page.end, page.is_last ? &page.clock : nullptr);
    state.save(changes);
    must(database.write(changes.take_batch(), kv::Durability::later));
  }
}

/// Marks all changes in the catalog `peer` as already received by `database`, without applying any.
void note_equal(kv::Database& database, const CatalogTables& peer) {
  CatalogTables state = must(CatalogTables::load(database, 1));
  RowBatch changes(database);
  state.advance(peer.self().id, peer.self().last, &peer.self().clock);
  state.save(changes);
  must(database.write(changes.take_batch(), kv::Durability::later));
}

void fill_catalogs(kv::Engine& engine, const std::string& directory, std::uint64_t count) {
  std::vector<Database> databases;
  for (const std::string region : kRegions) {
    databases.push_back(must(engine.open(directory + "/data/catalog-g-" + region, {})));
  }
  kv::Database& first = *databases[0];
  write_all(first, count);
  {
    std::vector<std::jthread> readers;
    for (const Database& reader : databases) {
      if (reader == databases[0]) continue;
      readers.emplace_back([&] { follow(*reader, must(CatalogTables::load(first, 1))); });
    }
  }
  for (const Database& reader : databases) {
    for (const Database& peer : databases) {
      if (reader != peer) note_equal(*reader, must(CatalogTables::load(*peer, 1)));
    }
  }
}

asio::awaitable<void> measure_repair(World& world, std::string directory, std::uint64_t count) {
  kv::RocksEngine engine;
  auto group = co_await open_group(world, engine, directory);
  co_await until_equal(world, *group);
  must(co_await group->close());
  group.reset();
  const Stretch filling;
  fill_catalogs(engine, directory, count);
  filling.print("three catalogs filled", static_cast<double>(count));
  const Stretch opening;
  group = co_await open_group(world, engine, directory);
  opening.print("opened", 1);
  const Stretch comparing;
  co_await until_equal(world, *group);
  comparing.print("comparison of equal catalogs", 1);
  must(co_await group->pause("fra1"));
  GroupPuts puts(world, *group, "new/");
  co_await run_writers(world, puts, kDiffering);
  const Stretch repairing;
  must(co_await group->resume("fra1"));
  co_await until_equal(world, *group);
  repairing.print("repair of 10,000 differences", kDiffering);
  must(co_await group->close());
}

}  // namespace
}  // namespace godwit::group

int main(int count, char** words) {
  using namespace godwit::group;
  const std::vector<std::string> arguments(words + 1, words + count);
  if (arguments.size() < 2) {
    std::fprintf(stderr, "usage: primaries_bench catalog|commits|put|repair DIR [KEYS]\n");
    return 2;
  }
  const auto& [what, directory] = std::tie(arguments[0], arguments[1]);
  const std::uint64_t keys = arguments.size() > 2 ? std::stoull(arguments[2]) : 1'000'000;
  if (what == "catalog") measure_catalog(directory, keys);
  godwit::RealWorld world;
  if (what == "commits") world.run(measure_commits(world, directory));
  if (what == "put") world.run(measure_puts(world, directory));
  if (what == "repair") world.run(measure_repair(world, directory, keys));
}
