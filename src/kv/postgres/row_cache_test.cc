#include "kv/postgres/row_cache.h"

#include <gtest/gtest.h>

namespace godwit::kv::postgres {
namespace {

NetChanges put_of(const std::string& key, const std::string& value) {
  Batch batch;
  batch.put(key, value);
  return NetChanges(batch);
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
  const NetChanges changes = put_of("a", "new");
  const auto before = cache.reserve("a");
  cache.begin_write(changes);
  const auto during = cache.reserve("a");
  for (const auto ticket : {before, during}) cache.fill("a", ticket, "old");
  EXPECT_FALSE(cache.find("a"));
  cache.end_write({});
  for (const auto ticket : {before, during}) cache.fill("a", ticket, "old");
  EXPECT_EQ(cache.find("a").value().value, "new");
}

TEST(RowCache, forgets_all_rows_after_a_failed_write) {
  RowCache cache(kMiB);
  cache.fill("b", cache.reserve("b"), "1");
  const NetChanges changes = put_of("a", "new");
  cache.begin_write(changes);
  cache.end_write(fail(Code::precondition_failed, "fenced"));
  EXPECT_FALSE(cache.find("a"));
  EXPECT_FALSE(cache.find("b"));
}

TEST(RowCache, evicts_the_least_recently_used_row) {
  RowCache cache(3 * kKiB);
  for (const char* const key : {"a", "b", "c"}) {
    cache.fill(key, cache.reserve(key), std::string(kKiB, 'v'));
    EXPECT_TRUE(cache.find("a"));
  }
  EXPECT_FALSE(cache.find("b"));
  EXPECT_TRUE(cache.find("c"));
}

}  // namespace
}  // namespace godwit::kv::postgres
