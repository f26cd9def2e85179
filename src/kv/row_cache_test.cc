#include "kv/row_cache.h"

#include <gtest/gtest.h>

#include <map>
#include <random>

namespace godwit::kv {
namespace {

Batch put_of(const std::string& key, const std::string& value) {
  Batch batch;
  batch.put(key, value);
  return batch;
}

TEST(RowCache, keeps_rows_and_their_absence) {
  RowCache cache(kMiB);
  const auto ticket = cache.reserve("a");
  EXPECT_FALSE(cache.find("a"));
  cache.fill("a", ticket, "1");
  cache.fill("b", cache.reserve("b"), std::nullopt);
  EXPECT_EQ(cache.find("a").value().value, "1");
  EXPECT_EQ(cache.find("b").value().value, std::nullopt);
}

TEST(RowCache, ignores_a_read_that_overlaps_a_write) {
  RowCache cache(kMiB);
  const Batch batch = put_of("a", "new");
  const auto before = cache.reserve("a");
  const auto write = cache.begin_write(batch);
  const auto during = cache.reserve("a");
  for (const auto ticket : {before, during}) cache.fill("a", ticket, "old");
  EXPECT_FALSE(cache.find("a"));
  cache.end_write(batch, write, {});
  for (const auto ticket : {before, during}) cache.fill("a", ticket, "old");
  EXPECT_EQ(cache.find("a").value().value, "new");
}

TEST(RowCache, forgets_all_rows_after_a_failed_write) {
  RowCache cache(kMiB);
  cache.fill("b", cache.reserve("b"), "1");
  const Batch batch = put_of("a", "new");
  cache.end_write(batch, cache.begin_write(batch), fail(Code::precondition_failed, "fenced"));
  EXPECT_FALSE(cache.find("a"));
  EXPECT_FALSE(cache.find("b"));
}

TEST(RowCache, evicts_the_least_recently_used_row_and_keeps_no_large_one) {
  RowCache cache(64 * kKiB);
  for (int i = 0; i < 64; ++i) {
    const std::string key = std::to_string(i);
    cache.fill(key, cache.reserve(key), std::string(kKiB, 'v'));
    EXPECT_TRUE(cache.find("0"));
  }
  EXPECT_FALSE(cache.find("1"));
  EXPECT_TRUE(cache.find("63"));
  cache.fill("large", cache.reserve("large"), std::string(kKiB + 1, 'v'));
  EXPECT_FALSE(cache.find("large"));
}

/// A read or a write, which begins, takes effect in the database, and ends.
struct OverlappingCall {
  using Rows = std::map<std::string, std::string>;

  std::string key;
  Batch batch = {};  ///< empty for a read
  int steps = 0;
  RowCache::Ticket ticket = 0;
  std::optional<std::string> value = {};

  void step(RowCache& cache, Rows& rows) {
    if (++steps == 1) ticket = batch.empty() ? cache.reserve(key) : cache.begin_write(batch);
    if (steps == 2) execute(rows);
    if (steps == 3)
      batch.empty() ? cache.fill(key, ticket, value) : cache.end_write(batch, ticket, {});
  }

  void execute(Rows& rows) {
    if (rows.contains(key)) value = rows.at(key);
    for (const Batch::Change& change : batch.changes()) {
      if (change.kind == Batch::Kind::put) rows[change.key] = change.value;
      if (change.kind == Batch::Kind::erase) rows.erase(change.key);
      if (change.kind == Batch::Kind::erase_range) rows.clear();
    }
  }
};

TEST(RowCache, agrees_with_the_database_after_each_step_of_overlapping_calls) {
  std::mt19937 random(1);
  const std::array<std::string, 4> keys{"a", "b", "c", "d"};
  RowCache cache(640);  // three rows
  OverlappingCall::Rows rows;
  std::array<std::optional<OverlappingCall>, 3> calls;
  int hits = 0;
  for (int i = 0; i < 100'000; ++i) {
    std::optional<OverlappingCall>& call = calls[random() % calls.size()];
    if (!call || call->steps == 3) {
      call = {keys[random() % keys.size()]};
      while (random() % 3 == 0) call->batch.put(keys[random() % keys.size()], std::to_string(i));
      if (random() % 8 == 0) call->batch.erase(call->key);
      if (random() % 32 == 0) call->batch.erase_range("a", "z");
    }
    call->step(cache, rows);
    for (const std::string& key : keys) {
      const auto cached = cache.find(key);
      if (!cached) continue;
      ++hits;
      ASSERT_EQ(cached->value, rows.contains(key) ? std::optional(rows.at(key)) : std::nullopt);
    }
  }
  EXPECT_GT(hits, 10'000);
}

}  // namespace
}  // namespace godwit::kv
