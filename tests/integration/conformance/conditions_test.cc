// Contract of conditional calls: exactly one racing call wins, and the losers change nothing.
#include "integration/conformance/fixture.h"

namespace godwit::conformance {
namespace {

class Conditions : public Conformance {
 protected:
  static PutOptions absent() {
    PutOptions options;
    options.condition = Condition::absent;
    return options;
  }
  static PutOptions matches(const std::string& etag) {
    PutOptions options;
    options.condition = Condition::matches;
    options.etag = etag;
    return options;
  }
  /// Returns true if the store checks with a HEAD those conditions that its service lacks.
  static bool emulates() { return GetParam() == Kind::service; }
};
GODWIT_CONFORMANCE(Conditions);

TEST_P(Conditions, put_if_absent_never_replaces) {
  ASSERT_TRUE(can().put_if_absent || emulates());
  PutOptions first = absent();
  first.metadata.user["who"] = "first";
  PutOptions second = absent();
  second.metadata.user["who"] = "second";
  EXPECT_TRUE(put("d/k", "first", first));
  for (const std::size_t size : {1UL, 1'000'000UL}) {
    const auto refused = put("d/k", std::string(size, 'x'), second);
    ASSERT_FALSE(refused);
    EXPECT_EQ(refused.error().code(), Code::precondition_failed) << refused.error().to_string();
  }
  EXPECT_EQ(get("d/k").value(), "first");
  EXPECT_EQ(head("d/k")->metadata.user.at("who"), "first");
  ASSERT_TRUE(remove("d/k"));
  EXPECT_TRUE(put("d/k", "again", absent()));
}

TEST_P(Conditions, put_if_match_replaces_just_that_version) {
  const std::string first = put("k", "one")->etag;
  if (!can().put_if_match && !emulates()) {
    EXPECT_EQ(put("k", "two", matches(first)).error().code(), Code::unsupported);
    EXPECT_EQ(get("k").value(), "one");
    return;
  }
  ASSERT_TRUE(put("k", "two", matches(first)));
  EXPECT_EQ(put("k", "three", matches(first)).error().code(), Code::precondition_failed);
  EXPECT_EQ(get("k").value(), "two");
}

TEST_P(Conditions, put_if_match_does_not_create_an_object) {
  const std::string etag = put("k", "one")->etag;
  ASSERT_TRUE(remove("k"));
  const auto refused = put("k", "two", matches(etag));
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code(),
            can().put_if_match || emulates() ? Code::precondition_failed : Code::unsupported)
      << refused.error().to_string();
  EXPECT_EQ(get("k").error().code(), Code::not_found);
}

TEST_P(Conditions, remove_if_match_removes_just_that_version) {
  const std::string first = put("k", "one")->etag;
  const std::string second = put("k", "two")->etag;
  if (!can().remove_if_match && !emulates()) {
    EXPECT_EQ(remove("k", first).error().code(), Code::unsupported);
    EXPECT_EQ(get("k").value(), "two");
    return;
  }
  const Result<void> removed = remove("k", first);
  const bool refused = !removed && removed.error().code() == Code::precondition_failed;
  EXPECT_TRUE(keeps(Law::removal_knows_the_version, refused && get("k").value_or("") == "two"));
  EXPECT_TRUE(remove("k", second));
  EXPECT_EQ(get("k").error().code(), Code::not_found);
  EXPECT_TRUE(remove("k", second)) << "deleting a missing object succeeds";
}

struct Race {
  int winners = 0;
  int losers = 0;
  std::string winner;
  std::string etag;
  std::vector<std::string> errors;
};

asio::awaitable<void> compete(Context context, Store& store, std::string bytes, PutOptions options,
                              Race& race) {
  Result<PutResult> stored = co_await put_object(context, store, "d/race", bytes, options);
  while (!stored && is_transient(stored.error())) {
    stored = co_await put_object(context, store, "d/race", bytes, options);
  }
  if (stored) {
    ++race.winners;
    race.winner = bytes;
    race.etag = stored->etag;
  } else if (stored.error().code() == Code::precondition_failed) {
    ++race.losers;
  } else {
    race.errors.push_back(stored.error().to_string());
  }
}

constexpr int kWriters = 8;

/// Races writers of different sizes, so that they finish in a different order than they start.
Task<void> hold_race(Context context, Store& store, PutOptions options, Race& race) {
  TaskGroup group(context.world().executor());
  for (int i = 0; i < kWriters; ++i) {
    const std::size_t size = i % 2 == 0 ? 10 : 400'000;
    std::string bytes = "writer " + std::to_string(i) + std::string(size, 'x');
    group.spawn(compete(context, store, std::move(bytes), options, race));
  }
  co_await group.join();
  co_return Result<void>();
}

TEST_P(Conditions, exactly_one_racing_create_wins) {
  if (!can().put_if_absent) return;
  for (int round = 0; round < 5; ++round) {
    Race race;
    ASSERT_TRUE(run(hold_race(context(), store(), absent(), race)));
    EXPECT_EQ(race.errors, std::vector<std::string>());
    EXPECT_EQ(race.winners, 1);
    EXPECT_EQ(race.losers, kWriters - 1);
    EXPECT_EQ(get("d/race").value(), race.winner);
    ASSERT_TRUE(remove("d/race"));
  }
}

TEST_P(Conditions, exactly_one_racing_replace_wins) {
  if (!can().put_if_match) return;  // rejection is tested above
  std::string etag = put("d/race", "start")->etag;
  bool all_told = true;
  for (int round = 0; round < 5; ++round) {
    Race race;
    ASSERT_TRUE(run(hold_race(context(), store(), matches(etag), race)));
    EXPECT_EQ(race.winners, 1);
    all_told = all_told && race.losers == kWriters - 1;
    EXPECT_EQ(get("d/race").value(), race.winner);
    // Overwrite the winner, or the next race, which reuses the bodies, could produce the same ETag.
    etag = put("d/race", "round " + std::to_string(round))->etag;
  }
  EXPECT_TRUE(all_told || may_leave_losers_in_doubt(GetParam()));
}

TEST_P(Conditions, a_copy_keeps_its_conditions_or_is_refused) {
  ASSERT_TRUE(put("from", "new"));
  ASSERT_TRUE(put("to", "old"));
  const auto refused = copy("from", "to", absent());
  ASSERT_FALSE(refused);
  EXPECT_TRUE(refused.error().code() == Code::precondition_failed ||
              refused.error().code() == Code::unsupported)
      << refused.error().to_string();
  EXPECT_EQ(get("to").value(), "old");
}

TEST_P(Conditions, a_copy_of_another_version_is_refused) {
  CopySource from = source("from");
  from.if_match = put("from", "one")->etag;
  if (!can().server_side_copy) return;  // rejection is tested in copy_test.cc
  ASSERT_TRUE(copy(from, "to"));
  ASSERT_TRUE(put("from", "second"));
  const auto copied = copy(from, "to");
  const bool refused = !copied && copied.error().code() == Code::precondition_failed;
  EXPECT_TRUE(keeps(Law::copy_knows_the_version, refused && get("to").value() == "one"));
}

}  // namespace
}  // namespace godwit::conformance
