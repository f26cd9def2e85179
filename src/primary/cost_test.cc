// Tests how many requests and downloads replication costs, and what a rejected object harms.
#include "replica/versioning.h"
#include "store/layers/around.h"
#include "support/primary_fixture.h"

namespace godwit::group {
namespace {

/// The requests that a store has received, and the requests that the store refuses.
struct Bill {
  std::size_t all = 0;
  std::size_t downloads = 0;  ///< of client objects
  std::size_t heads = 0;      ///< of client objects and their older versions
  std::size_t listings = 0;
  std::size_t marker_reads = 0;
  std::size_t rejections = 0;
  std::string rejected_key = {};
  bool is_down = false;
};

class BilledStore final : public Around {
 public:
  BilledStore(std::unique_ptr<Store> inner, Bill& bill) : Around(std::move(inner)), bill_(bill) {}

 private:
  Task<Context> before(const Context& context, StoreCall call) override {
    if (bill_.is_down) co_return fail(Error(Code::unavailable, "down").with(Outcome::not_applied));
    const bool is_object = catalog::kind_of(catalog::client_key_of(call.key)).is_user_data;
    ++bill_.all;
    if (call.operation == Operation::get && is_object) ++bill_.downloads;
    if (call.operation == Operation::head && is_object) ++bill_.heads;
    if (call.operation == Operation::get && call.key == ".godwit/group") ++bill_.marker_reads;
    if (call.operation == Operation::list) ++bill_.listings;
    if (call.operation != Operation::put || call.key != bill_.rejected_key) co_return context;
    ++bill_.rejections;
    co_return fail(Error(Code::invalid_argument, "rejected")
                       .with(Outcome::not_applied)
                       .at(location_of(*this, "put", bill_.rejected_key)));
  }
  Bill& bill_;
};

class CostTest : public PrimaryReplicaTest {
 protected:
  ~CostTest() override { stop(); }
  void start() {
    std::vector<ReplicaStore> all;
    for (const std::string& name : names_)
      all.push_back({name, name, std::make_unique<BilledStore>(bare(name), bills_[name])});
    const GroupOptions options{.group = "g",
                               .data_dir = "/data",
                               .topology = Topology::primary_replica,
                               .primary = primary_at_start(),
                               .mode = mode_,
                               .max_kept_bytes = max_kept_bytes_};
    auto opened = run(Group::open(context_, engine_, options, std::move(all))).value();
    group_ =
        run(PrimaryReplica::open(context_, *coordinator_, options_, std::move(opened))).value();
    wait(10s);
  }
  void stop() {
    if (group_) EXPECT_TRUE(run(group_->close()));
    group_.reset();
  }
  /// Writes an object whose body is not buffered.
  Result<Receipt> stream(const std::string& key, const std::string& text) {
    MemoryBody body(text);
    const transfer::Incoming incoming{
        .body = &body, .size = text.size(), .s3_etag = true, .may_buffer = false};
    const WriteOptions defaults;
    return run(group_->put(context_, key, incoming, defaults));
  }
  /// Has the only target, nyc3, reject an overwrite of "k", and then lets the primary fail.
  void reject_and_lose_primary() {
    names_ = {"sgp1", "nyc3"};
    start();
    ASSERT_TRUE(put("k", "old"));
    wait(1s);
    bills_["nyc3"].rejected_key = "k";
    ASSERT_TRUE(put("k", "new"));
    wait(5min);
    ASSERT_TRUE(put("other", "1"));
    wait(1s);
    bills_["sgp1"].is_down = true;
    wait(10s);
    ASSERT_EQ(primary_at_start(), "nyc3");
  }

