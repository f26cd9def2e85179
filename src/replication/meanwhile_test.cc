#include "replication/versioned.h"
#include "store/layers/forwarding.h"
#include "support/group_fixture.h"

namespace godwit::replication {
namespace {

using Action = std::function<asio::awaitable<void>()>;

/// What happens once, when "k" has been looked at or read and nobody has heard the answer yet, or
/// is about to be put.
struct Meddling {
  Action after_head;
  Action after_get;
  Action before_put;
  int heads = 0;                    ///< of "k"
  bool refuses_conditions = false;  ///< though the store says that it keeps them
};

asio::awaitable<void> meddle(const std::string& key, Action& action) {
  if (key != "k" || !action) co_return;
  const Action now = std::exchange(action, {});
  co_await now();
}

class Meddled final : public ForwardingStore {
 public:
  Meddled(std::unique_ptr<Store> inner, Meddling& meddling)
      : ForwardingStore(std::move(inner)), meddling_(meddling) {}
  Task<ObjectInfo> head(const Context& context, const std::string& key) override {
    auto there = co_await inner().head(context, key);
    if (key == "k") ++meddling_.heads;
    co_await meddle(key, meddling_.after_head);
    co_return there;
  }
  Task<GetResult> get(const Context& context, const std::string& key,
                      const GetOptions& options) override {
    auto got = co_await inner().get(context, key, options);
    co_await meddle(key, meddling_.after_get);
    co_return got;
  }
  Task<PutResult> put(const Context& context, const std::string& key, Upload upload,
                      const PutOptions& options) override {
    if (meddling_.refuses_conditions && options.condition != Condition::none) {
      // No probe is to learn it before a delivery does.
      const Code code = key == kMarkerKey ? Code::unavailable : Code::unsupported;
      co_return fail(Error(code, "no conditions here").at(location_of(*this, "put", key)));
    }
    co_await meddle(key, meddling_.before_put);
    co_return co_await inner().put(context, key, upload, options);
  }
  Task<std::vector<Result<void>>> remove(const Context& context, std::span<const std::string> keys,
                                         const RemoveOptions& options) override {
    if (meddling_.refuses_conditions && !options.if_match.empty()) {
      const Code code = keys.front() == "k" ? Code::unsupported : Code::unavailable;
      co_return fail(
          Error(code, "no conditions here").at(location_of(*this, "remove", keys.front())));
    }
    co_return co_await inner().remove(context, keys, options);
  }

 private:
  Meddling& meddling_;
};

/// Comes in after a while.
class SlowBody final : public Body {
 public:
  SlowBody(Context context, std::string bytes)
      : context_(std::move(context)), body_(std::move(bytes)) {}
  Task<std::size_t> read(MutableByteSpan into) override {
    GODWIT_CO_CHECK(co_await context_.sleep(1s));
    co_return co_await body_.read(into);
  }

