#include "catalog/migrations.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <random>

#include "catalog/rows.h"
#include "kv/sim_engine.h"

// tests/e2e/test_upgrade.py opens catalogs that earlier builds wrote.
namespace godwit::catalog {
namespace {

kv::Batch rows_of_format_2() {
  std::string self = encode(ReplicaState{.id = 1, .usage = std::nullopt}, 2);
  self.pop_back();  // the format had no usage field
  kv::Batch rows;
  rows.put(kSelfKey, self);
  const Entry entry{.record = {.versions = {{.dot = {1, 1}}}}, .position = 1, .stored = {10, "e"}};
  for (const char* const key : {".godwit/versions/a", "a", "a/1", "a/2", "b/1"}) {
    rows.put(record_key(key), encode(entry));
  }
  return rows;
}

TEST(Migrations, survive_a_power_loss_at_any_step) {
  bool has_crashed = true;
  for (unsigned crash_at = 1; has_crashed; ++crash_at) {
    SCOPED_TRACE(crash_at);
    kv::SimEngine engine{std::mt19937_64(crash_at)};
    auto database = engine.open("/catalog", {}).value();
    ASSERT_TRUE(database->write(rows_of_format_2(), kv::Durability::now));
    unsigned calls = 0;
    engine.on_call([&] {
      if (++calls == crash_at) engine.crash(Crash::power);
    });
    has_crashed = !migrate(*database);
    engine.on_call([] {});
    database.reset();
    engine.restart();
    database = engine.open("/catalog", {}).value();
    ASSERT_TRUE(migrate(*database));
    const ReplicaState expected{.id = 1, .objects = 5, .bytes = 50, .usage = Usage{4, 40}};
    EXPECT_EQ(*database->get(kSelfKey), encode(expected));
    EXPECT_EQ(*decode_usage(*database->get(usage_key("a/"))), (Usage{2, 20}));
    EXPECT_EQ(*decode_usage(*database->get(usage_key("b/"))), (Usage{1, 10}));
  }
}

TEST(Migrations, refuse_a_newer_catalog_without_changing_it) {
  kv::SimEngine engine([] { return std::uint64_t{1}; });
  const auto database = engine.open("/catalog", {}).value();
  const std::string self = encode(ReplicaState(), kFormat + 1) + "new fields";
  kv::Batch rows;
  rows.put(kSelfKey, self);
  ASSERT_TRUE(database->write(rows, kv::Durability::now));
  EXPECT_THAT(migrate(*database).error().to_string(), testing::HasSubstr("a newer release"));
  EXPECT_EQ(*database->get(kSelfKey), self);
}

}  // namespace
}  // namespace godwit::catalog
