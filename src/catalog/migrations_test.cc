#include "catalog/migrations.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <array>
#include <random>

#include "catalog/rows.h"
#include "support/sim/sim_engine.h"

namespace godwit::catalog {
namespace {

Result<void> put_row(kv::Database& database, const std::string& key, const std::string& value,
                     kv::Durability durability) {
  kv::Batch batch;
  batch.put(key, value);
  return database.write(batch, durability);
}

Result<void> add_usage_rows(kv::Database& database, ReplicaState& self) {
  self.usage = {3, 30};
  GODWIT_CHECK(put_row(database, usage_key("a/"), encode(Usage{2, 20}), kv::Durability::later));
  return put_row(database, usage_key("b/"), encode(Usage{1, 10}), kv::Durability::later);
}

/// Depends on the previous step, and gives a wrong result if applied twice.
Result<void> count_objects(kv::Database& /*database*/, ReplicaState& self) {
  self.objects += self.usage.objects;
  return {};
}

constexpr std::array<Migration, 2> kSteps{add_usage_rows, count_objects};

TEST(Migrations, survive_a_power_loss_at_any_step) {
  bool has_crashed = true;
  for (unsigned crash_at = 1; has_crashed; ++crash_at) {
    SCOPED_TRACE(crash_at);
    kv::SimEngine engine{std::mt19937_64(crash_at)};
    auto database = engine.open("/catalog", {}).value();
    const std::string old = encode(ReplicaState{.id = 1}, kFormat - 2);
    ASSERT_TRUE(put_row(*database, kSelfKey, old, kv::Durability::now));
    unsigned calls = 0;
    engine.on_call([&] {
      if (++calls == crash_at) engine.crash(Crash::power);
    });
    has_crashed = !migrate(*database, kSteps);
    engine.on_call([] {});
    database.reset();
    engine.restart();
    database = engine.open("/catalog", {}).value();
    ASSERT_TRUE(migrate(*database, kSteps));
    const ReplicaState expected{.id = 1, .objects = 3, .usage = {3, 30}};
    EXPECT_EQ(*database->get(kSelfKey), encode(expected));
    EXPECT_EQ(*decode_usage(*database->get(usage_key("a/"))), (Usage{2, 20}));
    EXPECT_EQ(*decode_usage(*database->get(usage_key("b/"))), (Usage{1, 10}));
  }
}

TEST(Migrations, refuse_an_unknown_format_without_changing_the_catalog) {
  kv::SimEngine engine([] { return std::uint64_t{1}; });
  const auto database = engine.open("/catalog", {}).value();
  for (const auto& [format, hint] :
       {std::pair(kFormat + 1, "a newer release"), std::pair(kFormat - 3, "replace the node")}) {
    const std::string self = encode(ReplicaState(), format) + "other fields";
    ASSERT_TRUE(put_row(*database, kSelfKey, self, kv::Durability::now));
    EXPECT_THAT(migrate(*database, kSteps).error().to_string(), testing::HasSubstr(hint));
    EXPECT_EQ(*database->get(kSelfKey), self);
  }
}

}  // namespace
}  // namespace godwit::catalog
