#include "catalog/tables.h"

#include <gtest/gtest.h>

#include <random>

#include "support/sim/sim_engine.h"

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

TEST(CatalogTables, a_repeated_delete_can_be_rolled_back_as_far_as_the_first) {
  for (const Firmness first : {Firmness::tentative, Firmness::firm}) {
    kv::SimEngine engine{std::mt19937_64(1)};
    const auto database = engine.open("catalog", {}).value();
    CatalogTables tables = CatalogTables::load(*database, 1).value();
    RowBatch changes(*database);
    const auto write = [&](std::optional<HybridTime> time, Firmness firmness) {
      EXPECT_TRUE(tables.begin(changes, "k", time, {}, kFirstEpoch, {}, {}, firmness));
      EXPECT_TRUE(tables.finish(changes, "k", StoredObject()));
      return CatalogTables::find(changes, "k").value().own.value();
    };
    const OwnWrite put = write(HybridTime{1}, Firmness::tentative);
    const OwnWrite removal = write({}, first);
    EXPECT_EQ(write({}, Firmness::tentative).base, first == Firmness::firm ? removal.id : put.id);
  }
}

TEST(CatalogTables, a_tombstone_that_is_kept_is_collected_after_later_ones) {
  kv::SimEngine engine{std::mt19937_64(1)};
  const auto database = engine.open("catalog", {}).value();
  CatalogTables tables = CatalogTables::load(*database, 1).value();
  RowBatch deletes(*database);
  for (const char* const key : {"first", "busy", "last"}) {
    ASSERT_TRUE(tables.begin(deletes, key, {}, {}, kFirstEpoch, {}, {}, Firmness::firm));
    ASSERT_TRUE(tables.finish(deletes, key, StoredObject()));
  }
  tables.begin_copy(deletes, "busy", {}, {});
  ASSERT_TRUE(database->write(deletes.take_batch(), kv::Durability::now));

  RowBatch early(*database);
  ASSERT_TRUE(tables.collect(early, {}, kEndOfFeed));
  EXPECT_NE(CatalogTables::find(early, "busy").value().position, 0U);
  EXPECT_EQ(CatalogTables::find(early, "last").value().position, 0U);
  ASSERT_TRUE(tables.finish(early, "busy", std::nullopt));
  ASSERT_TRUE(database->write(early.take_batch(), kv::Durability::now));

  RowBatch late(*database);
  ASSERT_TRUE(tables.collect(late, {}, kEndOfFeed));
  EXPECT_EQ(CatalogTables::find(late, "busy").value().position, 0U);
}

TEST(CatalogTables, a_pending_write_keeps_a_version_that_was_recovered_in_the_meantime) {
  kv::SimEngine engine{std::mt19937_64(1)};
  const auto database = engine.open("catalog", {}).value();
  CatalogTables tables = CatalogTables::load(*database, 1).value();
  RowBatch changes(*database);
  ASSERT_TRUE(tables.begin(changes, "k", HybridTime{1}, {}));
  ASSERT_TRUE(tables.take(changes, "k", after_write({}, {2, 1}, HybridTime{2}, {})));
  ASSERT_TRUE(tables.finish(changes, "k", StoredObject()));

  EXPECT_EQ(CatalogTables::find(changes, "k").value().record.versions.size(), 2U);
  EXPECT_EQ(tables.self().objects, 1U);
}

TEST(CatalogTables, damaged_counters_are_an_error) {
  const auto loads = [](const ReplicaState& self, const std::vector<std::uint64_t>& pending) {
    kv::SimEngine engine{std::mt19937_64(1)};
    const auto database = engine.open("catalog", {}).value();
    kv::Batch rows;
    rows.put(kSelfKey, encode(self));
    for (std::uint64_t i = 0; i < pending.size(); ++i)
      rows.put(intent_key(i), encode(Intent{std::to_string(i), i, Dot{self.id, pending[i]}}));
    EXPECT_TRUE(database->write(rows, kv::Durability::now));
    return CatalogTables::load(*database, self.id).has_value();
  };
  EXPECT_TRUE(loads({.id = 1, .counter = 2}, {1, 2}));
  EXPECT_FALSE(loads({.id = 1, .counter = 2}, {3}));
  EXPECT_FALSE(loads({.id = 1, .counter = 2}, {2, 2}));
  EXPECT_FALSE(loads({.id = 1, .counter = UINT64_MAX}, {}));
  EXPECT_FALSE(loads({.id = 1, .last = UINT64_MAX}, {}));
}

}  // namespace
}  // namespace godwit::catalog
