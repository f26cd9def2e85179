// Tests groups in which a store refuses single objects.
#include "replica/format/hole_record.h"
#include "store/layers/around.h"
#include "support/primary_fixture.h"

namespace godwit::group {
namespace {

/// The requests that a store refuses.
struct Denial {
  std::string part = {};  ///< of the key; empty: none
  std::vector<Operation> operations = {Operation::put, Operation::copy};
  Error error = Error(Code::permission_denied, "not this one");
  bool includes_stashes = false;  ///< whose names do not contain the key
  int refusals = 0;               ///< counts the refused requests
  Duration delay = {};            ///< until a refusal arrives
};

class DenyingStore final : public Around {
 public:
  DenyingStore(std::unique_ptr<Store> inner, Denial& denial)
      : Around(std::move(inner)), denial_(denial) {}

 private:
  Task<Context> before(const Context& context, StoreCall call) override {
    const bool is_stash = denial_.includes_stashes && call.key.ends_with(".data");
    if (denial_.part.empty() || !(is_stash || call.key.contains(denial_.part)) ||
        std::ranges::count(denial_.operations, call.operation) == 0)
      co_return context;
    ++denial_.refusals;
    if (denial_.delay > Duration()) GODWIT_CO_CHECK(co_await context.sleep(denial_.delay));
    const std::string operation(to_string(call.operation));
    co_return fail(
        Error(denial_.error).at(location_of(*this, operation.c_str(), std::string(call.key))));
  }
  Denial& denial_;
};

/// The primary sgp1 and the target nyc3.
class HolesTest : public PrimaryReplicaTest {
 protected:
  HolesTest() { names_ = {"sgp1", "nyc3"}; }
  ~HolesTest() override { stop(); }

  void start(const std::string& data_dir = "/data") {
    stop();
    std::vector<ReplicaStore> all;
    for (const std::string& name : names_) {
      auto store = std::make_unique<FailingStore>(bare(name), outages_[name], requests_[name]);
      all.push_back({name, name, std::make_unique<DenyingStore>(std::move(store), denials_[name])});
    }
    GroupOptions options{.group = "g",
                         .data_dir = data_dir,
                         .topology = Topology::primary_replica,
                         .primary = primary_at_start(),
                         .mode = mode_,
                         .on_insufficient_acks = on_insufficient_acks_,
                         .scrub_interval = scrub_interval_};
    options.detection = detection_;
    auto opened = run(Group::open(context_, engine_, options, std::move(all))).value();
    group_ =
        run(PrimaryReplica::open(context_, *coordinator_, options_, std::move(opened))).value();
    wait(10s);
  }
  void stop() {
    if (group_) EXPECT_TRUE(run(group_->close()));
    group_.reset();
  }
  /// Starts the group, and has nyc3 refuse an overwrite of "quirk". Returns the write's result.
  Result<Receipt> refuse_overwrite() {
    start();
    EXPECT_TRUE(put("quirk", "old"));
    wait(1s);
    denial_.part = "quirk";
    Result<Receipt> written = put("quirk", "new");
    wait(3s);
    return written;
  }
  void lose_primary() {
    only_fails("sgp1");
    EXPECT_TRUE(put("z", "1"));
    EXPECT_EQ(group_->status().primary, "nyc3");
  }
  bool has_record() { return held("nyc3", replica::hole_record_key("quirk")) != "-"; }

