// Tests that a target moves from one state of the primary to the next (G3).
#include "replica/format/cut_record.h"
#include "store/layers/around.h"
#include "support/primary_fixture.h"

namespace godwit::group {
namespace {

/// Delays the requests of one kind whose keys contain `part`.
struct Brake {
  std::string part = {};  ///< empty: none
  Operation operation = Operation::put;
  Duration delay = 1h;       ///< ends early if `part` is cleared
  std::string damaged = {};  ///< reads of this key return a flipped bit
};

class BrakedStore final : public Around {
 public:
  BrakedStore(std::unique_ptr<Store> inner, const Brake& brake)
      : Around(std::move(inner)), brake_(brake) {}

  Task<GetResult> get(const Context& context, const std::string& key,
                      const GetOptions& options) override {
    GODWIT_CO_TRY(GetResult got, co_await Around::get(context, key, options));
    if (key != brake_.damaged) co_return got;
    GODWIT_CO_TRY(std::string bytes, co_await read_all(*got.body, got.info.size));
    bytes.at(0) ^= 1;
    got.body = std::make_unique<MemoryBody>(std::move(bytes));
    co_return got;
  }

 private:
  Task<Context> before(const Context& context, StoreCall call) override {
    const MonoTime end = context.world().mono_now() + brake_.delay;
    while (!brake_.part.empty() && call.key.contains(brake_.part) &&
           call.operation == brake_.operation && context.world().mono_now() < end) {
      auto slept = co_await context.sleep(50ms);
      if (!slept) co_return fail(std::move(slept).error().with(Outcome::not_applied));
    }
    co_return context;
  }
  const Brake& brake_;
};

/// A backup repository at the primary sgp1 and the target nyc3.
class CutsTest : public PrimaryReplicaTest {
 protected:
  CutsTest() { names_ = {"sgp1", "nyc3"}; }
  ~CutsTest() override { stop(); }

  ReplicaStore store_of(const std::string& name) override {
    ReplicaStore store = PrimaryReplicaTest::store_of(name);
    store.store = std::make_unique<BrakedStore>(std::move(store.store), brakes_[name]);
    return store;
  }
  void stop() {
    if (group_) EXPECT_TRUE(run(group_->close()));
    group_.reset();
  }
  void open_with_first_backup() {
    open();
    ASSERT_TRUE(put("pack1", "1"));
    ASSERT_TRUE(put("index", "1"));
    wait(2s);
  }
  void replace_backup(const std::string& index = "2") {
    ASSERT_TRUE(put("pack2", "2"));
    ASSERT_TRUE(put("pack3", "2"));
    ASSERT_TRUE(put("index", index));
    ASSERT_TRUE(remove("pack1"));
  }
  /// Lets nyc3 begin one cut with the whole second backup.
  void send_as_one_cut(const std::string& index = "2") {
    set_paused("nyc3", true);
    replace_backup(index);
    set_paused("nyc3", false);
    wait(3s);
  }
  void lose_primary() {
    only_fails("sgp1");
    ASSERT_TRUE(move({.kind = MoveKind::failover, .to = "nyc3"}));
  }
  /// Starts a new group on the store nyc3 alone, without its catalog.
  void recover() {
    stop();
    brakes_["nyc3"] = {};
    ASSERT_TRUE(run(coordinator_->close()));
    coordinator_ = run(LocalCoordinator::open(context_, "/recovered")).value();
    names_ = {"nyc3"};
    options_.first = "nyc3";
    open("/new");
  }
  std::string repository() { return list() + ":" + get("index").substr(0, 1); }
  std::vector<std::string> reviewed_keys() {
    std::vector<std::string> keys;
    for (const ReviewItem& item : review()) keys.push_back(item.key);
    std::ranges::sort(keys);
    return keys;
  }
  std::size_t count_below(const std::string& store, const std::string& prefix) {
    const auto there = bare(store);
    const auto listing = there->list({.prefix = prefix});
    return run(listing->next(context_)).value().size();
  }

