#include "topology/primary_replica.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "coordination/local_coordinator.h"
#include "kv/sim_engine.h"
#include "store/layers/forwarding.h"
#include "store/memory/memory_store.h"
#include "support/run_task.h"
#include "world/sim/sim_world.h"

namespace godwit::topology {
namespace {

using namespace std::chrono_literals;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

const std::vector<std::string> kStores = {"sgp1", "nyc3", "fra1"};

enum class Outage : std::uint8_t { none, is_slow, refuses, hangs };

/// Answers nothing during an outage.
class FailingStore final : public ForwardingStore {
 public:
  FailingStore(std::unique_ptr<Store> inner, const Outage& outage)
      : ForwardingStore(std::move(inner)), outage_(outage) {}
  Task<ObjectInfo> head(const Context& context, const std::string& key) override {
    GODWIT_CO_CHECK(co_await answer(context));
    co_return co_await inner().head(context, key);
  }
  Task<GetResult> get(const Context& context, const std::string& key,
                      const GetOptions& options) override {
    GODWIT_CO_CHECK(co_await answer(context));
    co_return co_await inner().get(context, key, options);
  }
  Task<PutResult> put(const Context& context, const std::string& key, Upload upload,
                      const PutOptions& options) override {
    GODWIT_CO_CHECK(co_await answer(context));
    co_return co_await inner().put(context, key, upload, options);
  }
  Task<std::vector<Result<void>>> remove(const Context& context, std::span<const std::string> keys,
                                         const RemoveOptions& options) override {
    GODWIT_CO_CHECK(co_await answer(context));
    co_return co_await inner().remove(context, keys, options);
  }

 private:
  Task<void> answer(const Context& context) const {
    if (outage_ == Outage::hangs) {
      GODWIT_CO_CHECK(co_await context.sleep(std::chrono::hours(24)));
    }
    if (outage_ == Outage::is_slow) co_return co_await context.sleep(200ms);
    if (outage_ == Outage::none) co_return Result<void>();
    co_return fail(Error(Code::unavailable, "refused").with(Outcome::not_applied));
  }
  const Outage& outage_;
};

class PrimaryReplicaTest : public testing::Test {
 protected:
  PrimaryReplicaTest() {
    registry_.add(memory_scheme());
    options_.first = "sgp1";
    coordinator_ = run(LocalCoordinator::open(context_, "/coordinator")).value();
  }
  ~PrimaryReplicaTest() override {
    if (group_) (void)run(group_->close());
    (void)run(coordinator_->close());
  }
  Result<std::unique_ptr<MultiPrimary>> open_stores(const std::string& data_dir) {
    std::vector<ReplicaStore> stores;
    for (const std::string& name : kStores) {
      auto store = registry_.open(world_, {.scheme = "memory", .name = name}).value();
      static const Outage hidden = Outage::refuses;
      const bool is_hidden = is_primary_hidden_ && name == options_.first;
      store = std::make_unique<FailingStore>(std::move(store), is_hidden ? hidden : outages_[name]);
      stores.push_back({.name = name, .region = name, .store = std::move(store)});
    }
    MultiPrimaryOptions all{.group = "g",
                            .data_dir = data_dir,
                            .topology = Topology::primary_replica,
                            .primary = options_.first,
                            .mode = mode_,
                            .late_write_window = 1s,
                            .health_check_interval = 1s,
                            .health_check_timeout = 1s,
                            .roles = roles_,
                            .other_process_patience = 4s};
    return run(MultiPrimary::open(context_, engine_, std::move(all), std::move(stores)));
  }
  void open(const std::string& data_dir = "/data") {
    auto opened = open_stores(data_dir);
    group_ =
        run(PrimaryReplica::open(context_, *coordinator_, options_, *std::move(opened))).value();
    wait(settling_);
  }
  void reopen() {
    ASSERT_TRUE(run(group_->close()));
    group_.reset();
    open();
  }

