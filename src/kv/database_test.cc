#include "kv/database.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <functional>
#include <memory>

#include "kv/rocks_engine.h"
#include "kv/sim_engine.h"

namespace godwit::kv {
namespace {

/// A database implementation (RocksDB or simulated) to test against the contract of database.h.
struct EngineCase {
  std::string name;
  std::function<std::unique_ptr<Engine>()> make;
};

class DatabaseContract : public testing::TestWithParam<EngineCase> {
 protected:
  void SetUp() override {
    std::filesystem::remove_all(root());
    engine_ = GetParam().make();
    database_ = engine_->open(directory(), {}).value();
  }
  void TearDown() override {
    database_.reset();
    std::filesystem::remove_all(root());
  }
  [[nodiscard]] static std::string root() {
    return testing::TempDir() + "kv-" + std::to_string(::getpid());
  }
  [[nodiscard]] static std::string directory() {
    return root() + "/" + testing::UnitTest::GetInstance()->current_test_info()->name();
  }
  void reopen() {
    database_.reset();
    database_ = engine_->open(directory(), {}).value();
  }

  std::unique_ptr<Engine> engine_;
  std::unique_ptr<Database> database_;
};

Batch rows(const std::vector<Row>& all) {
  Batch batch;
  for (const Row& row : all) batch.put(row.key, row.value);
  return batch;
}

TEST_P(DatabaseContract, get_returns_the_last_put_or_nothing) {
  ASSERT_TRUE(database_->write(rows({{"a", "1"}, {"b", ""}}), Durability::later));
  ASSERT_TRUE(database_->write(rows({{"a", "2"}}), Durability::now));
  EXPECT_EQ(database_->get("a").value(), "2");
  EXPECT_EQ(database_->get("b").value(), "");
  EXPECT_EQ(database_->get("c").value(), std::nullopt);
}

TEST_P(DatabaseContract, a_batch_applies_changes_in_order) {
  ASSERT_TRUE(database_->write(rows({{"a", "1"}, {"b", "1"}, {"c", "1"}}), Durability::later));
  Batch batch;
  batch.put("b5", "new");
  batch.erase_range("a", "c");
  batch.put("b", "2");
  batch.erase("c");
  batch.erase("nothing");
  ASSERT_TRUE(database_->write(batch, Durability::later));
  EXPECT_EQ(database_->scan({}).value(), (std::vector<Row>{{"b", "2"}}));
}

TEST_P(DatabaseContract, single_delete_removes_a_row_that_was_put_once) {
  ASSERT_TRUE(database_->write(rows({{"a", "1"}, {"b", "1"}}), Durability::later));
  Batch batch;
  batch.single_delete("a");
  batch.single_delete("nothing");
  batch.put("c", "1");
  batch.single_delete("c");
  ASSERT_TRUE(database_->write(batch, Durability::now));
  EXPECT_EQ(database_->scan({}).value(), (std::vector<Row>{{"b", "1"}}));
  reopen();
  EXPECT_EQ(database_->scan({}).value(), (std::vector<Row>{{"b", "1"}}));
}

TEST_P(DatabaseContract, scan_is_in_byte_order_and_within_its_bounds) {
  const std::string high = "\xff";
  ASSERT_TRUE(
      database_->write(rows({{high, "4"}, {"b", "3"}, {std::string("a\0", 2), "2"}, {"a", "1"}}),
                       Durability::later));
  EXPECT_EQ(database_->scan({.first = "a", .end = "b"}).value(),
            (std::vector<Row>{{"a", "1"}, {std::string("a\0", 2), "2"}}));
  EXPECT_EQ(database_->scan({.first = "b"}).value(), (std::vector<Row>{{"b", "3"}, {high, "4"}}));
  EXPECT_EQ(database_->scan({.max_rows = 1}).value(), (std::vector<Row>{{"a", "1"}}));
  EXPECT_EQ(database_->scan({.max_bytes = 1}).value().size(), 1U);
  EXPECT_TRUE(database_->scan({.first = "c", .end = "d"}).value().empty());
}

TEST_P(DatabaseContract, rows_survive_a_restart) {
  ASSERT_TRUE(database_->write(rows({{"a", "1"}}), Durability::later));
  reopen();
  EXPECT_EQ(database_->get("a").value(), "1");
}

TEST_P(DatabaseContract, the_cache_returns_the_current_row) {
  ASSERT_TRUE(database_->write(rows({{"b", "old"}}), Durability::now));
  reopen();
  EXPECT_EQ(database_->get_cached("b").value_or(Database::Cached{"old"}).value, "old");
  ASSERT_TRUE(database_->write(rows({{"b", "new"}}), Durability::now));
  EXPECT_EQ(database_->get_cached("b").value().value, "new");
  Batch gone;
  gone.erase("b");
  ASSERT_TRUE(database_->write(gone, Durability::now));
  EXPECT_FALSE(database_->get_cached("b").value().value);
}

TEST_P(DatabaseContract, a_row_that_is_not_cached_is_neither_absent_nor_outdated) {
  constexpr int kRows = 20'000;
  const auto key = [](int i) { return std::to_string(i) + std::string(100, 'b'); };
  // Each round leaves a table with many index partitions and blocks, and some values in blob files.
  const auto value = [](int i, char round) {
    return std::string(i % 1000 == 0 ? 20'000 : 50, round);
  };
  for (const char round : {'1', '2'}) {
    Batch batch;
    for (int i = 0; i < kRows; ++i) batch.put(key(i), value(i, round));
    ASSERT_TRUE(database_->write(batch, Durability::now));
    reopen();
  }
  for (int i = 0; i < kRows; ++i) {
    const Database::Cached current{value(i, '2')};
    ASSERT_EQ(database_->get_cached(key(i)).value_or(current).value, current.value) << i;
    if (i % 499 == 0) ASSERT_TRUE(database_->get(key(i)));
  }
}

TEST_P(DatabaseContract, a_directory_cannot_be_opened_twice) {
  const auto second = engine_->open(directory(), {});
  ASSERT_FALSE(second);
  EXPECT_EQ(second.error().code(), Code::precondition_failed);
  reopen();
}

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
    ASSERT_TRUE(database->write(rows({{"a", "1"}}), Durability::now));
    ASSERT_TRUE(database->write(rows({{"b", "1"}}), Durability::later));
    ASSERT_TRUE(database->write(rows({{"c", "1"}}), Durability::later));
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
  ASSERT_TRUE(database->write(rows({{"a", "1"}}), Durability::later));
  engine_.crash(Crash::process);
  engine_.restart();
  EXPECT_EQ(engine_.open("/d", {}).value()->get("a").value(), "1");
}

TEST_F(SimCrash, a_failed_write_may_reappear_after_a_restart) {
  draw_ = 0;  // fixes the simulator's random number, so that every possible fault occurs
  auto database = engine_.open("/d", {}).value();
  engine_.faults().write_error = 1;
  const auto failed = database->write(rows({{"a", "1"}}), Durability::now);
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
  ASSERT_FALSE(database->write(rows({{"a", "1"}}), Durability::now));
  engine_.faults().write_error = 0;
  ASSERT_TRUE(database->write(rows({{"b", "1"}}), Durability::now));
  engine_.crash(Crash::process);
  engine_.restart();
  EXPECT_EQ(engine_.open("/d", {}).value()->scan({}).value(), (std::vector<Row>{{"b", "1"}}));
}

}  // namespace
}  // namespace godwit::kv
