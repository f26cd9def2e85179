#include "catalog/catalog.h"

#include <gtest/gtest.h>

#include "catalog/key_kind.h"
#include "support/run_task.h"
#include "support/sim/sim_engine.h"
#include "support/sim/sim_world.h"

namespace godwit::catalog {
namespace {

/// Queues a change that needs no fsync, and reads the change feed in the same batch.
Task<FeedPage> change_and_read(Context context, Catalog& catalog) {
  const auto change = [](CatalogTables& tables, RowBatch& changes) {
    return tables.take(changes, "k", after_write({}, {2, 1}, HybridTime{1}, {}));
  };
  catalog.write_behind(change, [](const Result<void>& committed) { EXPECT_TRUE(committed); });
  co_return co_await catalog.read_feed(context, 0, 1);
}

TEST(Catalog, a_change_that_a_peer_has_read_survives_a_power_loss) {
  SimWorld world(1);
  kv::SimEngine engine([] { return std::uint64_t{0}; });  // a crash loses all unsynced data
  const std::string directory = "catalog";
  const auto catalog = test::run_task(world, Catalog::open(world, engine, directory)).value();
  EXPECT_EQ(test::run_task(world, change_and_read(Context(world), *catalog)).value().offers.size(),
            1U);

  engine.crash(Crash::power);
  EXPECT_TRUE(test::run_task(world, catalog->close()));
  engine.restart();
  EXPECT_TRUE(engine.open(directory, {}).value()->get(record_key("k")).value());
}

TEST(Catalog, a_lookup_writes_only_after_a_failed_write) {
  SimWorld world(1);
  kv::SimEngine engine([] { return std::uint64_t{0}; });
  const Context context(world);
  const std::string name = "catalog";
  const auto catalog = test::run_task(world, Catalog::open(world, engine, name)).value();
  engine.faults().write_error = 1;
  EXPECT_TRUE(test::run_task(world, catalog->find_latest(context, name)));
  EXPECT_FALSE(test::run_task(world, catalog->drain(context)));
  EXPECT_FALSE(test::run_task(world, catalog->find_latest(context, name)));
  engine.faults().write_error = 0;
  EXPECT_TRUE(test::run_task(world, catalog->find_latest(context, name)));
  EXPECT_TRUE(test::run_task(world, catalog->close()));
}

TEST(Catalog, a_sum_that_lacks_a_key_does_not_wrap_around) {
  kv::SimEngine engine([] { return std::uint64_t{0}; });
  const auto database = engine.open("catalog", {}).value();
  CatalogTables tables = CatalogTables::load(*database, 1).value();
  RowBatch changes(*database);
  const std::string key = ".godwit/versions/k/~1";
  const std::string sum = usage_key(kVersionKeys);
  ASSERT_TRUE(tables.take(changes, key, after_write({}, {2, 1}, HybridTime{1}, {})));
  ASSERT_TRUE(tables.set_stored(changes, key, {10, "etag"}));
  ASSERT_TRUE(changes.get(sum).value());
  changes.erase(sum);
  ASSERT_TRUE(tables.set_stored(changes, key, {}));
  EXPECT_FALSE(changes.get(sum).value());
}

/// Opens simulated databases whose prefetches fail while `is_failing` is set.
struct FailingPrefetches final : kv::Engine {
  struct Database final : kv::Database {
    Database(std::unique_ptr<kv::Database> opened, const bool& fails)
        : inner(std::move(opened)), is_failing(fails) {}
    Result<std::optional<std::string>> get(std::string_view key) override {
      return inner->get(key);
    }
    Result<std::vector<kv::Row>> scan(const kv::Range& range) override {
      return inner->scan(range);
    }
    Result<void> write(const kv::Batch& batch, kv::Durability durability) override {
      return inner->write(batch, durability);
    }
    Result<void> prefetch(std::span<const std::string> /*keys*/) override {
      return is_failing ? fail(Code::unavailable, "no connection") : Result<void>();
    }
    std::unique_ptr<kv::Database> inner;
    const bool& is_failing;
  };

  Result<std::unique_ptr<kv::Database>> open(const std::string& directory,
                                             const kv::DatabaseOptions& options) override {
    return std::make_unique<Database>(simulated.open(directory, options).value(), is_failing);
  }
  kv::SimEngine simulated{[] { return std::uint64_t{0}; }};
  bool is_failing = false;
};

TEST(Catalog, a_failed_prefetch_does_not_hide_a_reload) {
  SimWorld world(1);
  FailingPrefetches engine;
  const std::string directory = "catalog";
  const auto catalog = test::run_task(world, Catalog::open(world, engine, directory)).value();
  bool is_reloaded = false;
  catalog->watch_records([&](const std::optional<std::string>& key) { is_reloaded = !key; });
  const auto broken = [](CatalogTables& /*tables*/, RowBatch& /*changes*/) -> Result<void> {
    return fail(Code::unavailable, "no connection");
  };
  EXPECT_FALSE(test::run_task(world, catalog->write(broken, kv::Durability::now)));
  engine.is_failing = true;
  EXPECT_FALSE(test::run_task(world, catalog->read_feed(Context(world), 0, 1)));
  engine.is_failing = false;
  EXPECT_TRUE(test::run_task(world, catalog->read_feed(Context(world), 0, 1)));
  EXPECT_TRUE(is_reloaded);
  EXPECT_TRUE(test::run_task(world, catalog->close()));
}

}  // namespace
}  // namespace godwit::catalog