  std::optional<Duration> scrub_interval_;
  std::map<std::string, Denial> denials_;
  Denial& denial_ = denials_["nyc3"];
};

class AnyRefusal : public HolesTest, public testing::WithParamInterface<Denial> {};

Error http_500() {
  return Error(Code::unavailable, "not this one").with(Reason::server_error).with(Outcome::unknown);
}

const std::vector<Operation> kEveryRequest{Operation::put, Operation::copy, Operation::head,
                                           Operation::get, Operation::remove};

INSTANTIATE_TEST_SUITE_P(
    , AnyRefusal,
    testing::Values(Denial(), Denial{.error = Error(Code::invalid_argument, "not this one")},
                    Denial{.error = Error(Code::precondition_failed, "not this one")
                                        .with_service_code("Immutable")},
                    Denial{.error = http_500()}, Denial{.operations = kEveryRequest},
                    Denial{.operations = kEveryRequest, .error = http_500()}));

TEST_P(AnyRefusal, harms_only_its_object_and_heals) {
  denial_ = GetParam();
  ASSERT_TRUE(refuse_overwrite());
  wait(90s);
  EXPECT_EQ(status("nyc3").holes, 1U);
  EXPECT_EQ(status("nyc3").lag, Duration());
  EXPECT_THAT(review().at(0).reason, HasSubstr("not this one"));
  lose_primary();
  EXPECT_EQ(get("quirk"), "unavailable");
  EXPECT_EQ(list(), "quirkz");
  EXPECT_EQ(group_->status().primary_holes, 1U);

  only_fails("");
  wait(30s);
  EXPECT_EQ(status("sgp1").standing, Standing::in_sync);
  EXPECT_EQ(get("quirk"), "new");
  EXPECT_EQ(held("quirk"), "new|old|-");
  denial_ = {};
  EXPECT_TRUE(resolve("dead_letter/nyc3/quirk", ReviewAction::retry));
  EXPECT_EQ(held("quirk"), "new|new|-");
  EXPECT_THAT(review(), IsEmpty());
  EXPECT_FALSE(has_record());
}

TEST_F(HolesTest, timeouts_and_throttling_make_no_holes) {
  start();
  for (const Code code : {Code::timed_out, Code::throttled, Code::unavailable, Code::no_space}) {
    denial_ = {.part = "quirk", .error = Error(code, "later")};
    ASSERT_TRUE(put("quirk", "1"));
    wait(10s);
    EXPECT_EQ(status("nyc3").holes, 0U);
  }
}

TEST_F(HolesTest, a_store_that_refuses_all_writes_has_no_holes) {
  start();
  denial_.part = "/";
  ASSERT_TRUE(put("a/b", "1"));
  wait(10s);
  EXPECT_EQ(status("nyc3").holes, 0U);
  EXPECT_GT(status("nyc3").lag, Duration());
}

TEST_F(HolesTest, a_store_that_refuses_a_protection_is_unhealthy) {
  start();
  denial_.part = "quirk";
  ASSERT_TRUE(put(".godwit/system/keys/quirk", "1"));
  wait(20s);
  EXPECT_EQ(status("nyc3").holes, 0U);
  EXPECT_EQ(status("nyc3").health, Health::unhealthy);
  denial_ = {};
  wait(20s);
  EXPECT_EQ(status("nyc3").health, Health::healthy);
}

TEST_F(HolesTest, a_hole_survives_a_restart_and_the_loss_of_data_dir) {
  ASSERT_TRUE(refuse_overwrite());
  lose_primary();
  for (const char* const data_dir : {"/data", "/empty"}) {
    start(data_dir);
    EXPECT_EQ(get("quirk"), "unavailable") << data_dir;
    EXPECT_EQ(group_->status().primary_holes, 1U);
  }
  only_fails("");
  wait(30s);
  EXPECT_EQ(get("quirk"), "new");
}

TEST_F(HolesTest, the_record_of_another_groups_hole_is_ignored) {
  const replica::HoleRecord record{
      .group = "other", .key = "k", .state = {.versions = {{.dot = {7, 1}}}}};
  scribble("sgp1", replica::hole_record_key("k"), record.encode());
  start();
  start("/empty");
  EXPECT_EQ(get("k"), "not_found");
}

TEST_F(HolesTest, a_hole_is_filled_without_an_operator) {
  ASSERT_TRUE(refuse_overwrite());
  denial_ = {};
  wait(15s);
  EXPECT_EQ(held("quirk"), "new|new|-");
  EXPECT_TRUE(status("nyc3").caught_up);
}

TEST_F(HolesTest, an_interrupted_fill_ends_although_the_store_refuses_to_show_its_outcome) {
  ASSERT_TRUE(refuse_overwrite());
  denial_ = {};
  outages_["nyc3"] = Outage::hangs_puts;
  const replica::Replica& target = *stores().replicas().find("nyc3").value()->replica;
  for (int tick = 0; tick < 200 && target.status().pending.empty(); ++tick) wait(100ms);
  ASSERT_TRUE(target.status().pending.contains("quirk"));
  engine_.crash(Crash::process);
  std::ignore = run(group_->close());  // cannot reach the catalogs
  group_.reset();
  engine_.restart();

  outages_["nyc3"] = Outage::none;
  denial_ = {.part = "quirk", .operations = kEveryRequest};
  start();
  EXPECT_TRUE(run(stores().replicas().find("nyc3").value()->replica->run_maintenance(context_)));
  EXPECT_EQ(status("nyc3").holes, 1U);
  denial_ = {};
  EXPECT_TRUE(resolve("dead_letter/nyc3/quirk", ReviewAction::retry));
  EXPECT_EQ(held("quirk"), "new|new|-");
}

TEST_F(HolesTest, a_hole_that_no_store_can_fill_names_the_remedy_and_keeps_its_cause) {
  ASSERT_TRUE(refuse_overwrite());
  lose_primary();
  denial_ = {};
  wait(30s);
  EXPECT_FALSE(resolve("dead_letter/nyc3/quirk", ReviewAction::retry));
  EXPECT_THAT(review().at(0).reason, HasSubstr("write or delete the key"));
  EXPECT_THAT(review().at(0).reason, HasSubstr("not this one"));
}

TEST_F(HolesTest, conditions_see_a_hole_and_a_delete_closes_it) {
  const Receipt written = refuse_overwrite().value();
  lose_primary();
  EXPECT_EQ(put("quirk", "1", {.expected = Expected()}).error().code(), Code::precondition_failed);
  EXPECT_EQ(put("quirk", "1", {.expected = Expected{written.version}}).error().code(),
            Code::permission_denied);
  ASSERT_TRUE(remove("quirk"));
  EXPECT_EQ(get("quirk"), "not_found");
  only_fails("");
  wait(30s);
  EXPECT_EQ(held("quirk"), "-|-|-");
  EXPECT_FALSE(has_record());
}

TEST_F(HolesTest, a_refused_delete_keeps_its_tombstone_until_the_object_is_gone) {
  start();
  ASSERT_TRUE(put("quirk", "1"));
  wait(1s);
  denial_ = {.part = "quirk", .operations = {Operation::remove}};
  ASSERT_TRUE(remove("quirk"));
  wait(20s);
  lose_primary();
  EXPECT_EQ(get("quirk"), "not_found");
  EXPECT_EQ(list(), "z");
  denial_ = {};
  wait(1min);
  EXPECT_EQ(held("quirk"), "-|-|-");
}

TEST_F(HolesTest, an_initial_sync_ends_despite_objects_that_either_store_refuses) {
  mode_ = Mode::semi_sync;
  for (int i = 0; i < 150; ++i) scribble("sgp1", "quirk" + std::to_string(i), "1");
  scribble("sgp1", "frozen", "1");
  denial_.part = "quirk";
  denials_["sgp1"] = {.part = "frozen", .operations = {Operation::get}};
  start();
  EXPECT_FALSE(status("nyc3").sync);
  EXPECT_EQ(status("nyc3").holes, 151U);
  EXPECT_EQ(review({.start_after = "dead_letter/nyc3/frozen", .most = 200}).size(), 150U);
  EXPECT_EQ(get("quirk1"), "1");
}

TEST_F(HolesTest, an_object_that_the_primary_refuses_to_give_is_read_from_a_target) {
  start();
  ASSERT_TRUE(put("quirk", "1"));
  wait(1s);
  denials_["sgp1"] = {.part = "quirk", .operations = kEveryRequest};
  EXPECT_EQ(get("quirk"), "1");
}

TEST_F(HolesTest, a_refused_read_that_a_delete_overtakes_finds_no_object) {
  start();
  const std::string key = "quirk";
  const ReadOptions options;
  Denial& denial = denials_["sgp1"];
  for (const Code code : {Code::unsupported, Code::invalid_argument}) {
    ASSERT_TRUE(put(key, "1"));
    wait(1s);
    denial = {.part = key, .operations = kEveryRequest, .error = Error(code, "no"), .delay = 500ms};
    Result<std::string> got;
    Result<Head> head;
    TaskGroup clients(world_.executor());
    clients.spawn(store_result(read(key, options), got));
    clients.spawn(store_result(group_->head(context_, key, options), head));
    wait(100ms);
    EXPECT_EQ(denial.refusals, 2);
    denial.part.clear();
    EXPECT_TRUE(remove(key));
    ASSERT_TRUE(world_.run(clients.join()));
    EXPECT_EQ(got.value(), "not_found");
    EXPECT_TRUE(replica::is_not_found(head));
  }
}

TEST_F(HolesTest, a_lasting_refusal_of_an_unknown_key_reaches_the_client) {
  start();
  denials_["sgp1"] = {"quirk", kEveryRequest, Error(Code::invalid_argument, "invalid key")};
  EXPECT_EQ(get("quirk"), "invalid_argument");
}

TEST_F(HolesTest, an_object_that_always_gives_http_500_does_not_stop_the_scrub) {
  scrub_interval_ = 1min;
  start();
  ASSERT_TRUE(put("quirk", "1"));
  denial_ = {"quirk", {Operation::get}, http_500()};
  wait(2min);
  EXPECT_EQ(group_->status().scrubs.size(), 2);
}

TEST_F(HolesTest, a_switchover_works_and_the_only_copy_then_stays) {
  names_ = kStores;
  denials_["fra1"].part = "quirk";
  ASSERT_TRUE(refuse_overwrite());
  EXPECT_THAT(keys_of(move({.kind = MoveKind::failover, .to = "nyc3", .dry_run = true}).value()),
              ElementsAre("quirk"));
  ASSERT_TRUE(move({.kind = MoveKind::switchover, .to = "nyc3"}));
  for (const Member* const store : stores().replicas().members())
    EXPECT_EQ(run(store->replica->scan(context_)).value().failed, 0U);
  const std::string holder = "sgp1";
  EXPECT_THAT(run(group_->remove_target(context_, holder)).error().message(), HasSubstr("holes"));
  EXPECT_EQ(get("quirk"), "new");
}

TEST_F(HolesTest, an_overwritten_hole_does_not_destroy_a_version_that_its_store_cannot_read) {
  start();
  ASSERT_TRUE(put(replica::policy_key("b/"),
                  replica::VersioningPolicy{.state = replica::Versioning::enabled}.to_text()));
  denial_.part = "quirk";
  ASSERT_TRUE(put("b/quirk", "only copy"));
  ASSERT_TRUE(move({.kind = MoveKind::switchover, .to = "nyc3"}));
  denials_["sgp1"] = {
      .part = "quirk", .operations = {Operation::get, Operation::copy}, .includes_stashes = true};
  denial_ = {};
  ASSERT_TRUE(put("b/quirk", "new"));
  wait(30s);
  EXPECT_EQ(status("sgp1").lag, Duration());
  EXPECT_EQ(held("b/quirk"), "only copy|new|-");
  denials_["sgp1"] = {};
  wait(5min);
  EXPECT_EQ(held("b/quirk"), "new|new|-");
  EXPECT_EQ(group_->status().primary_holes, 0U);
}

TEST_F(HolesTest, a_delete_marker_does_not_destroy_the_only_copy_in_a_full_store) {
  start();
  ASSERT_TRUE(put(replica::policy_key("b/"),
                  replica::VersioningPolicy{.state = replica::Versioning::enabled}.to_text()));
  denial_.part = "quirk";
  ASSERT_TRUE(put("b/quirk", "only copy"));
  wait(3s);
  lose_primary();
  denial_ = {};
  ASSERT_TRUE(remove("b/quirk"));
  denial_.part = "quirk";
  denials_["sgp1"] = {.part = "quirk", .error = Error(Code::no_space, "full")};
  only_fails("");
  wait(1min);
  EXPECT_EQ(held("b/quirk"), "only copy|-|-");
  denial_ = denials_["sgp1"] = {};
  wait(5min);
  EXPECT_EQ(group_->status().primary_holes, 0U);
  EXPECT_EQ(held("b/quirk"), "-|-|-");
}

TEST_F(HolesTest, a_direct_write_to_the_primary_closes_its_hole) {
  ASSERT_TRUE(refuse_overwrite());
  ASSERT_TRUE(move({.kind = MoveKind::switchover, .to = "nyc3"}));
  scribble("nyc3", "quirk", "direct");
  wait(30s);
  EXPECT_EQ(held("quirk"), "direct|direct|-");
}

TEST_F(HolesTest, with_degrade_a_refused_write_succeeds_and_the_target_stays_in_sync) {
  mode_ = Mode::semi_sync;
  on_insufficient_acks_ = OnInsufficientAcks::degrade;
  EXPECT_EQ(refuse_overwrite().value().targets.at(0).ack, Ack::pending);
  EXPECT_TRUE(has_record());
  EXPECT_EQ(status("nyc3").standing, Standing::in_sync);
  EXPECT_EQ(get("quirk"), "new");
}

TEST_F(HolesTest, without_degrade_a_refused_write_is_undone) {
  mode_ = Mode::sync;
  const Error error = refuse_overwrite().error();
  EXPECT_EQ(error.reason(), Reason::key_rejected);
  EXPECT_EQ(error.outcome(), Outcome::not_applied);
  EXPECT_FALSE(put("quirky", "1"));
  EXPECT_EQ(get("quirk") + " " + get("quirky") + " " + list(), "old not_found quirk");
  wait(5s);
  EXPECT_TRUE(status("nyc3").caught_up);
  lose_primary();
  EXPECT_EQ(get("quirk"), "old");
}

TEST_F(HolesTest, a_refused_write_stands_if_any_target_has_accepted_it) {
  names_ = kStores;
  mode_ = Mode::sync;
  EXPECT_EQ(refuse_overwrite().error().outcome(), Outcome::unknown);
  EXPECT_EQ(get("quirk"), "new");
  EXPECT_EQ(held("quirk"), "new|old|new");
}

TEST_F(HolesTest, a_target_never_holds_a_write_that_is_undone_whenever_its_refusal_ends) {
  mode_ = Mode::sync;
  start();
  outages_["sgp1"] = outages_["nyc3"] = Outage::is_slow;
  std::set<std::string> results;
  for (int end = 0; end < 80; end += 2) {
    const std::string key = "quirk" + std::to_string(end);
    ASSERT_TRUE(put(key, "old"));
    denial_.part = key;
    Result<Receipt> written;
    TaskGroup client(world_.executor());
    client.spawn(store_result(write(key, "new", {}), written));
    bool was_held = false;
    for (int tick = 0; tick < 120; ++tick, wait(50ms)) {
      if (tick == end) denial_ = {};
      was_held = was_held || held("nyc3", key) == "new";
    }
    ASSERT_TRUE(world_.run(client.join()));
    EXPECT_EQ(get(key), was_held ? "new" : "old") << key;
    results.insert(get(key));
  }
  EXPECT_THAT(results, ElementsAre("new", "old"));
}

TEST_F(HolesTest, a_target_keeps_its_promise_across_a_restart_until_the_write_stands) {
  const auto replica_of = [this](const std::string& name) -> replica::Replica& {
    return *stores().replicas().find(name).value()->replica;
  };
  denial_.error = Error(Code::throttled, "later");
  ASSERT_TRUE(refuse_overwrite());
  const catalog::FeedEntry row = run(replica_of("sgp1").read_key(context_, "quirk")).value();
  ASSERT_TRUE(run(replica_of("nyc3").renounce(context_, row)));
  start();
  const auto deliver = [&] {
    return run(replica_of("nyc3").applier().apply(context_, replica_of("sgp1"), row));
  };
  replica_of("sgp1").applier().withdrawals().withdrawn().insert("quirk");
  denial_ = {};
  EXPECT_FALSE(deliver());
  EXPECT_EQ(held("nyc3", "quirk"), "old");
  replica_of("sgp1").applier().withdrawals().withdrawn().clear();
  EXPECT_TRUE(deliver());
  EXPECT_EQ(held("nyc3", "quirk"), "new");
}

TEST_F(HolesTest, a_refused_write_does_not_bring_back_an_externally_deleted_object) {
  mode_ = Mode::sync;
  detection_ = {.others_write = true, .propagate_deletes = false};
  start();
  ASSERT_TRUE(put("quirk", "old"));
  wait(5s);
  erase("sgp1", "quirk");
  replica::Replica& primary = *stores().replicas().find("sgp1").value()->replica;
  ASSERT_TRUE(run(primary.reconcile(context_, "quirk")));
  ASSERT_TRUE(run(primary.read_key(context_, "quirk"))->stored.is_removed());
  denial_.part = "quirk";
  EXPECT_EQ(put("quirk", "new").error().outcome(), Outcome::unknown);
  EXPECT_EQ(get("quirk"), "new");
}

TEST_F(HolesTest, a_refused_write_does_not_delete_a_key_that_the_new_primary_has_yet_to_copy) {
  names_ = kStores;
  mode_ = Mode::semi_sync;
  start();
  denial_ = {.part = "quirk", .error = Error(Code::unavailable, "later")};
  ASSERT_TRUE(put("quirk", "old"));
  only_fails("sgp1");
  ASSERT_TRUE(move({.kind = MoveKind::failover, .to = "nyc3"}));
  wait(5s);
  ASSERT_EQ(held("quirk"), "old|-|old");
  denial_ = {};
  denials_["fra1"].part = "quirk";
  EXPECT_EQ(put("quirk", "new").error().outcome(), Outcome::unknown);
  wait(10s);
  EXPECT_EQ(get("quirk"), "new");
}

TEST_F(HolesTest, without_degrade_a_hole_acknowledges_no_part) {
  mode_ = Mode::sync;
  start();
  denial_.part = "quirk";
  EXPECT_FALSE(put(std::string(kPartKeys) + "quirk", "1"));
  EXPECT_EQ(status("nyc3").holes, 1U);
}

TEST_F(HolesTest, concurrent_requests_never_see_a_write_that_is_undone) {
  mode_ = Mode::sync;
  ASSERT_FALSE(refuse_overwrite());
  outages_["nyc3"] = Outage::is_slow;
  std::array<Result<Receipt>, 2> puts;
  TaskGroup clients(world_.executor());
  for (Result<Receipt>& result : puts) {
    clients.spawn(store_result(write("quirk", "new", {}), result));
    wait(50ms);
  }
  EXPECT_EQ(get("quirk"), "old");
  ASSERT_TRUE(world_.run(clients.join()));
  EXPECT_FALSE(puts[0] || puts[1]);
  EXPECT_EQ(held("quirk"), "old|old|-");
}

TEST_F(HolesTest, a_write_that_failed_in_an_outage_is_undone_when_the_target_refuses_it) {
  mode_ = Mode::sync;
  denial_.error = Error(Code::unavailable, "later");
  ASSERT_FALSE(refuse_overwrite());
  denial_ = {.part = "quirk"};
  wait(15s);
  EXPECT_EQ(get("quirk"), "old");
  EXPECT_EQ(status("nyc3").holes, 0U);
}

TEST_F(HolesTest, a_former_primary_does_not_list_a_failed_write_that_the_new_primary_lacks) {
  mode_ = Mode::semi_sync;
  start();
  denial_ = {.part = "quirk", .error = Error(Code::unavailable, "later")};
  ASSERT_FALSE(put("quirk", "1"));
  ASSERT_TRUE(move({.kind = MoveKind::failover, .to = "nyc3"}));
  ASSERT_EQ(held("quirk"), "1|-|-");  // the rollback waits for the next retry of the copy
  const auto listing = group_->list({}, {.preference = ReadPreference::secondary});
  EXPECT_THAT(run(listing->next(context_)).value(), IsEmpty());
  denial_ = {};
  wait(1min);
  EXPECT_EQ(get("quirk"), "not_found");
}

TEST_F(HolesTest, a_write_that_another_target_has_acknowledged_leaves_a_hole) {
  names_ = kStores;
  mode_ = Mode::semi_sync;
  ASSERT_TRUE(refuse_overwrite());
  EXPECT_EQ(status("nyc3").holes, 1U);
  EXPECT_EQ(held("quirk"), "new|old|new");
}

TEST_F(HolesTest, http_500_is_confirmed_sooner_for_a_key_that_is_a_hole_already) {
  names_ = kStores;
  mode_ = Mode::semi_sync;
  denial_ = {.operations = {Operation::put}, .error = http_500()};
  ASSERT_TRUE(refuse_overwrite());
  EXPECT_EQ(denial_.refusals, 6);
  wait(100s);  // until the hole's retries are rare
  denial_.refusals = 0;
  ASSERT_TRUE(put("quirk", "newer"));
  wait(3s);
  EXPECT_EQ(denial_.refusals, 2);

  only_fails("sgp1");
  ASSERT_TRUE(put("z", "1"));
  EXPECT_FALSE(put("quirk", "failed"));
  EXPECT_THAT(get("quirk"), testing::AnyOf("newer", "failed"));  // G2 allows both
}

TEST_F(HolesTest, a_dead_letter_is_forgotten_with_its_queue_while_a_retry_is_pending) {
  mode_ = Mode::semi_sync;  // in a cut, the key would become a hole
  denial_.error = Error(Code::internal, "no refusal");
  ASSERT_FALSE(refuse_overwrite());
  ReplicaSet& replicas = stores().replicas();
  Member& target = *replicas.find("nyc3").value();
  Follower& follower = replicas.follower(target, *replicas.find("sgp1").value()->replica);
  ASSERT_THAT(target.dead_letters, ElementsAre("quirk"));
  // A delete from the feed does the same, but its retry takes no simulated time.
  const_cast<ReplicationQueue&>(follower.queue()).retry("quirk");
  follower.set_retired(true);
  EXPECT_THAT(target.dead_letters, IsEmpty());
}

}  // namespace
}  // namespace godwit::group
