// Tests switchovers and failovers to a store that rejects an object.
#include "group/follower.h"
#include "store/file/file_store.h"
#include "support/primary_fixture.h"

namespace godwit::group {
namespace {

/// The target nyc3 is a directory without `escape_keys`, which rejects the key "logs//today".
class RejectingTarget : public PrimaryReplicaTest {
 protected:
  RejectingTarget() {
    registry_.add(file::file_scheme());
    StoreSpec directory{.scheme = "file", .name = "nyc3", .prefix = "/nyc3"};
    directory.options["missing"] = "empty";
    std::vector<ReplicaStore> all;
    all.push_back(store_of("sgp1"));
    all.push_back({"nyc3", "nyc3", registry_.open(world_, directory).value()});
    all.push_back(store_of("fra1"));
    const GroupOptions options{.group = "g",
                               .data_dir = "/data",
                               .topology = Topology::primary_replica,
                               .primary = "sgp1"};
    auto opened = run(Group::open(context_, engine_, options, std::move(all))).value();
    group_ =
        run(PrimaryReplica::open(context_, *coordinator_, options_, std::move(opened))).value();
    wait(3s);
    EXPECT_TRUE(put("logs//today", "1"));
    EXPECT_TRUE(put("ordinary", "1"));
    wait(3s);
  }
};

TEST_F(RejectingTarget, a_plan_counts_the_object_that_the_new_primary_lacks) {
  for (const MoveKind kind : {MoveKind::switchover, MoveKind::failover}) {
    EXPECT_EQ(move({.kind = kind, .to = "nyc3", .dry_run = true}).value().lacking, 1U);
    EXPECT_EQ(move({.kind = kind, .to = "fra1", .dry_run = true}).value().lacking, 0U);
  }
}

TEST_F(RejectingTarget, a_switchover_fails_instead_of_losing_the_object) {
  EXPECT_FALSE(move({.kind = MoveKind::switchover, .to = "nyc3"}));
  EXPECT_EQ(get("logs//today"), "1");
}

TEST_F(RejectingTarget, a_dead_letter_is_forgotten_with_its_queue_while_a_retry_is_pending) {
  ReplicaSet& replicas = stores().replicas();
  Member& target = *replicas.find("nyc3").value();
  Follower& follower = replicas.follower(target, *replicas.find("sgp1").value()->replica);
  ASSERT_THAT(target.dead_letters, ElementsAre("logs//today"));
  // A delete from the feed does the same, but its retry takes no simulated time.
  const_cast<ReplicationQueue&>(follower.queue()).retry("logs//today");
  follower.set_retired(true);
  EXPECT_THAT(target.dead_letters, IsEmpty());
}

/// A `sync` group whose only target rejects the key "logs//today".
class RejectedWrite : public PrimaryReplicaTest {
 protected:
  RejectedWrite() {
    registry_.add(file::file_scheme());
    StoreSpec directory{.scheme = "file", .name = "nyc3", .prefix = "/nyc3"};
    directory.options["missing"] = "empty";
    std::vector<ReplicaStore> all;
    all.push_back(store_of("sgp1"));
    all.push_back({"nyc3", "nyc3", registry_.open(world_, directory).value()});
    const GroupOptions options{.group = "g",
                               .data_dir = "/data",
                               .topology = Topology::primary_replica,
                               .primary = "sgp1",
                               .mode = Mode::sync};
    auto opened = run(Group::open(context_, engine_, options, std::move(all))).value();
    group_ =
        run(PrimaryReplica::open(context_, *coordinator_, options_, std::move(opened))).value();
    wait(10s);
  }
};

TEST_F(RejectedWrite, is_never_readable_and_can_be_deleted) {
  EXPECT_FALSE(put("logs//today", "1"));
  EXPECT_TRUE(put("ordinary", "1"));
  wait(10min);
  EXPECT_EQ(get("logs//today"), "unavailable");
  EXPECT_EQ(get("ordinary"), "1");
  EXPECT_TRUE(remove("logs//today"));
  EXPECT_EQ(get("logs//today"), "not_found");
}

}  // namespace
}  // namespace godwit::group
