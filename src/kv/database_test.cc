#include "kv/database.h"

#include "kv/rocks_engine.h"
#include "support/database_contract.h"
#include "support/sim/sim_engine.h"

namespace godwit::kv {
namespace {

INSTANTIATE_TEST_SUITE_P(
    Engines, DatabaseContract,
    testing::Values(
        EngineCase{"sim",
                   [] { return std::make_unique<SimEngine>([] { return std::uint64_t{7}; }); }},
        EngineCase{"rocksdb", [] { return std::make_unique<RocksEngine>(); }}),
    [](const auto& param) { return param.param.name; });

class SimCrash : public testing::Test {
 protected:
  std::uint64_t draw_ = 0;
  SimEngine engine_{[this] { return draw_; }};
};

TEST_F(SimCrash, a_power_loss_keeps_the_durable_and_a_prefix_of_the_rest) {
  for (draw_ = 0; draw_ < 3; ++draw_) {
    const std::string directory = "/d" + std::to_string(draw_);
    auto database = engine_.open(directory, {}).value();
    ASSERT_TRUE(database->write(batch_of({{"a", "1"}}), Durability::now));
    ASSERT_TRUE(database->write(batch_of({{"b", "1"}}), Durability::later));
    ASSERT_TRUE(database->write(batch_of({{"c", "1"}}), Durability::later));
    engine_.crash(Crash::power);
    EXPECT_FALSE(database->get("a"));
    engine_.restart();
    EXPECT_FALSE(database->get("a")) << "the handle belongs to the dead process";
    auto after = engine_.open(directory, {}).value();
    EXPECT_EQ(after->scan({}).value().size(), 1 + draw_);
  }
}

TEST_F(SimCrash, a_killed_process_loses_nothing_that_was_written) {
  auto database = engine_.open("/d", {}).value();
  ASSERT_TRUE(database->write(batch_of({{"a", "1"}}), Durability::later));
  engine_.crash(Crash::process);
  engine_.restart();
  EXPECT_EQ(engine_.open("/d", {}).value()->get("a").value(), "1");
}

TEST_F(SimCrash, a_failed_write_may_reappear_after_a_restart) {
  draw_ = 0;  // fixes the simulator's random number, so that every possible fault occurs
  auto database = engine_.open("/d", {}).value();
  engine_.faults().write_error = 1;
  const auto failed = database->write(batch_of({{"a", "1"}}), Durability::now);
  ASSERT_FALSE(failed);
  EXPECT_EQ(failed.error().outcome(), Outcome::unknown);
  EXPECT_EQ(database->get("a").value(), std::nullopt);
  engine_.crash(Crash::process);
  engine_.restart();
  EXPECT_EQ(engine_.open("/d", {}).value()->get("a").value(), "1");
}

TEST_F(SimCrash, a_failed_write_does_not_reappear_after_a_later_write) {
  draw_ = 0;
  auto database = engine_.open("/d", {}).value();
  engine_.faults().write_error = 1;
  ASSERT_FALSE(database->write(batch_of({{"a", "1"}}), Durability::now));
  engine_.faults().write_error = 0;
  ASSERT_TRUE(database->write(batch_of({{"b", "1"}}), Durability::now));
  engine_.crash(Crash::process);
  engine_.restart();
  EXPECT_EQ(engine_.open("/d", {}).value()->scan({}).value(), (std::vector<Row>{{"b", "1"}}));
}

}  // namespace
}  // namespace godwit::kv
