#pragma once

#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <random>
#include <set>

#include "kv/database.h"

// The tests that every kv::Database passes. Include this file once per program.
// NOLINTBEGIN(misc-definitions-in-headers)
namespace godwit::kv {

/// A database implementation to test against the contract of kv/database.h.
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

inline Batch batch_of(const std::vector<Row>& all) {
  Batch batch;
  for (const Row& row : all) batch.put(row.key, row.value);
  return batch;
}

TEST_P(DatabaseContract, get_returns_the_last_put_or_nothing) {
  ASSERT_TRUE(database_->write(batch_of({{"a", "1"}, {"b", ""}}), Durability::later));
  ASSERT_TRUE(database_->write(batch_of({{"a", "2"}}), Durability::now));
  for (const char* const cache : {"warm", "cold"}) {
    EXPECT_EQ(database_->get("a").value(), "2") << cache;
    EXPECT_EQ(database_->get("b").value(), "") << cache;
    EXPECT_EQ(database_->get("c").value(), std::nullopt) << cache;
    reopen();
  }
}

TEST_P(DatabaseContract, a_batch_applies_changes_in_order) {
  ASSERT_TRUE(database_->write(batch_of({{"a", "1"}, {"b", "1"}, {"c", "1"}}), Durability::later));
  Batch batch;
  batch.put("b5", "new");
  batch.erase_range("a", "c");
  batch.put("b", "2");
  batch.erase("c");
  batch.erase("nothing");
  ASSERT_TRUE(database_->write(batch, Durability::later));
  EXPECT_EQ(database_->scan({}).value(), (std::vector<Row>{{"b", "2"}}));
  EXPECT_EQ(database_->get("b").value(), "2");
  for (const char* const key : {"a", "b5", "c"}) EXPECT_FALSE(database_->get(key).value()) << key;
}

TEST_P(DatabaseContract, single_delete_removes_a_row_that_was_put_once) {
  ASSERT_TRUE(database_->write(batch_of({{"a", "1"}, {"b", "1"}}), Durability::later));
  Batch batch;
  batch.single_delete("a");
  batch.single_delete("nothing");
  batch.put("c", "1");
  batch.single_delete("c");
  ASSERT_TRUE(database_->write(batch, Durability::now));
  EXPECT_EQ(database_->scan({}).value(), (std::vector<Row>{{"b", "1"}}));
  for (const char* const key : {"a", "c"}) EXPECT_FALSE(database_->get(key).value()) << key;
  reopen();
  EXPECT_EQ(database_->scan({}).value(), (std::vector<Row>{{"b", "1"}}));
}

TEST_P(DatabaseContract, scan_is_in_byte_order_and_within_its_bounds) {
  const std::string high = "\xff";
  ASSERT_TRUE(database_->write(
      batch_of({{high, "4"}, {"b", "3"}, {std::string("a\0", 2), "2"}, {"a", "1"}}),
      Durability::later));
  EXPECT_EQ(database_->scan({.first = "a", .end = "b"}).value(),
            (std::vector<Row>{{"a", "1"}, {std::string("a\0", 2), "2"}}));
  EXPECT_EQ(database_->scan({.first = "b"}).value(), (std::vector<Row>{{"b", "3"}, {high, "4"}}));
  EXPECT_EQ(database_->scan({.max_rows = 1}).value(), (std::vector<Row>{{"a", "1"}}));
  EXPECT_EQ(database_->scan({.max_bytes = 1}).value().size(), 1U);
  EXPECT_TRUE(database_->scan({.first = "c", .end = "d"}).value().empty());
}

TEST_P(DatabaseContract, rows_survive_a_restart) {
  ASSERT_TRUE(database_->write(batch_of({{"a", "1"}}), Durability::later));
  reopen();
  EXPECT_EQ(database_->get("a").value(), "1");
}

TEST_P(DatabaseContract, the_cache_returns_the_current_row) {
  ASSERT_TRUE(database_->write(batch_of({{"b", "old"}}), Durability::now));
  reopen();
  EXPECT_EQ(database_->get_cached("b").value_or(Database::Cached{"old"}).value, "old");
  ASSERT_TRUE(database_->write(batch_of({{"b", "new"}}), Durability::now));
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

TEST_P(DatabaseContract, a_walk_visits_exactly_the_rows_that_are_not_skipped) {
  std::mt19937 random(1);
  std::set<std::string> keys;
  for (int i = 0; i < 6000; ++i) {
    std::string key = "p/" + std::to_string(random() % 1500);
    for (auto length = random() % 5; length > 0; --length) key += "//a\0\xff"[random() % 5];
    keys.insert(key);
  }
  Batch batch = batch_of({{"o", ""}, {"q", ""}});
  for (const std::string& key : keys) batch.put(key, "");
  ASSERT_TRUE(database_->write(batch, Durability::later));
  // Each divisor makes the visitor stay in another share of the folders.
  for (const std::size_t divisor : {1U, 7U, 100'000U}) {
    const auto step_at = [divisor](std::string_view key) {
      const std::string_view folder = key.substr(0, key.find('/', 2) + 1);
      if (folder.empty() || std::hash<std::string_view>()(key) % divisor == 0) return WalkStep();
      return WalkStep::past_folder(folder);
    };
    std::vector<std::string> expected;
    for (auto at = keys.begin(); at != keys.end();) {
      expected.push_back(*at);
      at = keys.lower_bound(std::max(step_at(*at).skip_to, *at + '\0'));
    }
    std::vector<std::string> visited;
    ASSERT_TRUE(database_->walk("p", "q", [&](std::string_view key, std::string_view /*value*/) {
      visited.emplace_back(key);
      return step_at(key);
    }));
    EXPECT_EQ(visited, expected) << divisor;
  }
}

}  // namespace godwit::kv
// NOLINTEND(misc-definitions-in-headers)