  template <class T>
  Result<T> run(Task<T> task) {
    return test::run_task(world_, std::move(task));
  }
  void only_fails(const std::string& store) {
    for (auto& [name, outage] : outages_) outage = name == store ? Outage::refuses : Outage::none;
  }
  void wait(Duration duration) { (void)run(context_.sleep(duration)); }
  Task<Receipt> write(std::string key, std::string text) {
    MemoryBody body(text);
    const transfer::Incoming incoming{.body = &body, .size = text.size()};
    const Context patient = context_.with_timeout(1min);
    const WriteOptions as_usual;
    co_return co_await group_->put(patient, key, incoming, as_usual);
  }
  Result<Receipt> put(const std::string& key, const std::string& text) {
    return run(write(key, text));
  }
  Result<Receipt> remove(const std::string& key) {
    const WriteOptions as_usual;
    return run(group_->remove(context_, key, as_usual));
  }
  Task<std::string> read(std::string key, ReadOptions options) {
    auto got = co_await group_->get(context_, key, options);
    if (!got) co_return std::string(to_string(got.error().code()));
    co_return co_await read_all(*got->object.body, kMiB);
  }
  std::string get(const std::string& key, const ReadOptions& options = {}) {
    return run(read(key, options)).value();
  }
  /// The keys of the first page, or the code of the failure.
  std::string list() {
    const auto listing = group_->list({}, {});
    const auto page = run(listing->next(context_));
    if (!page) return std::string(to_string(page.error().code()));
    std::string keys;
    for (const ListEntry& each : *page) keys += each.key;
    return keys;
  }
  /// Behind the back of the group.
  void scribble(const std::string& store, const std::string& key, const std::string& text) {
    MemoryBody body(text);
    const Upload upload{.body = &body, .size = text.size()};
    const PutOptions plainly;
    const auto there = registry_.open(world_, {.scheme = "memory", .name = store}).value();
    ASSERT_TRUE(run(there->put(context_, key, upload, plainly)));
  }
  Result<MoveReport> move(const MoveOptions& options) {
    return run(group_->move_primary(context_, options));
  }
  static std::vector<std::string> keys_of(const MoveReport& report) {
    std::vector<std::string> keys;
    for (const WriteAtRisk& write : report.at_risk) keys.push_back(write.key);
    return keys;
  }
  bool has_happened(EventType type) {
    const std::vector<Event> events = group_->events().recent();
    return std::ranges::find(events, type, &Event::type) != events.end();
  }

