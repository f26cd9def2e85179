// Tests groups with write and read quorums.
#include <gmock/gmock.h>

#include "replica/state/archive.h"
#include "support/group_fixture.h"

namespace godwit::group {
namespace {

using testing::HasSubstr;

enum class Outage : std::uint8_t {
  none,
  refuses,  ///< fails all calls
  hangs     ///< applies requests but never responds
};

class FailingStore final : public ForwardingStore {
 public:
  FailingStore(std::unique_ptr<Store> inner, const Outage& outage)
      : ForwardingStore(std::move(inner)), outage_(outage) {}

  Task<ObjectInfo> head(const Context& context, const std::string& key) override {
    GODWIT_CO_CHECK(co_await connect(context));
    co_return co_await inner().head(context, key);
  }
  Task<GetResult> get(const Context& context, const std::string& key,
                      const GetOptions& options) override {
    GODWIT_CO_CHECK(co_await connect(context));
    co_return co_await inner().get(context, key, options);
  }
  Task<PutResult> put(const Context& context, const std::string& key, Upload upload,
                      const PutOptions& options) override {
    if (outage_ == Outage::refuses) co_return refusal();
    auto put = co_await inner().put(context, key, upload, options);
    if (outage_ == Outage::none) co_return put;
    co_return co_await time_out(context);
  }

 private:
  Task<void> connect(const Context& context) const {
    if (outage_ == Outage::refuses) co_return refusal();
    if (outage_ == Outage::hangs) co_return co_await time_out(context);
    co_return Result<void>();
  }
  /// Simulates a transport that times out a stalled request.
  static asio::awaitable<std::unexpected<Error>> time_out(const Context& context) {
    (void)co_await context.sleep(1min);
    co_return fail(Error(Code::timed_out, "no answer").with(Outcome::unknown));
  }
  static std::unexpected<Error> refusal() {
    return fail(Error(Code::unavailable, "unreachable").with(Retry::later));
  }
  const Outage& outage_;
};

class QuorumTest : public GroupFixture {
 protected:
  void SetUp() override {
    options_.topology = Topology::leaderless;
    options_.mode = Mode::semi_sync;
    options_.read_quorum = 2;
    open();
    wait(1s);
  }
  std::unique_ptr<Store> store_of(const std::string& region) override {
    return std::make_unique<FailingStore>(GroupFixture::store_of(region), outages_[region]);
  }

  Result<Receipt> put(const std::string& body, const WriteParams& options = {}) {
    return run(write("k", body, options));
  }

  std::map<std::string, Outage> outages_;
};

std::size_t count_of(const Receipt& receipt) {
  return static_cast<std::size_t>(
      std::ranges::count(receipt.targets, Ack::acknowledged, &TargetAck::ack));
}

TEST_F(QuorumTest, each_read_sees_the_previous_write_from_any_region) {
  for (std::size_t i = 0; i < 60; ++i) {
    const std::string body = std::to_string(i);
    const auto receipt = put(body, {.region = kRegions[i % 3]});
    ASSERT_TRUE(receipt) << receipt.error().to_string();
    EXPECT_GE(count_of(*receipt), 2U);
    EXPECT_EQ(get("k", {.region = kRegions[i / 3 % 3]}), body);
  }
}

TEST_F(QuorumTest, one_unreachable_store_does_not_affect_clients) {
  for (const Outage outage : {Outage::refuses, Outage::hangs}) {
    outages_["sgp1"] = outage;
    ASSERT_TRUE(put("1"));
    EXPECT_EQ(get("k"), "1");
    ASSERT_TRUE(run(group_->remove(context_, "k", {})));
    EXPECT_EQ(get("k"), "not_found");
    ASSERT_TRUE(put("2"));
    outages_["sgp1"] = Outage::none;
    wait(3min);
    EXPECT_EQ(get("k", {.from = "sgp1"}), "2");
    for (const std::string& region : kRegions) {
      EXPECT_EQ(run(replica::archived_names(context_, store(region)))->size(), 0U)
          << "the unacknowledged write was replaced and is not a conflict";
    }
  }
}

TEST_F(QuorumTest, two_unreachable_stores_cause_an_error_but_the_write_is_kept) {
  ASSERT_TRUE(put("1"));
  outages_["sgp1"] = outages_["nyc3"] = Outage::refuses;
  Receipt receipt;
  const auto refused = put("2", {.receipt = &receipt});
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().outcome(), Outcome::applied);
  EXPECT_THAT(refused.error().to_string(), HasSubstr("1 of 2 stores"));
  EXPECT_EQ(count_of(receipt), 1U);
  EXPECT_THAT(run(group_->get(context_, "k", {})).error().message(),
              HasSubstr("no quorum: 1 of 2 stores"));
  outages_["sgp1"] = outages_["nyc3"] = Outage::none;
  wait(2min);
  EXPECT_EQ(get("k"), "2");
}

TEST_F(QuorumTest, a_write_may_wait_for_all_stores_but_for_no_fewer_than_the_quorum) {
  outages_["fra1"] = Outage::refuses;
  const auto all = put("1", {.mode = Mode::sync});
  ASSERT_FALSE(all);
  EXPECT_THAT(all.error().to_string(), HasSubstr("2 of 3 stores"));
  EXPECT_TRUE(put("2", {.mode = Mode::async}));
  outages_["nyc3"] = Outage::refuses;
  EXPECT_FALSE(put("3", {.mode = Mode::async})) << "a read could miss the write";
}

}  // namespace
}  // namespace godwit::group
