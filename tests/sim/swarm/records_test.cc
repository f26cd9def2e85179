// Changes of access keys and buckets take effect, and are pushed to the nodes.
#include <fmt/format.h>

#include "replica/format/bucket_record.h"
#include "sim/swarm/script_fixture.h"

namespace godwit::swarm {
namespace {

using namespace std::chrono_literals;

class PushedRecords : public ScriptedTest {
 protected:
  objects::AccessKeys& keys_at(const std::string& store) {
    return node(store).gateway->registry().keys();
  }
  bool accepts(const std::string& store, const std::string& id) {
    return std::ranges::count(keys_at(store).usable(), id, &objects::AccessKey::id) > 0;
  }
  asio::awaitable<void> create_key(std::string id) {
    EXPECT_TRUE(co_await keys_at(cluster_.primary()).create(id, ""));
  }
  asio::awaitable<void> create_keys(int count) {
    TaskGroup requests(world_.executor());
    for (int i = 0; i < count; ++i) requests.spawn(create_key(fmt::format("user{}", i)));
    co_await requests.join();
  }
  Bytes idle_traffic() {
    settle();
    const Bytes before = cluster_.network().traffic();
    wait(5s);
    return cluster_.network().traffic() - before;
  }
};
INSTANTIATE_TEST_SUITE_P(, PushedRecords, testing::Values(Variant{.mode = Mode::semi_sync}),
                         testing::PrintToStringParamName());

TEST_P(PushedRecords, new_keys_neither_delay_a_revocation_nor_cause_idle_traffic) {
  run(create_key("leaked"));
  const Bytes with_one_key = idle_traffic();
  ASSERT_TRUE(accepts("b", "leaked"));
  run(create_keys(40));
  ASSERT_TRUE(result_of(keys_at("a").revoke("leaked")));
  wait(500ms);
  EXPECT_FALSE(accepts("b", "leaked"));
  EXPECT_FALSE(accepts("c", "leaked"));
  EXPECT_TRUE(accepts("c", "user39"));
  EXPECT_LT(idle_traffic(), with_one_key * 5 / 4);
}

TEST_P(PushedRecords, idle_nodes_neither_fetch_nor_parse_the_settings_of_buckets) {
  const Bytes with_one_bucket = idle_traffic();
  for (int i = 0; i < 40; ++i) must({Verb::create_bucket, fmt::format("team-{}", i)});
  settle();
  const objects::Buckets& buckets = node("b").gateway->registry().buckets();
  const std::uint64_t generation = buckets.generation();
  EXPECT_GE(generation, 40U);
  EXPECT_LT(idle_traffic(), with_one_bucket * 5 / 4);
  EXPECT_EQ(buckets.generation(), generation);
}

TEST_P(PushedRecords, a_returning_primary_learns_what_changed_in_the_next_epoch) {
  run(create_key("leaked"));
  must({Verb::create_bucket, "old"});
  settle();
  fail_over();
  ASSERT_TRUE(result_of(keys_at(cluster_.primary()).revoke("leaked")));
  must({Verb::delete_bucket, "old"});
  wait(1s);
  EXPECT_FALSE(accepts("b", "leaked"));
  EXPECT_FALSE(accepts("c", "leaked"));
  bring_back();
  EXPECT_FALSE(accepts("a", "leaked"));
  EXPECT_FALSE(node("a").gateway->registry().buckets().records().contains("old"));
}

TEST_P(PushedRecords, a_key_that_is_rolled_back_is_never_accepted) {
  settle();
  isolate_only_a();
  EXPECT_FALSE(result_of(keys_at("a").create("lost", "")));
  EXPECT_FALSE(accepts("a", "lost"));
  fail_over();
  bring_back();
  for (const std::string& store : cluster_.options().stores) EXPECT_FALSE(accepts(store, "lost"));
}

TEST_P(PushedRecords, a_restart_does_not_put_an_uncommitted_key_into_force) {
  run(create_key("committed"));
  settle();
  interrupt({Verb::create_key, "", "lost", "", "the-secret-of-the-lost-key"});
  wait(5s);
  for (const char* const store : {"a", "b"}) {
    run(cluster_.kill(node(store), Crash::process));
    run(cluster_.start(node(store)));
    set_reachable(store, false);
  }
  wait(20s);
  EXPECT_FALSE(accepts("a", "lost"));
  EXPECT_TRUE(accepts("b", "committed"));
  bring_back();
  EXPECT_TRUE(accepts("a", "committed"));
}

class FolderBucket : public ScriptedTest {
 protected:
  Result<Receipt> put_directly(const std::string& key, const std::string& content) {
    ViewBody body{as_bytes(content)};
    const transfer::Incoming upload{.body = &body, .size = content.size()};
    return result_of(primary_node().replicas().put(context_.with_timeout(3s), key, upload, {}));
  }
};
INSTANTIATE_TEST_SUITE_P(, FolderBucket, testing::Values(Variant{.mode = Mode::sync}),
                         testing::PrintToStringParamName());

TEST_P(FolderBucket, reads_do_not_wait_for_its_uncommitted_first_record) {
  ASSERT_TRUE(put_directly("folder/k", "data"));
  ASSERT_EQ(send_unjudged({"GET", "/folder/k"}).summary(), "200");
  cluster_.set_stalled("c", true);
  ASSERT_FALSE(put_directly(replica::bucket_key("folder"), objects::encode_fields({})));
  wait(20s);
  const MonoTime begun = world_.mono_now();
  EXPECT_EQ(send_unjudged({"GET", "/folder/k"}).summary(), "200");
  EXPECT_LT(world_.mono_now() - begun, 1s);
  cluster_.set_stalled("c", false);
}

class RecreatedBucket : public ScriptedTest {};
INSTANTIATE_TEST_SUITE_P(, RecreatedBucket,
                         testing::Values(Variant{
                             .stores = 2, .has_node_per_store = false, .degrades = true}),
                         testing::PrintToStringParamName());

TEST_P(RecreatedBucket, exists_although_a_step_of_its_deletion_failed_to_commit) {
  double& no_space = primary_node().engine.faults().no_space;
  std::vector<std::string> recreated;
  for (int round = 0; round < 40; ++round) {
    const std::string bucket = fmt::format("bucket{}", round);
    if (send({Verb::create_bucket, bucket}).status != Status::ok) continue;
    start({Verb::delete_bucket, bucket});
    if (until_changed(cluster_.primary())) no_space = 0.3;
    const Response removed = finish();
    no_space = 0;
    const Response created = send({Verb::create_bucket, bucket});
    if (removed.status == Status::ok && created.status == Status::ok) recreated.push_back(bucket);
  }
  wait(10s);
  ASSERT_FALSE(recreated.empty());
  for (const std::string& bucket : recreated) must({Verb::head_bucket, bucket});
}

}  // namespace
}  // namespace godwit::swarm
