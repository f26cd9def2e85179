// Buckets whose names are in the home group, and whose data is in a location (decision 73).
#include <algorithm>

#include "sim/swarm/script_fixture.h"

namespace godwit::swarm {
namespace {

using namespace std::chrono_literals;

constexpr const char* kLocation = sim::Cluster::kGroup;

Request creation(const char* location, const char* lock = "") {
  return {.verb = Verb::create_bucket, .bucket = "new", .value = lock, .location = location};
}

class Locations : public ScriptedTest {
 protected:
  /// Does only the first step of a creation.
  void create_without_pointer(const replica::CreateBucket& request) {
    ASSERT_TRUE(result_of(primary_node().replicas().apply(context_, "new/", request, {})));
  }

  /// Gives the name "new" to a bucket in another group while "c" is frozen. Returns the status of
  /// the first request that "c" then serves.
  Status send_after_move(const char* from, const char* to, Request request) {
    must(creation(from));
    settle();
    cluster_.freeze(node("c"), 30s);
    wait(10s);
    must({Verb::delete_bucket, "new"});
    must(creation(to));
    must({Verb::put, "new", "k", "", "moved"});
    const Status status = send(std::move(request), "c").status;
    settle();
    EXPECT_EQ(send({Verb::remove, "new", "k"}, "c").status, Status::ok);
    must({Verb::delete_bucket, "new"});
    return status;
  }
};
INSTANTIATE_TEST_SUITE_P(, Locations, testing::Values(Variant{.is_location = true}),
                         testing::PrintToStringParamName());

TEST_P(Locations, an_interrupted_creation_does_not_decide_on_object_lock) {
  for (const bool had_lock : {true, false}) {
    create_without_pointer({.has_lock = had_lock});
    must(creation(kLocation, had_lock ? "" : kWithLock));
    EXPECT_EQ(send({Verb::get_lock, "new"}).status, had_lock ? Status::refused : Status::ok);
    must({Verb::delete_bucket, "new"});
  }
}

TEST_P(Locations, a_creation_never_replaces_the_bucket_of_a_successful_rival) {
  for (Duration lead = 0ms; lead < 800ms; lead += 50ms) {
    start(creation(kLocation, kWithLock));
    wait(lead);
    send(creation(kLocation), "b");
    finish();
    must(creation(kLocation));
    send({Verb::get_lock, "new"});
    must({Verb::delete_bucket, "new"});
  }
}

TEST_P(Locations, a_node_without_the_pointer_does_not_fall_back_to_the_home_group) {
  ASSERT_EQ(send(creation(kLocation), "c").status, Status::ok);
  must({Verb::delete_bucket, "new"});
  settle();
  set_reachable("c", false);
  must(creation(kLocation));
  EXPECT_EQ(send({Verb::head_bucket, "new"}, "c").status, Status::failed);
}

TEST_P(Locations, a_name_that_has_moved_does_not_look_empty) {
  for (const Verb verb : {Verb::get, Verb::list_versions, Verb::remove}) {
    EXPECT_NE(send_after_move(kLocation, "", {verb, "new", "k"}), Status::refused);
    EXPECT_NE(send_after_move("", kLocation, {verb, "new", "k"}), Status::refused);
  }
}

TEST_P(Locations, a_name_that_has_moved_does_not_look_deleted) {
  EXPECT_EQ(send_after_move(kLocation, "", {Verb::delete_bucket, "new"}), Status::failed);
}

// The home group is often idle, so no later write makes its nodes report their positions again.
TEST_P(Locations, an_idle_group_reports_no_lag_after_a_power_loss) {
  const auto has_no_lag = [&] {
    const GroupStatus home = node("c").home.replicas().status();
    return std::ranges::all_of(home.targets, &TargetStatus::caught_up);
  };
  for (int round = 0; round < 4; ++round) {
    must(creation(kLocation));
    must({Verb::delete_bucket, "new"});
    wait(1s);
    run(cluster_.kill(node("c"), Crash::power));
    run(cluster_.start(node("c")));
    ASSERT_TRUE(until(has_no_lag, 30s));
  }
}

}  // namespace
}  // namespace godwit::swarm
