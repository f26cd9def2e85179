#include "group/body_cache.h"

#include <gtest/gtest.h>

#include "support/run_task.h"
#include "support/sim/sim_world.h"

namespace godwit::log {
namespace {

/// Returns its bytes, and then fails, like a body that is verified at its end.
struct DamagedBody final : Body {
  explicit DamagedBody(std::string bytes) : inner(std::move(bytes)) {}
  Task<std::size_t> read(MutableByteSpan into) override {
    GODWIT_CO_TRY(const std::size_t count, co_await inner.read(into));
    if (count == 0) co_return fail(Code::corrupted, "damaged");
    co_return count;
  }
  MemoryBody inner;
};

class Cache : public testing::Test {
 protected:
  static constexpr Bytes kSize = 10 * kKiB;

  static format::Body body(char id, Bytes size = kSize) {
    format::Body described;
    described.set_id(std::string(1, id));
    described.set_size(size);
    return described;
  }
  GetResult begin_read(char id, Bytes size = kSize) {
    GetResult object{.body = std::make_unique<MemoryBody>(std::string(size, id))};
    cache.fill_from(body(id, size), object);
    return object;
  }
  Result<std::string> finish(const GetResult& object) {
    return test::run_task(world, read_all(*object.body, kGiB));
  }
  void fill(std::string_view ids) {
    for (const char id : ids) EXPECT_EQ(finish(begin_read(id)), std::string(kSize, id));
  }
  std::string cached(std::string ids) {
    std::erase_if(ids, [this](char id) { return !cache.open(body(id), {}); });
    return ids;
  }

  SimWorld world{1};
  BodyCache cache{45 * kKiB};
};

TEST_F(Cache, serves_a_body_and_its_ranges_after_a_complete_read) {
  const GetResult first = begin_read('a');
  EXPECT_EQ(cached("a"), "");
  ASSERT_TRUE(finish(first));
  EXPECT_EQ(finish(cache.open(body('a'), {}).value()), std::string(kSize, 'a'));
  EXPECT_EQ(finish(cache.open(body('a'), ByteRange{kSize - 2, 9}).value()), "aa");
  ReplicationMetrics metrics;
  cache.add_counts(metrics);
  EXPECT_EQ(metrics.cache_hits, 2U);
  EXPECT_EQ(metrics.cache_misses, 1U);
}

TEST_F(Cache, evicts_the_body_that_was_read_least_recently) {
  fill("abcd");
  EXPECT_EQ(cached("a"), "a");
  fill("e");
  EXPECT_EQ(cached("abcde"), "acde");
}

TEST_F(Cache, keeps_no_large_body_and_no_damaged_one) {
  ASSERT_TRUE(finish(begin_read('a', 12 * kKiB)));
  GetResult damaged{.body = std::make_unique<DamagedBody>(std::string(kSize, 'b'))};
  cache.fill_from(body('b'), damaged);
  EXPECT_FALSE(finish(damaged));
  EXPECT_EQ(cached("ab"), "");
}

TEST_F(Cache, counts_the_memory_of_slow_readers) {
  fill("ab");
  std::vector<GetResult> slow;
  for (const char id : {'a', 'b'}) slow.push_back(cache.open(body(id), {}).value());
  for (const char id : {'c', 'd'}) slow.push_back(begin_read(id));
  fill("e");
  EXPECT_EQ(cached("e"), "");
  EXPECT_EQ(finish(slow.front()), std::string(kSize, 'a'));
  slow.clear();
  fill("e");
  EXPECT_EQ(cached("e"), "e");
}

}  // namespace
}  // namespace godwit::log
