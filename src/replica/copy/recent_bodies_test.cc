#include "replica/copy/recent_bodies.h"

#include <gtest/gtest.h>

#include "replica/format/version_key.h"
#include "store/memory/memory_store.h"
#include "support/run_task.h"
#include "support/sim/sim_world.h"

namespace godwit::replica {
namespace {

class RecentBodiesTest : public testing::Test {
 protected:
  static constexpr catalog::Dot kWrite{1, 1};

  static std::unique_ptr<Store> open_empty_store(World& world) {
    StoreRegistry registry;
    registry.add(memory_scheme());
    return registry.open(world, {.scheme = "memory", .name = "a"}).value();
  }
  std::shared_ptr<Spool> open_spool(Bytes size) {
    return test::run_task(world_, space_.open_spool(size)).value();
  }
  /// Adds the object "k", with one spool for each piece.
  void add(const std::vector<std::string>& pieces) {
    KeptObject kept{.object = std::make_shared<PushedObject>()};
    for (const std::string& piece : pieces) {
      const auto spool = open_spool(piece.size());
      EXPECT_TRUE(world_.run(spool->append(as_bytes(piece))));
      kept.spools.push_back(spool);
    }
    bodies_.add("k", kWrite, kept, "etag", world_.mono_now());
  }
  /// Returns the body, or the error code. The store is empty, so it returns "not_found".
  std::string read(std::optional<catalog::Dot> write, const GetOptions& options = {}) {
    const auto got = test::run_task(world_, bodies_.get(context_, "k", write, options));
    const auto text =
        got ? test::run_task(world_, read_all(*got->body, kGiB)) : std::unexpected(got.error());
    return text ? *text : std::string(to_string(text.error().code()));
  }

  SimWorld world_{1};
  const Context context_{world_};
  const std::unique_ptr<Store> store_ = open_empty_store(world_);
  BodySpace space_{world_, "/", {.disk = BodySpace::kMinFileSize}};
  RecentBodies bodies_{*store_};
};

TEST_F(RecentBodiesTest, a_range_can_span_chunks_and_parts) {
  add({std::string(Spool::kChunkSize - 1, '-') + "abc", "", "de", "fg"});
  EXPECT_EQ(read(kWrite, {.range = ByteRange{Spool::kChunkSize - 2, 7}}), "-abcdef");
  EXPECT_EQ(read(kWrite, {.range = ByteRange{Spool::kChunkSize + 3, 100}}), "efg");
}

TEST_F(RecentBodiesTest, any_other_read_reaches_the_store) {
  add({"body"});
  EXPECT_EQ(read(kWrite, {.if_match = "etag"}), "body");
  EXPECT_EQ(read(kWrite, {.if_match = "other"}), "not_found");
  EXPECT_EQ(read(catalog::Dot{1, 2}), "not_found");
  EXPECT_EQ(read(std::nullopt), "not_found");
}

TEST_F(RecentBodiesTest, an_older_version_is_not_confused_with_another_of_the_same_etag) {
  const std::string older = version_key("k", version_id({.dot = {1, 2}, .time = {2}}));
  MemoryBody stored("-");
  const auto put = test::run_task(world_, store_->put(context_, older, {&stored, 1}, {}));
  for (const std::uint64_t number : {1U, 2U}) {
    PushedObject object{.body = std::to_string(number)};
    object.metadata.user[kVersionMetadata] = Version{1, {number}, "a"}.to_text();
    bodies_.add("k", {1, number}, {std::make_shared<PushedObject>(object)}, put->etag, {});
  }
  const auto got = test::run_task(world_, bodies_.get(context_, older, catalog::Dot{1, 3}, {}));
  EXPECT_EQ(test::run_task(world_, read_all(*got->body, kKiB)).value(), "2");
}

TEST_F(RecentBodiesTest, a_body_takes_space_until_no_node_needs_it) {
  add({std::string(kKiB, 'x')});
  bodies_.release([](catalog::Dot) { return true; });
  EXPECT_FALSE(open_spool(BodySpace::kMinFileSize - kKiB));
  bodies_.release([](catalog::Dot) { return false; });
  EXPECT_TRUE(open_spool(BodySpace::kMinFileSize - kKiB));
}

TEST_F(RecentBodiesTest, a_body_that_is_too_long_cannot_overwrite_its_neighbour) {
  const auto first = open_spool(1);
  add({"body"});
  EXPECT_TRUE(world_.run(first->append(as_bytes(std::string(100, 'x')))));
  EXPECT_FALSE(first->is_complete());
  EXPECT_EQ(read(kWrite), "body");
}

}  // namespace
}  // namespace godwit::replica