  std::map<std::string, Bill> bills_;
  Bytes max_kept_bytes_ = kMiB;
};

TEST_F(CostTest, healthy_targets_download_nothing) {
  start();
  const std::string text(400 * kKiB, 'x');
  for (int i = 0; i < 3; ++i) {  // more than `max_kept_bytes_` in total
    ASSERT_TRUE(put("buffered", text + std::to_string(i), {.metadata = {.content_type = "a/b"}}));
    ASSERT_TRUE(stream("streamed", text + std::to_string(i)));
    wait(1s);
  }
  for (const std::string& store : kStores) {
    EXPECT_EQ(bills_[store].downloads, 0U) << store;
    for (const char* const key : {"buffered", "streamed"}) {
      EXPECT_TRUE(held(store, key) == text + "2") << store;
      EXPECT_EQ(metadata_at(store, key), metadata_at("sgp1", key));
    }
  }
}

TEST_F(CostTest, a_write_that_waits_for_its_targets_is_not_downloaded_either) {
  mode_ = Mode::sync;
  start();
  ASSERT_TRUE(stream("k", "1"));
  EXPECT_EQ(held("k"), "1|1|1");
  EXPECT_EQ(bills_["sgp1"].downloads, 0U);
}

TEST_F(CostTest, a_body_beyond_the_memory_limit_is_downloaded) {
  max_kept_bytes_ = 8 * kKiB;
  start();
  ASSERT_TRUE(put("k", std::string(8 * kKiB, 'x')));
  wait(1s);
  EXPECT_EQ(held("nyc3", "k").size(), 8 * kKiB);
  EXPECT_GT(bills_["sgp1"].downloads, 0U);
}

TEST_F(CostTest, a_versioned_overwrite_costs_one_head_per_store) {
  start();
  const replica::VersioningPolicy policy{.state = replica::Versioning::enabled};
  ASSERT_TRUE(put(replica::policy_key("b/"), policy.to_text()));
  ASSERT_TRUE(put("b/k", "1"));
  wait(1s);
  for (const std::string& store : kStores) bills_[store] = {};
  ASSERT_TRUE(put("b/k", "2"));
  wait(1s);
  EXPECT_EQ(held("b/k"), "2|2|2");
  for (const std::string& store : kStores) EXPECT_EQ(bills_[store].heads, 1U) << store;
}

TEST_F(CostTest, listings_do_not_keep_the_primary_from_becoming_idle) {
  start();
  for (int second = 0; second < 420; ++second) {
    if (second == 120) bills_["sgp1"] = {};
    list();
    wait(1s);
  }
  EXPECT_LE(bills_["sgp1"].all, 14U) << "10 pings, 2 marker checks and a write in five minutes";
}

TEST_F(CostTest, a_request_after_an_idle_period_has_the_marker_checked_at_once) {
  start();
  wait(2min);
  bills_["sgp1"] = {};
  wait(40s);
  ASSERT_EQ(bills_["sgp1"].marker_reads, 0U);
  EXPECT_EQ(get("k"), "not_found");
  wait(6s);
  EXPECT_GT(bills_["sgp1"].marker_reads, 0U);
}

TEST_F(CostTest, a_store_that_rejects_its_marker_is_listed_once) {
  bills_["nyc3"].rejected_key = ".godwit/group";
  start();
  bills_["nyc3"].listings = 0;
  wait(1min);
  EXPECT_EQ(bills_["nyc3"].listings, 0U);
  bills_["nyc3"].rejected_key.clear();
  ASSERT_TRUE(put("k", "1"));
  wait(1min);
  EXPECT_EQ(status("nyc3").health, Health::healthy);
  EXPECT_EQ(held("k"), "1|1|1");
}

TEST_F(CostTest, a_rejected_object_is_retried_less_and_less_often) {
  names_ = {"sgp1", "nyc3"};
  start();
  bills_["nyc3"].rejected_key = "k";
  ASSERT_TRUE(put("k", "1"));
  wait(16min);
  EXPECT_EQ(bills_["nyc3"].rejections, 5U) << "at 0, 1, 3, 7 and 15 minutes";
}

TEST_F(CostTest, a_rejected_object_allows_a_failover_and_is_then_unavailable) {
  ASSERT_NO_FATAL_FAILURE(reject_and_lose_primary());
  EXPECT_EQ(get("other"), "1");
  EXPECT_EQ(get("k"), "unavailable");
  stop();
  start();
  EXPECT_EQ(get("k"), "unavailable");
  EXPECT_EQ(put("k", "blind", {.expected = Expected()}).error().code(), Code::unavailable);
  ASSERT_TRUE(remove("k"));
  EXPECT_EQ(get("k"), "not_found");
  bills_["sgp1"].is_down = false;
  wait(1min);
  EXPECT_EQ(get("k"), "not_found");
}

TEST_F(CostTest, a_rejected_object_is_readable_once_the_new_primary_accepts_it) {
  ASSERT_NO_FATAL_FAILURE(reject_and_lose_primary());
  bills_["sgp1"].is_down = false;
  wait(5min);
  EXPECT_EQ(get("k"), "unavailable");
  EXPECT_TRUE(put("other", "2"));
  bills_["nyc3"].rejected_key.clear();
  wait(15min);
  EXPECT_EQ(get("k"), "new");
}

}  // namespace
}  // namespace godwit::group
