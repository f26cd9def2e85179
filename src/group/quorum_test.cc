// Tests groups with write and read quorums.
#include "group/group.h"

#include <gtest/gtest.h>

#include <map>

#include "kv/sim_engine.h"
#include "replica/archive.h"
#include "store/layers/forwarding.h"
#include "store/memory/memory_store.h"
#include "support/run_task.h"
#include "world/sim/sim_world.h"

namespace godwit::group {
namespace {

enum class Mood : std::uint8_t {
  well,
  refuses,  ///< fails all calls
  hangs     ///< applies requests but never responds
};

class MoodyStore final : public ForwardingStore {
 public:
  MoodyStore(std::unique_ptr<Store> inner, const Mood& mood)
      : ForwardingStore(std::move(inner)), mood_(mood) {}

  Task<ObjectInfo> head(const Context& context, const std::string& key) override {
    GODWIT_CO_CHECK(co_await reach(context));
    co_return co_await inner().head(context, key);
  }
  Task<GetResult> get(const Context& context, const std::string& key,
                      const GetOptions& options) override {
    GODWIT_CO_CHECK(co_await reach(context));
    co_return co_await inner().get(context, key, options);
  }
  Task<PutResult> put(const Context& context, const std::string& key, Upload upload,
                      const PutOptions& options) override {
    if (mood_ == Mood::refuses) co_return refusal();
    auto put = co_await inner().put(context, key, upload, options);
    if (mood_ == Mood::well) co_return put;
    co_return co_await no_answer(context);
  }

 private:
  Task<void> reach(const Context& context) const {
    if (mood_ == Mood::refuses) co_return refusal();
    if (mood_ == Mood::hangs) co_return co_await no_answer(context);
    co_return Result<void>();
  }
  /// Simulates a transport that times out a stalled request.
  static asio::awaitable<std::unexpected<Error>> no_answer(const Context& context) {
    (void)co_await context.sleep(std::chrono::minutes(1));
    co_return fail(Error(Code::timed_out, "no answer").with(Outcome::unknown));
  }
  static std::unexpected<Error> refusal() {
    return fail(Error(Code::unavailable, "unreachable").with(Retry::later));
  }
  const Mood& mood_;
};

class QuorumTest : public testing::Test {
 protected:
  QuorumTest() {
    registry_.add(memory_scheme());
    std::vector<ReplicaStore> stores;
    for (const std::string region : {"sgp1", "nyc3", "fra1"}) {
      auto store = registry_.open(world_, {.scheme = "memory", .name = region}).value();
      store = std::make_unique<MoodyStore>(std::move(store), moods_[region]);
      stores.push_back({region, region, std::move(store)});
    }
    GroupOptions options{.group = "g",
                         .region = "sgp1",
                         .data_dir = "/data",
                         .topology = Topology::leaderless,
                         .mode = Mode::semi_sync,
                         .min_sync_replicas = 1,
                         .read_quorum = 2};
    group_ = test::run_task(world_,
                            Group::open(context_, engine_, std::move(options), std::move(stores)))
                 .value();
    wait(std::chrono::seconds(1));
  }
  ~QuorumTest() override { EXPECT_TRUE(test::run_task(world_, group_->close())); }

  Result<Receipt> put(const std::string& body, const WriteOptions& options = {}) {
    MemoryBody bytes(body);
    const transfer::Incoming incoming{.body = &bytes, .size = body.size()};
    return test::run_task(world_, group_->put(context_, "k", incoming, options));
  }
  std::string get(const ReadOptions& options = {}) {
    return test::run_task(world_, read(options)).value();
  }
  Task<std::string> read(const ReadOptions& options) {
    auto got = co_await group_->get(context_, "k", options);
    if (!got) co_return got.error().to_string();
    co_return co_await read_all(*got->object.body, kMiB);
  }
  void wait(Duration duration) { (void)test::run_task(world_, context_.sleep(duration)); }
  std::size_t conflicts() {
    std::size_t count = 0;
    for (const Member* const member : group_->replicas().members()) {
      Store& store = member->replica->store();
      count += test::run_task(world_, replica::archived_names(context_, store))->size();
    }
    return count;
  }

  std::map<std::string, Mood> moods_;
  StoreRegistry registry_;
  SimWorld world_{1};
  Context context_{world_};
  kv::SimEngine engine_{[this] { return world_.random(); }};
  std::unique_ptr<Group> group_;
};

std::size_t count_of(const Receipt& receipt) {
  return static_cast<std::size_t>(
      std::ranges::count(receipt.targets, Ack::acknowledged, &TargetAck::ack));
}

TEST_F(QuorumTest, each_read_sees_the_previous_write_from_any_region) {
  const std::vector<std::string> regions = {"sgp1", "nyc3", "fra1"};
  for (std::size_t i = 0; i < 60; ++i) {
    const std::string body = std::to_string(i);
    const auto receipt = put(body, {.region = regions[i % 3]});
    ASSERT_TRUE(receipt) << receipt.error().to_string();
    EXPECT_GE(count_of(*receipt), 2U);
    EXPECT_EQ(get({.region = regions[i / 3 % 3]}), body);
  }
}

TEST_F(QuorumTest, one_unreachable_store_does_not_affect_clients) {
  for (const Mood mood : {Mood::refuses, Mood::hangs}) {
    moods_["sgp1"] = mood;
    ASSERT_TRUE(put("1"));
    EXPECT_EQ(get(), "1");
    ASSERT_TRUE(test::run_task(world_, group_->remove(context_, "k", {})));
    EXPECT_NE(get().find("no such object"), std::string::npos) << get();
    ASSERT_TRUE(put("2"));
    moods_["sgp1"] = Mood::well;
    wait(std::chrono::minutes(3));
    EXPECT_EQ(get({.from = "sgp1"}), "2");
    EXPECT_EQ(conflicts(), 0U) << "the unacknowledged write was replaced and is not a conflict";
  }
}

TEST_F(QuorumTest, two_unreachable_stores_cause_an_error_but_the_write_is_kept) {
  ASSERT_TRUE(put("1"));
  moods_["sgp1"] = moods_["nyc3"] = Mood::refuses;
  Receipt receipt;
  const auto refused = put("2", {.receipt = &receipt});
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().outcome(), Outcome::applied);
  EXPECT_NE(refused.error().to_string().find("1 of 2 stores"), std::string::npos)
      << refused.error().to_string();
  EXPECT_EQ(count_of(receipt), 1U);
  EXPECT_NE(get().find("no quorum: 1 of 2 stores"), std::string::npos) << get();
  moods_["sgp1"] = moods_["nyc3"] = Mood::well;
  wait(std::chrono::minutes(2));
  EXPECT_EQ(get(), "2");
}

TEST_F(QuorumTest, a_write_may_wait_for_all_stores_but_for_no_fewer_than_the_quorum) {
  moods_["fra1"] = Mood::refuses;
  const auto all = put("1", {.mode = Mode::sync});
  ASSERT_FALSE(all);
  EXPECT_NE(all.error().to_string().find("2 of 3 stores"), std::string::npos)
      << all.error().to_string();
  EXPECT_TRUE(put("2", {.mode = Mode::async}));
  moods_["nyc3"] = Mood::refuses;
  EXPECT_FALSE(put("3", {.mode = Mode::async})) << "a read could miss the write";
}

}  // namespace
}  // namespace godwit::group
