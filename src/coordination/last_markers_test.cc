#include "coordination/last_markers.h"

#include <gtest/gtest.h>

#include <filesystem>

#include "support/fake_world.h"
#include "support/run_task.h"

namespace godwit {
namespace {

using namespace std::chrono_literals;
namespace fs = std::filesystem;

Task<std::string> succeed_at(std::string location) { co_return location; }
Task<std::string> fail_with(Outcome outcome) {
  co_return fail(Error(Code::timed_out, "no answer").with(outcome));
}

class LastMarkersTest : public testing::Test {
 protected:
  LastMarkersTest() { markers_ = open().value(); }

  Result<std::unique_ptr<LastMarkers>> open() {
    return test::run_task(
        world_, LastMarkers::open(
                    world_, {.directory = directory_, .group = "g", .late_write_window = 1min}));
  }
  /// Restarts as if after kill -9.
  void restart() {
    markers_.reset();
    markers_ = open().value();
  }
  Result<void> mark(std::uint64_t above = 0) {
    NextMarker next{.store = "a", .above = above, .put = [this](std::uint64_t number) {
                      sent_ = number;
                      return outcome_ ? fail_with(*outcome_) : succeed_at("disk");
                    }};
    return test::run_task(world_, markers_->mark(std::move(next)));
  }
  [[nodiscard]] Continuity continuity_of(const std::optional<std::uint64_t>& number) const {
    return godwit::continuity_of(markers_->of("a"), number);
  }
  void wait(Duration duration) {
    ASSERT_TRUE(test::run_task(world_, Context(world_).sleep(duration)));
  }

  test::FakeWorld world_;
  std::string directory_ = world_.path("data");
  std::unique_ptr<LastMarkers> markers_;
  std::uint64_t sent_ = 0;
  std::optional<Outcome> outcome_;
};

TEST_F(LastMarkersTest, a_store_is_unchanged_while_it_holds_the_last_marker) {
  EXPECT_EQ(continuity_of(std::nullopt), Continuity::unknown);
  for (int i = 0; i < 3; ++i) ASSERT_TRUE(mark());
  EXPECT_EQ(sent_, 3U);
  EXPECT_EQ(continuity_of(3), Continuity::same);
  EXPECT_EQ(continuity_of(2), Continuity::rolled_back);
  EXPECT_EQ(continuity_of(std::nullopt), Continuity::rolled_back);
  EXPECT_EQ(continuity_of(4), Continuity::ahead);
}

TEST_F(LastMarkersTest, markers_survive_a_process_crash) {
  for (int i = 0; i < 3; ++i) ASSERT_TRUE(mark());
  restart();
  EXPECT_EQ(markers_->of("a"), (LastMarker{.location = "disk", .confirmed = 3, .sent = 3}));
  ASSERT_TRUE(mark());
  EXPECT_EQ(sent_, 4U);
}

TEST_F(LastMarkersTest, an_in_doubt_marker_may_overwrite_a_later_marker_for_a_while) {
  ASSERT_TRUE(mark());
  outcome_ = Outcome::unknown;
  ASSERT_FALSE(mark());
  outcome_.reset();
  ASSERT_TRUE(mark());
  EXPECT_EQ(continuity_of(2), Continuity::same)
      << "the second marker was applied late and overwrote the third";
  EXPECT_EQ(continuity_of(std::nullopt), Continuity::rolled_back);
  wait(2min);
  ASSERT_TRUE(mark());
  EXPECT_EQ(continuity_of(3), Continuity::rolled_back);
}

TEST_F(LastMarkersTest, an_in_doubt_marker_is_remembered_after_a_clean_restart) {
  ASSERT_TRUE(mark());
  outcome_ = Outcome::unknown;
  ASSERT_FALSE(mark());
  ASSERT_TRUE(test::run_task(world_, markers_->close()));
  restart();
  outcome_.reset();
  ASSERT_TRUE(mark());
  EXPECT_EQ(continuity_of(2), Continuity::same);
}

TEST_F(LastMarkersTest, a_failed_marker_write_may_have_been_applied) {
  ASSERT_TRUE(mark());
  outcome_ = Outcome::not_applied;
  ASSERT_FALSE(mark());
  const std::uint64_t failed = sent_;
  EXPECT_EQ(continuity_of(failed), Continuity::same);
  outcome_.reset();
  ASSERT_TRUE(mark());
  restart();
  EXPECT_EQ(continuity_of(sent_), Continuity::same);
  EXPECT_GT(sent_, failed);
}

TEST_F(LastMarkersTest, numbering_continues_above_another_nodes_marker) {
  ASSERT_TRUE(mark(500));
  EXPECT_EQ(sent_, 501U);
}

TEST_F(LastMarkersTest, a_copy_of_a_directory_in_use_is_detected) {
  ASSERT_TRUE(mark());
  fs::copy(directory_, world_.path("copy"), fs::copy_options::recursive);
  const std::string original = std::exchange(directory_, world_.path("copy"));
  EXPECT_TRUE(open().value()->is_copy());
  directory_ = original;
  restart();
  EXPECT_FALSE(markers_->is_copy());
}

TEST_F(LastMarkersTest, a_directory_may_move_when_its_node_has_ended) {
  ASSERT_TRUE(mark());
  ASSERT_TRUE(test::run_task(world_, markers_->close()));
  fs::copy(directory_, world_.path("copy"), fs::copy_options::recursive);
  directory_ = world_.path("copy");
  restart();
  EXPECT_FALSE(markers_->is_copy());
  EXPECT_EQ(continuity_of(1), Continuity::same);
}

TEST_F(LastMarkersTest, a_damaged_file_is_rejected_with_a_remedy) {
  ASSERT_TRUE(mark());
  world_.write("data/markers-g", "godwit-markers 1 00000000\n{}");
  const auto refused = open();
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code(), Code::corrupted);
  EXPECT_NE(refused.error().hint().find("move the file away"), std::string::npos);
}

}  // namespace
}  // namespace godwit
