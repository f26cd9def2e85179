// Tests how writes are pushed to other stores, and what counts as an acknowledgement.
#include <gmock/gmock.h>

#include <map>

#include "store/file/file_store.h"
#include "support/distant_store.h"
#include "support/group_fixture.h"

namespace godwit::group {
namespace {

/// A region whose name starts with "files" has a directory store, and any other a memory store.
class PushTest : public GroupFixture {
 protected:
  PushTest() {
    registry_.add(file::file_scheme());
    options_.mode = Mode::sync;
    options_.max_kept_bytes = options_.max_spooled_bytes = 0;  // the targets must download
  }
  std::unique_ptr<Store> store_of(const std::string& region) override {
    if (!region.starts_with("files")) {
      return std::make_unique<test::DistantStore>(GroupFixture::store_of(region), links_[region]);
    }
    StoreSpec spec{.scheme = "file", .name = region, .prefix = "/" + region};
    spec.options["missing"] = "empty";
    return registry_.open(world_, spec).value();
  }

  /// Writes `body` to "k" at sgp1, and deletes the object there before any download has begun.
  Result<Receipt> write_and_lose(const std::string& body) {
    links_["sgp1"].latency = 100ms;
    Result<Receipt> written;
    TaskGroup tasks(world_.executor());
    tasks.spawn(store_result(write("k", body, {}), written));
    wait(50ms);
    const std::string key = "k";
    EXPECT_TRUE(run(remove_one(context_, store("sgp1"), key)));
    (void)world_.run(tasks.join());
    return written;
  }

  const std::string large_ = std::string(replica::kMaxPushedSize + 1, 'x');
  std::map<std::string, test::Link> links_;  ///< only copies read from the stores in these tests
};

TEST_F(PushTest, a_small_write_reaches_all_stores_without_a_download) {
  open();
  wait(3s);
  WriteParams options;
  options.metadata.content_type = "text/plain";
  ASSERT_TRUE(run(write("k", "1", options)));
  wait(3s);
  for (const std::string& region : kRegions) EXPECT_EQ(links_[region].gets, 0U) << region;
  EXPECT_EQ(bodies("k"), "1|1|1");
  const std::string key = "k";
  EXPECT_EQ(run(store("fra1").head(context_, key))->metadata,
            run(store("sgp1").head(context_, key))->metadata);
}

TEST_F(PushTest, a_small_write_survives_the_loss_of_the_writers_object) {
  open();
  put("sgp1", "k", "first");
  EXPECT_TRUE(write_and_lose("second"));
  EXPECT_EQ(bodies("k"), "second|second|second");
}

TEST_F(PushTest, restoring_an_older_version_does_not_acknowledge_a_lost_write) {
  open();
  put("sgp1", "k", "first");
  const auto written = write_and_lose(large_);
  ASSERT_FALSE(written);
  EXPECT_THAT(written.error().hint(), testing::HasSubstr("write the object again"));
  wait(3s);
  EXPECT_EQ(bodies("k"), "first|first|first");
}

TEST_F(PushTest, recording_a_delete_does_not_acknowledge_a_lost_quorum_write) {
  options_.topology = Topology::leaderless;
  options_.mode = Mode::semi_sync;
  open();
  wait(3s);
  EXPECT_FALSE(write_and_lose(large_));
  EXPECT_TRUE(run(write("k", large_, {}))) << "the loss does not affect later writes";
}

TEST_F(PushTest, a_later_client_write_acknowledges_the_write_that_it_replaced) {
  open();
  wait(3s);
  links_["sgp1"].latency = 100ms;
  Result<Receipt> replaced;
  TaskGroup tasks(world_.executor());
  tasks.spawn(store_result(write("k", large_, {}), replaced));
  wait(50ms);
  put("sgp1", "k", "later");
  (void)world_.run(tasks.join());
  EXPECT_TRUE(replaced);
  EXPECT_EQ(links_["sgp1"].gets, 2U) << "each target gave up after one download";
  EXPECT_EQ(bodies("k"), "later|later|later");
}

TEST_F(PushTest, a_key_that_is_rewritten_faster_than_a_download_is_acknowledged_every_time) {
  options_.mode = Mode::semi_sync;
  open();
  wait(3s);
  for (const std::string& region : kRegions) links_[region].latency = 230ms;
  std::vector<Result<Receipt>> written(100);
  TaskGroup tasks(world_.executor());
  for (std::size_t i = 0; i < written.size(); ++i) {
    tasks.spawn(store_result(write("k", std::to_string(i), {}), written[i]));
    wait(50ms);
    EXPECT_EQ(tasks.running(), 0U) << "write " << i << " is still waiting";
  }
  (void)world_.run(tasks.join());
  for (const Result<Receipt>& receipt : written) EXPECT_TRUE(receipt);
  EXPECT_EQ(bodies("k"), "99|99|99");
}

TEST_F(PushTest, a_store_that_rejects_the_key_does_not_acknowledge) {
  open({"bucket", "other", "files"});
  wait(3s);
  for (const std::string& body : {std::string("small"), large_}) {
    const auto written = run(write("logs//today", body, {}));
    ASSERT_FALSE(written);
    EXPECT_THAT(written.error().message(), testing::HasSubstr("not a valid file path"));
  }
  const auto receipt = run(write("logs//today", "1", {.mode = Mode::semi_sync}));
  ASSERT_TRUE(receipt);
  EXPECT_EQ(std::ranges::find(receipt->targets, "files", &TargetAck::target)->ack, Ack::pending);
  const std::string key = "logs//today";
  const WriteParams defaults;
  EXPECT_TRUE(run(group_->remove(context_, key, defaults))) << "every store can hold a delete";
}

}  // namespace
}  // namespace godwit::group