  SimWorld world_{1};
  Context context_{world_};
  kv::SimEngine engine_{[this] { return world_.random(); }};
  StoreRegistry registry_;
  std::map<std::string, Outage> outages_;
  PrimaryReplicaOptions options_;
  std::map<std::string, TargetRole> roles_;
  bool is_primary_hidden_ = false;  ///< from the process that is opened next
  Duration settling_ = 3s;          ///< after each opening
  Mode mode_ = Mode::async;
  std::unique_ptr<LocalCoordinator> coordinator_;
  std::unique_ptr<PrimaryReplica> group_;
};

TEST_F(PrimaryReplicaTest, the_primary_takes_the_writes_and_the_others_get_them) {
  open();
  const auto receipt = put("k", "1");
  ASSERT_TRUE(receipt);
  EXPECT_EQ(receipt->version.region, "sgp1");
  EXPECT_EQ(receipt->targets.size(), 2U);
  wait(1s);
  for (const std::string& store : kStores) EXPECT_EQ(get("k", {.from = store}), "1");
  EXPECT_EQ(group_->status().primary, "sgp1");
  EXPECT_EQ(group_->status().epoch, 1U);
}

TEST_F(PrimaryReplicaTest, no_read_is_older_than_what_was_acknowledged) {
  open();
  for (int i = 0; i < 50; ++i) {
    const std::string text = std::to_string(i);
    ASSERT_TRUE(put("k", text));
    for (const auto preference :
         {ReadPreference::secondary, ReadPreference::nearest, ReadPreference::any}) {
      ASSERT_EQ(get("k", {.preference = preference, .region = "fra1"}), text);
    }
  }
  ASSERT_TRUE(remove("k"));
  EXPECT_EQ(get("k", {.preference = ReadPreference::secondary}), "not_found");
}

TEST_F(PrimaryReplicaTest, a_switchover_loses_nothing_and_survives_a_restart) {
  open();
  ASSERT_TRUE(put("k", "1"));
  const auto report = move({.to = "nyc3"});
  ASSERT_TRUE(report) << report.error().to_string();
  EXPECT_THAT(report->at_risk, IsEmpty());
  EXPECT_EQ(get("k"), "1");
  EXPECT_EQ(put("k", "2")->version.region, "nyc3");
  reopen();
  EXPECT_EQ(group_->status().primary, "nyc3");
  EXPECT_EQ(group_->status().epoch, 2U);
  EXPECT_EQ(get("k"), "2");
}

TEST_F(PrimaryReplicaTest, a_switchover_to_a_store_that_does_not_catch_up_changes_nothing) {
  open();
  outages_["nyc3"] = Outage::hangs;
  ASSERT_TRUE(put("k", "1"));
  const auto refused = move({.to = "nyc3", .patience = 1s});
  ASSERT_FALSE(refused);
  EXPECT_THAT(refused.error().message(), HasSubstr("nothing was changed"));
  EXPECT_EQ(group_->primary(), "sgp1");
  EXPECT_TRUE(put("k", "2"));
}

TEST_F(PrimaryReplicaTest, a_lost_primary_is_replaced_and_writes_wait_for_the_next_one) {
  for (const Outage outage : {Outage::refuses, Outage::hangs}) {
    options_.failover.cooldown = 0s;
    open();
    const std::string primary = group_->primary();
    ASSERT_TRUE(put("k", "1"));
    wait(1s);
    outages_[primary] = outage;
    const MonoTime lost = world_.mono_now();
    const auto written = put("k", "2");
    ASSERT_TRUE(written) << written.error().to_string();
    EXPECT_LT(world_.mono_now() - lost, 5s);
    EXPECT_NE(written->version.region, primary);
    EXPECT_EQ(get("k"), "2");
    EXPECT_EQ(group_->metrics().failovers, 1U);
    outages_[primary] = Outage::none;
    wait(10s);
    EXPECT_EQ(get("k", {.from = primary}), "2") << "it follows like any other";
    ASSERT_TRUE(run(group_->close()));
    group_.reset();
  }
}

TEST_F(PrimaryReplicaTest, a_failover_names_what_only_the_lost_primary_has_and_it_comes_back) {
  options_.failover.automatic = false;
  open();
  ASSERT_TRUE(put("everywhere", "1"));
  ASSERT_TRUE(put("removed later", "1"));
  wait(1s);
  outages_["nyc3"] = Outage::refuses;
  outages_["fra1"] = Outage::refuses;
  for (const char* key : {"lost", "written later", "removed later"}) ASSERT_TRUE(put(key, "2"));
  only_fails("sgp1");
  const auto plan = move({.kind = MoveKind::failover, .to = "nyc3", .dry_run = true});
  ASSERT_TRUE(plan) << plan.error().to_string();
  EXPECT_EQ(group_->primary(), "sgp1");
  const auto report = move({.kind = MoveKind::failover, .to = "nyc3"});
  ASSERT_TRUE(report) << report.error().to_string();
  for (const MoveReport& each : {*plan, *report}) {
    EXPECT_THAT(keys_of(each), ElementsAre("lost", "removed later", "written later"));
  }
  EXPECT_EQ(get("everywhere"), "1");
  EXPECT_EQ(get("lost"), "not_found");
  ASSERT_TRUE(put("written later", "3"));
  ASSERT_TRUE(remove("removed later"));
  only_fails("");
  wait(10s);
  EXPECT_EQ(get("lost"), "2");
  EXPECT_EQ(get("written later"), "3");
  EXPECT_EQ(get("removed later"), "not_found");
  EXPECT_TRUE(has_happened(EventType::conflict_detected)) << "the loser is kept";
}

TEST_F(PrimaryReplicaTest, the_next_primary_gets_what_another_one_has) {
  options_.failover.automatic = false;
  open();
  outages_["nyc3"] = Outage::refuses;
  ASSERT_TRUE(put("k", "1"));
  wait(1s);
  only_fails("sgp1");
  const auto report = move({.kind = MoveKind::failover, .to = "nyc3"});
  ASSERT_TRUE(report) << report.error().to_string();
  EXPECT_THAT(report->at_risk, IsEmpty());
  EXPECT_EQ(get("k"), "1");
}

TEST_F(PrimaryReplicaTest, whoever_lacks_least_becomes_primary_and_no_read_replica) {
  roles_ = {{"nyc3", {.priority = 2}}, {"fra1", {.priority = 1}}};
  open();
  EXPECT_EQ(move({.dry_run = true})->to, "fra1");
  outages_["fra1"] = Outage::refuses;
  ASSERT_TRUE(put("k", "1"));
  wait(100ms);
  EXPECT_EQ(move({.dry_run = true})->to, "nyc3");
  only_fails("");
  roles_["nyc3"].is_read_replica = true;
  reopen();
  EXPECT_EQ(move({.dry_run = true})->to, "fra1");
  EXPECT_EQ(move({.to = "nyc3"}).error().message(), "'nyc3' is a read replica");
}

TEST_F(PrimaryReplicaTest, when_nobody_answers_it_is_we_who_are_cut_off) {
  open();
  for (const std::string& store : kStores) outages_[store] = Outage::refuses;
  wait(10s);
  EXPECT_EQ(group_->primary(), "sgp1");
  ASSERT_TRUE(group_->status().failover_hold);
  EXPECT_EQ(group_->status().failover_hold->why, "no target answers either");
  EXPECT_FALSE(put("k", "1")) << "it does not wait for a failover that will not come";
  only_fails("");
  wait(3s);
  EXPECT_TRUE(put("k", "1"));
  EXPECT_FALSE(group_->status().failover_hold);
}

TEST_F(PrimaryReplicaTest, a_second_failover_waits_for_the_cooldown_or_an_operator) {
  options_.failover.cooldown = 5min;
  open();
  outages_["sgp1"] = Outage::refuses;
  wait(5s);
  const std::string second = group_->primary();
  EXPECT_NE(second, "sgp1");
  only_fails(second);
  wait(10s);
  EXPECT_EQ(group_->primary(), second);
  ASSERT_TRUE(group_->status().failover_hold);
  EXPECT_THAT(group_->status().failover_hold->why, HasSubstr("the last failover was at"));
  ASSERT_TRUE(run(group_->pause_failover(context_, true)));
  wait(5min);
  EXPECT_EQ(group_->primary(), second);
  ASSERT_TRUE(run(group_->pause_failover(context_, false)));
  wait(5s);
  EXPECT_NE(group_->primary(), second);
}

TEST_F(PrimaryReplicaTest, a_second_process_is_refused_while_the_first_one_lives) {
  open();
  ASSERT_TRUE(put("k", "1"));
  const auto second = open_stores("/second");
  ASSERT_FALSE(second);
  EXPECT_THAT(second.error().message(), HasSubstr("served by another node"));
  is_primary_hidden_ = true;
  EXPECT_FALSE(open_stores("/third")) << "it has asked at the targets alone";
  is_primary_hidden_ = false;
  wait(1min);
  ASSERT_TRUE(put("k", "2"));
  ASSERT_TRUE(run(group_->close()));
  open("/second");
  EXPECT_EQ(get("k"), "2");
}

TEST_F(PrimaryReplicaTest,
       an_object_that_was_damaged_at_a_target_is_put_right_and_spreads_nowhere) {
  open();
  ASSERT_TRUE(put("k", "good"));
  wait(3s);
  scribble("nyc3", "k", "bad");
  EXPECT_EQ(get("k", {.from = "nyc3"}), "good");
  wait(3s);
  for (const std::string& store : kStores) EXPECT_EQ(get("k", {.from = store}), "good");
  EXPECT_EQ(run(group_->stores().conflicts(context_, "nyc3", "", 10))->size(), 1U);
}

TEST_F(PrimaryReplicaTest, a_target_that_was_filled_from_an_old_backup_rolls_nothing_back) {
  scribble("sgp1", "k", "new");
  wait(1min);
  scribble("nyc3", "k", "old");
  open();
  for (const std::string& store : kStores) EXPECT_EQ(get("k", {.from = store}), "new");
}

TEST_F(PrimaryReplicaTest, no_read_is_stale_when_the_data_dir_that_knew_of_a_failover_is_lost) {
  open();
  ASSERT_TRUE(put("a", "old"));
  wait(3s);
  only_fails("sgp1");
  for (const char* key : {"a", "b"}) ASSERT_TRUE(put(key, "new"));
  ASSERT_TRUE(run(group_->close()));
  ASSERT_TRUE(run(coordinator_->close()));
  coordinator_ = run(LocalCoordinator::open(context_, "/new-coordinator")).value();
  outages_ = {{"sgp1", Outage::none}, {"nyc3", Outage::is_slow}, {"fra1", Outage::is_slow}};
  settling_ = 0s;
  open("/new");
  EXPECT_EQ(get("a"), "new");
  EXPECT_THAT(list(), testing::AnyOf("ab", "unavailable"));
  wait(10s);
  EXPECT_EQ(list(), "ab");
}

TEST_F(PrimaryReplicaTest, no_list_is_short_while_an_emptied_primary_is_filled) {
  options_.failover.automatic = false;
  open();
  for (const char* key : {"a", "b"}) ASSERT_TRUE(put(key, "1"));
  wait(3s);
  // What it lacks cannot be fetched for a while.
  outages_["nyc3"] = outages_["fra1"] = Outage::refuses;
  const auto primary = registry_.open(world_, {.scheme = "memory", .name = "sgp1"}).value();
  for (const char* key : {".godwit/group", "a"})
    ASSERT_TRUE(run(remove_one(context_, *primary, key)));
  wait(3s);
  EXPECT_EQ(list(), "unavailable");
  only_fails("");
  wait(10s);
  EXPECT_EQ(list(), "ab");
}

TEST_F(PrimaryReplicaTest, writes_that_must_wait_for_targets_do) {
  mode_ = Mode::sync;
  open();
  const auto receipt = put("k", "1");
  ASSERT_TRUE(receipt);
  for (const TargetAck& target : receipt->targets) EXPECT_EQ(target.ack, Ack::acknowledged);
  outages_["fra1"] = Outage::refuses;
  const auto late = put("k", "2");
  ASSERT_FALSE(late);
  EXPECT_EQ(late.error().outcome(), Outcome::applied);
  EXPECT_EQ(get("k"), "2");
}

}  // namespace
}  // namespace godwit::topology