 private:
  Context context_;
  MemoryBody body_;
};

/// What changes in the midst of a delivery.
class MeanwhileTest : public GroupTest {
 protected:
  void start() {
    GroupStores stores;
    for (const char* name : {"p", "a", "b"}) {
      stores[name] =
          with_chaos(std::make_unique<Meddled>(store(name), meddling_[name]), &faults_[name]);
    }
    group_ = open(std::move(stores)).value();
    wait();
  }
  /// "a" has "1" of a key whose next body is no longer in memory.
  void fall_behind(const std::string& body = "2") {
    start();
    ASSERT_TRUE(put("k", "1"));
    wait();
    take_away("a");
    ASSERT_TRUE(put("k", body));
    ASSERT_TRUE(test::run_task(world_, group_->close()));
    group_.reset();
    start();
  }
  void catch_up() {
    bring_back("a");
    wait(1min);
  }
  /// Nobody remembers a body, and only "b" gets any.
  void start_forgetful_without_a() {
    config_.part_size = 4;
    start();
    faults_["p"].longest_delay = 50ms;
    take_away("a");
  }
  /// "a" takes its place, and both targets are back.
  MoveReport lose_primary() {
    take_away("p");
    bring_back("a");
    bring_back("b");
    wait(1min);
    return move({.kind = MoveKind::failover, .to = "a"}).value();
  }
  /// The primary moves to "a", and "p" has an object of others that is adopted; `action` comes
  /// between the look at both sides and the write.
  void adopt_theirs(Action action) {
    config_.detection = {.others_write = true};
    start();
    behind_our_back("p", "k", "theirs");
    meddling_["p"].after_get = std::move(action);
    ASSERT_TRUE(move({.to = "a"}));
    wait(1min);
    ASSERT_FALSE(meddling_["p"].after_get) << "it was in the midst of it";
  }
  asio::awaitable<void> remove_k() {
    const WriteOptions options;
    const Context context = Context(world_).with_timeout(1min);
    EXPECT_TRUE(co_await group_->remove(context, "k", options));
  }
  asio::awaitable<void> pause_a() { EXPECT_TRUE(co_await group_->pause("a")); }
  asio::awaitable<void> pass(Duration duration) {
    EXPECT_TRUE(co_await Context(world_).sleep(duration));
  }
  asio::awaitable<void> leave_unsettled() {
    faults_["a"].lost_answer = 1;
    const WriteOptions options;
    const Context context = Context(world_).with_timeout(5s);
    EXPECT_FALSE(co_await put_through(context, *group_, "k", "unsettled", options));
    take_away("a");
  }
  asio::awaitable<void> put_late() {
    const WriteOptions options;
    const Context context = Context(world_).with_timeout(5s);
    answer_ = co_await put_through(context, *group_, "k", "late", options);
  }
  asio::awaitable<void> put_slowly() {
    const std::string bytes = "a later one";
    SlowBody body(Context(world_), bytes);
    const Incoming incoming{.body = &body, .size = bytes.size()};
    const WriteOptions options;
    const Context context = Context(world_).with_timeout(1min);
    answer_ = co_await group_->put(context, "k", incoming, options);
  }
  asio::awaitable<void> theirs_over_k(std::string where) {
    const auto there = store(where);
    const PutOptions options;
    EXPECT_TRUE(co_await put_into(Context(world_), *there, "k", "theirs", options));
  }