  const std::string first_backup_ = "indexpack1:1";
  const std::string second_backup_ = "indexpack2pack3:2";
  std::map<std::string, Brake> brakes_;
};

TEST_F(CutsTest, a_target_that_returns_to_a_lost_primary_stays_at_its_cut) {
  mode_ = Mode::sync;
  open_with_first_backup();
  set_paused("nyc3", true);
  replace_backup();
  stop();
  only_fails("sgp1");
  open();
  wait(10s);
  set_paused("nyc3", false);
  wait(10s);
  EXPECT_EQ(count_below("nyc3", "pack1"), 1U);
}

/// The parameter is the size of the new index, which is held in the record or as an object.
class AnyIndex : public CutsTest, public testing::WithParamInterface<Bytes> {
 protected:
  const std::string index_ = std::string(GetParam(), '2');
};

INSTANTIATE_TEST_SUITE_P(, AnyIndex, testing::Values(1, 100 * kKiB));

TEST_P(AnyIndex, deletes_and_overwrites_wait_for_the_data) {
  open_with_first_backup();
  brakes_["nyc3"] = {"pack2"};
  send_as_one_cut(index_);
  EXPECT_EQ(held("nyc3", "pack3"), "2");
  EXPECT_EQ(held("nyc3", "pack1") + held("nyc3", "index"), "11");
  EXPECT_GE(status("nyc3").lag, 3s);
  brakes_["nyc3"] = {};
  wait(1s);
  EXPECT_EQ(held("nyc3", "pack1") + held("nyc3", "index"), "-" + index_);
  EXPECT_TRUE(status("nyc3").caught_up);
  EXPECT_EQ(count_below("nyc3", replica::kHeldKeys), 0U);
}

TEST_F(CutsTest, a_former_primary_serves_no_void_write) {
  open_with_first_backup();
  brakes_["nyc3"] = {"pack2"};
  send_as_one_cut();
  lose_primary();
  set_paused("sgp1", true);
  ASSERT_EQ(repository(), first_backup_);
  brakes_["nyc3"] = {".godwit/conflicts/", Operation::head};  // delays the rollback
  only_fails("");
  set_paused("sgp1", false);
  wait(3s);
  ASSERT_EQ(held("sgp1", "index"), "2");
  const ReadOptions at_target{.preference = ReadPreference::secondary};
  EXPECT_EQ(get("index", at_target) + get("pack1", at_target), "11");
}

TEST_F(CutsTest, a_former_primary_rejoins_with_a_write_that_it_cannot_read) {
  open_with_first_backup();
  outages_["nyc3"] = Outage::refuses;
  ASSERT_TRUE(put("bad", "1"));
  outages_["sgp1"] = Outage::refuses;
  wait(1min);
  only_fails("sgp1");
  wait(10s);
  if (group_->primary() == "sgp1") lose_primary();
  outages_["sgp1"] = Outage::hides_bad;
  wait(2min);
  EXPECT_EQ(status("sgp1").standing, Standing::in_sync);
  EXPECT_EQ(get("bad") + held("sgp1", "bad"), "not_found1");
  only_fails("");
  wait(20min);
  EXPECT_THAT(reviewed_keys(), ElementsAre("bad"));
}

TEST_F(CutsTest, a_failing_catalog_makes_no_holes) {
  open_with_first_backup();
  brakes_["nyc3"] = {"pack", Operation::put, 1s};
  set_paused("nyc3", true);
  for (int number = 2; number < 40; ++number)
    ASSERT_TRUE(put("pack" + std::to_string(number), "2"));
  ASSERT_TRUE(run(group_->pause_failover(context_, true)));
  set_paused("nyc3", false);
  engine_.faults().write_error = 0.3;
  wait(30s);
  engine_.faults() = {};
  wait(1min);
  EXPECT_FALSE(world_.marks().contains("a replica records a hole"));
  EXPECT_TRUE(status("nyc3").caught_up);
}

TEST_P(AnyIndex, a_failover_sets_an_incomplete_cut_aside) {
  open_with_first_backup();
  brakes_["nyc3"] = {"pack2"};
  send_as_one_cut(index_);
  lose_primary();
  EXPECT_EQ(get("pack3"), "not_found");
  EXPECT_EQ(repository(), first_backup_);
  EXPECT_THAT(reviewed_keys(), testing::IsSupersetOf({"index", "pack3"}));
  brakes_["nyc3"] = {};
  only_fails("");
  wait(30s);
  EXPECT_EQ(repository(), first_backup_);
  EXPECT_EQ(held("pack1") + held("pack2") + held("index"), "1|1|--|-|-1|1|-");
}

TEST_F(CutsTest, a_hole_ahead_of_the_cut_is_listed_when_its_body_returns) {
  open_with_first_backup();
  outages_["nyc3"] = Outage::denies_bad;
  brakes_["nyc3"] = {"pack2"};
  ASSERT_TRUE(put("pack2", "2"));
  ASSERT_TRUE(put("bad_pack", "2"));
  wait(3s);
  lose_primary();
  EXPECT_EQ(repository(), first_backup_);
  brakes_["nyc3"] = {};
  only_fails("");
  wait(1min);
  EXPECT_THAT(reviewed_keys(), ElementsAre("bad_pack", "pack2"));
}

TEST_F(CutsTest, a_damaged_object_ahead_of_the_cut_is_listed_when_its_good_copy_returns) {
  open_with_first_backup();
  brakes_["nyc3"] = {"pack2"};
  send_as_one_cut();
  brakes_["nyc3"].damaged = "pack3";
  lose_primary();
  wait(1min);
  brakes_["nyc3"].part.clear();
  only_fails("");
  wait(1min);
  EXPECT_EQ(repository(), first_backup_);
  EXPECT_THAT(reviewed_keys(), testing::IsSupersetOf({"pack2", "pack3"}));
}

TEST_P(AnyIndex, a_failover_finishes_a_sealed_cut) {
  open_with_first_backup();
  brakes_["nyc3"] = {"index"};
  send_as_one_cut(index_);
  ASSERT_EQ(held("nyc3", "pack1") + held("nyc3", "index"), "-1");
  lose_primary();
  brakes_["nyc3"] = {};
  EXPECT_EQ(get("index"), index_);
  EXPECT_EQ(repository(), second_backup_);
}

TEST_P(AnyIndex, a_store_without_its_catalog_finishes_a_sealed_cut) {
  open_with_first_backup();
  brakes_["nyc3"] = {"index"};
  send_as_one_cut(index_);
  ASSERT_THAT(replica::CutRecord::decode(held("nyc3", replica::kCutRecordKey)).value().changes,
              testing::SizeIs(2))
      << "the record must not depend on a clean stop";
  recover();
  EXPECT_EQ(repository(), second_backup_);
}

TEST_F(CutsTest, a_store_without_its_catalog_finishes_a_cut_with_several_segments) {
  std::vector<std::string> tables(80);
  for (std::size_t i = 0; i < tables.size(); ++i) tables[i] = "table" + std::to_string(i);
  const std::string rows(60 * kKiB, '2');  // small enough to be held in the record
  open_with_first_backup();
  for (const std::string& table : tables) ASSERT_TRUE(put(table, "1"));
  wait(2s);
  brakes_["nyc3"] = {"table"};
  set_paused("nyc3", true);
  for (const std::string& table : tables) ASSERT_TRUE(put(table, table + rows));
  set_paused("nyc3", false);
  wait(3s);
  ASSERT_GE(count_below("nyc3", replica::kHeldKeys + "segment-"), 2U);
  ASSERT_EQ(held("nyc3", tables.front()), "1");
  recover();
  for (const std::string& table : tables) EXPECT_TRUE(get(table) == table + rows) << table;
  wait(1s);
  EXPECT_EQ(count_below("nyc3", replica::kHeldKeys), 0U);
}

TEST_F(CutsTest, a_store_without_its_catalog_sets_an_incomplete_cut_aside) {
  open_with_first_backup();
  brakes_["nyc3"] = {"pack2"};
  send_as_one_cut();
  recover();
  EXPECT_EQ(repository(), first_backup_);
  EXPECT_THAT(reviewed_keys(), ElementsAre("pack3"));
}

TEST_F(CutsTest, a_store_without_its_catalog_keeps_the_additions_of_unrecorded_cuts) {
  open();
  brakes_["nyc3"] = {replica::kCutRecordKey};
  ASSERT_TRUE(put("pack1", "1"));
  ASSERT_TRUE(put("index", "1"));
  wait(1s);
  recover();
  EXPECT_EQ(repository(), first_backup_);
}

TEST_F(CutsTest, a_semi_sync_target_catches_up_in_one_cut) {
  mode_ = Mode::semi_sync;
  on_insufficient_acks_ = OnInsufficientAcks::degrade;
  open_with_first_backup();
  EXPECT_EQ(held("nyc3", replica::kCutRecordKey), "-");
  brakes_["nyc3"] = {"pack2"};
  send_as_one_cut();
  lose_primary();
  EXPECT_EQ(repository(), first_backup_);
}

TEST_F(CutsTest, a_new_primary_takes_the_newer_cut_of_another_target) {
  names_ = kStores;
  open_with_first_backup();
  brakes_["nyc3"] = {"pack2"};
  replace_backup();
  wait(2s);
  brakes_["fra1"] = {"pack4"};
  brakes_["sgp1"] = {"pack4", Operation::get};
  ASSERT_TRUE(put("pack4", "3"));
  ASSERT_TRUE(put("pack5", "3"));
  wait(2s);
  lose_primary();
  brakes_["nyc3"] = {};
  EXPECT_EQ(repository(), second_backup_);
}

TEST_F(CutsTest, a_delete_is_at_risk_if_another_target_supplies_the_deleted_object) {
  names_ = kStores;
  open_with_first_backup();
  brakes_["nyc3"] = {"pack"};
  replace_backup();
  wait(2s);
  brakes_["fra1"] = {"pack4"};
  ASSERT_TRUE(put("pack4", "3"));
  ASSERT_TRUE(remove("pack2"));
  wait(2s);
  only_fails("sgp1");
  const Result<MoveReport> report = move({.kind = MoveKind::failover, .to = "nyc3"});
  ASSERT_TRUE(report);
  EXPECT_EQ(std::ranges::count(report->at_risk, "pack2", &WriteAtRisk::key), 1);
  brakes_["nyc3"] = {};
  EXPECT_EQ(repository(), second_backup_);
}

TEST_F(CutsTest, a_key_that_is_rewritten_constantly_does_not_stop_the_cuts) {
  open_with_first_backup();
  // Each copy begins after its version has been replaced.
  brakes_["sgp1"] = {"index", Operation::get, 300ms};
  ASSERT_TRUE(remove("pack1"));
  replica::KeptBodies& relayed =
      stores().replicas().find("nyc3").value()->replica->applier().kept_bodies();
  for (int version = 100; version < 300; ++version) {
    ASSERT_TRUE(put("index", std::to_string(version)));
    relayed.expire(MonoTime::max());
    wait(100ms);
    if (version > 150) ASSERT_LT(status("nyc3").lag, 3s);
  }
  EXPECT_GT(held("nyc3", "index"), "270");
}

TEST_F(CutsTest, a_large_replaced_body_is_kept_in_the_store_until_its_cut_is_complete) {
  open_with_first_backup();
  roles_["nyc3"].limits.workers = 1;
  reopen();
  brakes_["nyc3"] = {"pack", Operation::put, 700ms};
  replica::KeptBodies& relayed =
      stores().replicas().find("nyc3").value()->replica->applier().kept_bodies();
  std::size_t most_kept = 0;
  for (int round = 0; round < 12; ++round) {
    ASSERT_TRUE(put("pack" + std::to_string(10 + round), "2"));
    ASSERT_TRUE(put("index", std::string(kMiB + 1, static_cast<char>('a' + round))));
    relayed.expire(MonoTime::max());
    most_kept = std::max(most_kept, count_below("sgp1", replica::kKeptKeys));
    if (round == 0) ASSERT_TRUE(remove("pack1"));
    wait(650ms);
  }
  EXPECT_GT(most_kept, 0U);
  EXPECT_EQ(held("nyc3", "pack1"), "-");
  wait(20s);
  EXPECT_TRUE(status("nyc3").caught_up);
  EXPECT_EQ(count_below("sgp1", replica::kKeptKeys), 0U);
}

TEST_F(CutsTest, a_full_store_deletes_early_and_is_not_promoted_until_its_next_cut) {
  open_with_first_backup();
  outages_["nyc3"] = Outage::has_only_reserve;
  replace_backup();
  wait(10s);
  EXPECT_EQ(held("nyc3", "pack1"), "-");
  EXPECT_TRUE(status("nyc3").is_torn);
  EXPECT_FALSE(move({.kind = MoveKind::failover, .automatic = true}));
  outages_["nyc3"] = Outage::none;
  wait(10s);
  EXPECT_FALSE(status("nyc3").is_torn);
  EXPECT_EQ(held("nyc3", "index"), "2");
}

TEST_F(CutsTest, a_promoted_store_is_no_longer_torn) {
  open_with_first_backup();
  outages_["nyc3"] = Outage::has_only_reserve;
  replace_backup();
  wait(10s);
  ASSERT_TRUE(status("nyc3").is_torn);
  lose_primary();
  wait(30s);
  ASSERT_EQ(group_->primary(), "nyc3");
  EXPECT_FALSE(stores().replicas().peer("nyc3")->self().cut.is_torn);
}

TEST_F(CutsTest, a_cut_with_a_hole_keeps_what_it_deletes) {
  open_with_first_backup();
  outages_["nyc3"] = Outage::denies_bad;
  ASSERT_TRUE(put("bad_pack", "2"));
  ASSERT_TRUE(remove("pack1"));
  wait(3s);
  EXPECT_EQ(held("nyc3", "pack1"), "-");
  EXPECT_EQ(count_below("nyc3", ".godwit/conflicts/"), 1U);
}

}  // namespace
}  // namespace godwit::group
