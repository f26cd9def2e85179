#include "catalog/tables.h"

#include <gtest/gtest.h>

#include <random>

#include "kv/sim_engine.h"

namespace godwit::catalog {
namespace {

TEST(CatalogTables, a_delete_stays_marked_as_own_until_a_later_epoch_deletes_the_key) {
  constexpr ReplicaId kSelf = 1;
  constexpr ReplicaId kPeer = 2;
  kv::SimEngine engine{std::mt19937_64(1)};
  const auto database = engine.open("catalog", {}).value();
  CatalogTables tables = CatalogTables::load(*database, kSelf).value();
  RowBatch changes(*database);
  ASSERT_TRUE(tables.begin(changes, "k", {}, {}, kFirstEpoch, {}, {}, Firmness::tentative));
  ASSERT_TRUE(tables.finish(changes, "k", StoredObject()));

  ASSERT_TRUE(tables.take(changes, "k", after_write({}, {kPeer, 1}, {}, {}, kFirstEpoch)));
  EXPECT_TRUE(CatalogTables::find(changes, "k").value().own);
  ASSERT_TRUE(tables.take(changes, "k", after_write({}, {kPeer, 2}, {}, {}, kFirstEpoch + 1)));
  EXPECT_FALSE(CatalogTables::find(changes, "k").value().own);
}

}  // namespace
}  // namespace godwit::catalog