  std::map<std::string, Meddling> meddling_;
  std::optional<Result<Receipt>> answer_;
};

TEST_F(MeanwhileTest, a_pause_stops_what_was_only_looked_at) {
  fall_behind();
  meddling_["a"].after_head = [this] { return pause_a(); };
  catch_up();
  EXPECT_EQ(status("a").state, State::paused);
  EXPECT_EQ(held("a", "k"), "1");
  ASSERT_TRUE(resume("a"));
  wait();
  EXPECT_EQ(held("a", "k"), "2");
}

TEST_F(MeanwhileTest, a_copy_says_what_it_is_of_though_others_have_replaced_it) {
  config_.detection = {.others_write = true};
  fall_behind();
  meddling_["a"].after_head = [this] { return theirs_over_k("p"); };
  catch_up();
  ASSERT_EQ(held("a", "k"), "theirs");
  const auto a = store("a");
  const auto copy = test::run_task(world_, a->head(Context(world_), "k")).value();
  EXPECT_FALSE(source_of(copy).empty());
}

TEST_F(MeanwhileTest, what_others_put_over_what_was_looked_at_is_in_conflict) {
  fall_behind();
  meddling_["a"].after_head = [this] { return theirs_over_k("a"); };
  catch_up();
  EXPECT_EQ(held("a", "k"), "2");
  EXPECT_EQ(rescued("a"), std::vector<std::string>{"theirs"});
  EXPECT_EQ(status("a").counts.conflicts, 1U);
}

TEST_F(MeanwhileTest, what_is_restored_gives_way_to_a_write_that_has_come_since) {
  start();
  behind_our_back("a", "k", "theirs");
  ASSERT_TRUE(put("k", "ours"));
  wait();
  const Context context = Context(world_).with_timeout(1min);
  const auto kept = test::run_task(world_, group_->rescued(context, "a", "", 10)).value();
  ASSERT_EQ(kept.size(), 1U);
  meddling_["p"].after_head = [this] { return put_late(); };
  const auto restored = test::run_task(world_, group_->restore_rescued(context, "a", kept[0].name));
  ASSERT_FALSE(restored);
  EXPECT_EQ(restored.error().code(), Code::precondition_failed);
  ASSERT_TRUE(answer_ && *answer_);
  EXPECT_EQ(held("p", "k"), "late");
  EXPECT_EQ(rescued("a"), std::vector<std::string>{"theirs"});
}

TEST_F(MeanwhileTest, so_it_is_where_the_body_goes_in_parts) {
  config_.part_size = 4;
  fall_behind("a body of many parts");
  meddling_["a"].after_head = [this] { return theirs_over_k("a"); };
  catch_up();
  EXPECT_EQ(held("a", "k"), "a body of many parts");
  EXPECT_EQ(rescued("a"), std::vector<std::string>{"theirs"});
}

TEST_F(MeanwhileTest, so_it_is_where_it_was_to_be_removed) {
  fall_behind();
  ASSERT_TRUE(remove("k"));
  meddling_["a"].after_head = [this] { return theirs_over_k("a"); };
  catch_up();
  ASSERT_FALSE(meddling_["a"].after_head) << "it was in the midst of it";
  EXPECT_EQ(held("a", "k"), "(nothing)");
  EXPECT_EQ(rescued("a"), std::vector<std::string>{"theirs"});
  EXPECT_EQ(status("a").counts.conflicts, 1U);
}

TEST_F(MeanwhileTest, a_target_that_refuses_conditions_is_delivered_to_without) {
  meddling_["a"].refuses_conditions = true;
  fall_behind();
  catch_up();
  EXPECT_EQ(held("a", "k"), "2");
  ASSERT_TRUE(remove("k"));
  wait();
  EXPECT_EQ(held("a", "k"), "(nothing)");
  EXPECT_EQ(status("a").dead_letters, 0U);
}

TEST_F(MeanwhileTest, what_came_before_a_write_that_is_lost_is_not_lost_with_it) {
  start_forgetful_without_a();
  ASSERT_TRUE(put("k", "which b alone has"));
  ASSERT_TRUE(put("gone", "which b alone has"));
  wait();
  take_away("b");
  ASSERT_TRUE(put("k", "which is lost"));
  ASSERT_TRUE(remove("gone"));
  ASSERT_TRUE(put("gone", "which is lost"));
  EXPECT_EQ(lose_primary().at_risk.size(), 2U);
  wait(1min);
  EXPECT_EQ(held("a", "k"), "which b alone has");
  EXPECT_EQ(held("b", "k"), "which b alone has");
  EXPECT_EQ(held("a", "gone"), "(nothing)") << "it was removed since";
}

TEST_F(MeanwhileTest, nor_is_it_when_the_process_ends_before_it_was_found) {
  start_forgetful_without_a();
  ASSERT_TRUE(put("k", "which b alone has"));
  wait();
  take_away("b");
  ASSERT_TRUE(put("k", "which is lost"));
  take_away("p");
  bring_back("a");
  wait(1min);
  ASSERT_EQ(move({.kind = MoveKind::failover, .to = "a"})->at_risk.size(), 1U);
  kill();
  bring_back("b");
  wait(3min);
  EXPECT_EQ(held("a", "k"), "which b alone has");
  EXPECT_EQ(held("b", "k"), "which b alone has");
}

TEST_F(MeanwhileTest, nor_does_what_lands_late_over_a_removal_come_back) {
  start_forgetful_without_a();
  faults_["b"].lost_answer = 1;
  const auto first = put("k", "which was removed");
  ASSERT_TRUE(first);
  wait(1s);
  faults_["b"].lost_answer = 0;
  ASSERT_TRUE(remove("k"));
  wait(10s);
  ASSERT_EQ(held("b", "k"), "(nothing)");
  take_away("b");
  ASSERT_TRUE(put("k", "which is lost"));
  behind_our_back("b", "k", "which was removed", {.metadata = with_version({}, first->version)});
  take_away("p");
  bring_back("a");
  wait(10s);
  ASSERT_EQ(move({.kind = MoveKind::failover, .to = "a"})->at_risk.size(), 1U);
  bring_back("b");
  wait(3min);
  EXPECT_EQ(held("a", "k"), "(nothing)");
}

TEST_F(MeanwhileTest, nor_does_what_was_removed_before_it_come_back) {
  config_.part_size = 4;  // nobody remembers the bodies
  start();
  faults_["p"].longest_delay = 50ms;
  ASSERT_TRUE(put("k", "which was removed"));
  wait();
  take_away("a");
  ASSERT_TRUE(remove("k"));
  wait();
  take_away("b");
  ASSERT_TRUE(put("k", "which is lost"));
  EXPECT_EQ(lose_primary().at_risk.size(), 1U);
  EXPECT_EQ(held("a", "k"), "(nothing)");
  EXPECT_EQ(rescued("a"), std::vector<std::string>{"which was removed"}) << "in case 'b' was empty";
}

TEST_F(MeanwhileTest, a_removal_is_not_undone_by_the_adoption_of_what_was_there_before) {
  adopt_theirs([this] { return remove_k(); });
  for (const char* name : {"p", "a", "b"}) EXPECT_EQ(held(name, "k"), "(nothing)") << name;
  EXPECT_EQ(rescued("p"), std::vector<std::string>{"theirs"});
}

TEST_F(MeanwhileTest, a_delivery_that_has_seen_nothing_is_for_what_the_primary_is_given_since) {
  config_.part_size = 4;  // nobody remembers the bodies
  start();
  take_away("a");
  take_away("b");
  ASSERT_TRUE(put("k", "which p alone has"));
  take_away("p");
  bring_back("a");
  wait(1min);
  EXPECT_EQ(move({.kind = MoveKind::failover, .to = "a"})->at_risk.size(), 1U);
  wait(1min);
  meddling_["b"].after_head = [this] { return pass(1min); };
  bring_back("b");
  wait();
  ASSERT_FALSE(meddling_["b"].after_head) << "it is in the midst of it";
  bring_back("p");
  wait(30s);
  ASSERT_EQ(held("a", "k"), "which p alone has");
  wait(2min);
  EXPECT_EQ(held("b", "k"), "which p alone has");
}

TEST_F(MeanwhileTest, what_was_lost_is_kept_aside_though_its_key_is_written_while_it_is_looked_at) {
  start();
  take_away("a");
  take_away("b");
  ASSERT_TRUE(put("k", "which p alone has"));
  wait(1min);
  ASSERT_TRUE(group_->compare_anew("a")) << "nobody knows any more what it lacks";
  take_away("p");
  bring_back("a");
  bring_back("b");
  wait(1min);
  EXPECT_TRUE(move({.kind = MoveKind::failover, .to = "a", .force = true})->at_risk.empty());
  meddling_["p"].after_head = [this] { return put_late(); };
  bring_back("p");
  wait(5min);
  ASSERT_TRUE(answer_ && *answer_) << "it was in the midst of it";
  for (const char* name : {"p", "a", "b"}) EXPECT_EQ(held(name, "k"), "late") << name;
  EXPECT_EQ(rescued("p"), std::vector<std::string>{"which p alone has"});
}

TEST_F(MeanwhileTest, an_adoption_gives_way_to_what_others_have_put_to_the_primary_since) {
  config_.detection = {.others_write = true};
  start();
  ASSERT_TRUE(put("k", "1"));
  wait();
  const Version newer{.epoch = 1, .time = HybridTime::at(world_.wall_now()), .region = "a"};
  behind_our_back("a", "k", "newer", {.metadata = with_version({}, newer)});
  wait();
  meddling_["a"].after_head = [this] { return theirs_over_k("p"); };
  ASSERT_TRUE(group_->compare_anew("a"));
  wait(1min);
  ASSERT_FALSE(meddling_["a"].after_head) << "it was in the midst of it";
  for (const char* name : {"p", "a", "b"}) EXPECT_EQ(held(name, "k"), "theirs") << name;
}

TEST_F(MeanwhileTest, and_so_does_that_of_an_object_of_others) {
  config_.detection = {.others_write = true};
  start();
  behind_our_back("p", "k", "lost with its primary");
  wait();
  meddling_["p"].after_head = [this] { return theirs_over_k("a"); };
  ASSERT_TRUE(move({.to = "a"}));
  wait(1min);
  ASSERT_FALSE(meddling_["p"].after_head) << "it was in the midst of it";
  for (const char* name : {"p", "a"}) EXPECT_EQ(held(name, "k"), "theirs") << name;
}

TEST_F(MeanwhileTest, an_adoption_of_an_older_object_does_not_undo_a_large_put_under_way) {
  config_.part_size = 4;
  TaskGroup clients(world_.executor());
  adopt_theirs([this, &clients]() -> asio::awaitable<void> {
    clients.spawn(put_slowly());
    return pass(100ms);
  });
  wait(1min);
  ASSERT_TRUE(answer_ && *answer_);
  for (const char* name : {"p", "a", "b"}) EXPECT_EQ(held(name, "k"), "a later one") << name;
}

TEST_F(MeanwhileTest, what_is_written_after_a_failover_acknowledges_nothing_that_was_lost_in_it) {
  config_.mode = Mode::semi_sync;
  config_.part_size = 4;
  start();
  for (const char* name : {"a", "b"}) take_away(name);
  TaskGroup clients(world_.executor());
  clients.spawn(put_slowly());
  wait(10s);
  ASSERT_EQ(held("p", "k"), "a later one");
  take_away("p");
  for (const char* name : {"a", "b"}) bring_back(name);
  wait(6s);
  const auto report = move({.kind = MoveKind::failover, .to = "a"});
  ASSERT_TRUE(report) << report.error().to_string();
  ASSERT_EQ(report->at_risk.size(), 1U);
  ASSERT_TRUE(put("k", "new"));
  EXPECT_EQ(held("b", "k"), "new");
  wait(1min);
  ASSERT_TRUE(answer_);
  EXPECT_FALSE(*answer_);
}

TEST_F(MeanwhileTest, an_adoption_holds_up_no_writer_of_its_key) {
  adopt_theirs([this] { return leave_unsettled(); });
  TaskGroup clients(world_.executor());
  clients.spawn(put_late());
  wait(10s);
  EXPECT_TRUE(answer_) << "it has a deadline";
  bring_back("a");
  wait(2min);
  ASSERT_TRUE(answer_);
  EXPECT_FALSE(*answer_);
}

TEST_F(MeanwhileTest, an_adoption_that_waits_for_its_key_asks_nothing_of_a_target_that_is_paused) {
  start();
  ASSERT_TRUE(put("k", "1"));
  wait();
  const Version newer{.epoch = 1, .time = HybridTime::at(world_.wall_now() + 1s), .region = "a"};
  behind_our_back("a", "k", "theirs", {.metadata = with_version({}, newer)});
  meddling_["p"].before_put = [this] { return pass(20s); };
  TaskGroup clients(world_.executor());
  clients.spawn(put_late());  // which holds the key meanwhile
  ASSERT_TRUE(group_->compare_anew("a"));
  wait(2s);
  const int heads = meddling_["a"].heads;
  EXPECT_GT(heads, 0) << "it is looked at, and wins";
  ASSERT_TRUE(pause("a"));
  wait(1min);
  EXPECT_TRUE(answer_);
  EXPECT_EQ(meddling_["a"].heads, heads);
}

}  // namespace
}  // namespace godwit::replication
