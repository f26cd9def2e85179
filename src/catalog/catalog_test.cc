#include "catalog/catalog.h"

#include <gtest/gtest.h>

#include "support/run_task.h"
#include "support/sim/sim_engine.h"
#include "support/sim/sim_world.h"

namespace godwit::catalog {
namespace {

/// Queues a change that needs no fsync, and reads the change feed in the same batch.
Task<FeedPage> change_and_read(Catalog& catalog) {
  const auto change = [](CatalogTables& tables, RowBatch& changes) {
    return tables.take(changes, "k", after_write({}, {2, 1}, HybridTime{1}, {}));
  };
  catalog.write_behind(change, [](const Result<void>& committed) { EXPECT_TRUE(committed); });
  co_return co_await catalog.read_feed(0, 1);
}

TEST(Catalog, a_change_that_a_peer_has_read_survives_a_power_loss) {
  SimWorld world(1);
  kv::SimEngine engine([] { return std::uint64_t{0}; });  // a crash loses all unsynced data
  const std::string directory = "catalog";
  const auto catalog = test::run_task(world, Catalog::open(world, engine, directory)).value();
  EXPECT_EQ(test::run_task(world, change_and_read(*catalog)).value().offers.size(), 1U);

  engine.crash(Crash::power);
  EXPECT_TRUE(test::run_task(world, catalog->close()));
  engine.restart();
  EXPECT_TRUE(engine.open(directory, {}).value()->get(record_key("k")).value());
}

}  // namespace
}  // namespace godwit::catalog
