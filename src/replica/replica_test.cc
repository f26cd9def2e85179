// Tests stores that are emptied, rolled back, restored with other tools or moved to another disk.
#include "replica/replica.h"

#include <gtest/gtest.h>

#include "replica/format/protection_record.h"
#include "replica/state/archive.h"
#include "store/memory/memory_store.h"
#include "support/moved_store.h"
#include "support/run_task.h"
#include "support/sim/sim_engine.h"
#include "support/sim/sim_world.h"
#include "support/store_calls.h"
#include "world/disk.h"

namespace godwit::replica {
namespace {

constexpr const char* kMarker = ".godwit/group";

/// A remote replica that can be made unresponsive.
class SilentPeer final : public Peer {
 public:
  explicit SilentPeer(Replica& replica) : replica_(replica) {}
  bool is_silent = false;

  [[nodiscard]] const std::string& name() const override { return replica_.name(); }
  [[nodiscard]] const std::string& region() const override { return replica_.region(); }
  [[nodiscard]] const catalog::ReplicaState& self() const override { return replica_.self(); }
  [[nodiscard]] std::size_t uncommitted_writes() const override {
    return replica_.uncommitted_writes();
  }
  [[nodiscard]] const std::string& last_error() const override { return replica_.last_error(); }
  [[nodiscard]] asio::awaitable<void> changed() override { return replica_.changed(); }
  void wake() override { replica_.wake(); }
  [[nodiscard]] Task<catalog::FeedPage> read_feed(const Context& context,
                                                  catalog::FeedPosition after,
                                                  std::size_t limit) override {
    return replica_.read_feed(context, after, limit);
  }
  [[nodiscard]] Task<catalog::FeedEntry> read_key(const Context& context,
                                                  const std::string& key) override {
    if (is_silent) co_return fail(Code::timed_out, "no answer");
    co_return co_await replica_.read_key(context, key);
  }
  [[nodiscard]] Task<catalog::FeedPage> read_history(const Context& context, const std::string& key,
                                                     catalog::FeedPosition after) override {
    return replica_.read_history(context, key, after);
  }
  [[nodiscard]] Task<catalog::FeedEntry> renounce(const Context& context,
                                                  const catalog::FeedEntry& put) override {
    return replica_.renounce(context, put);
  }
  [[nodiscard]] Task<catalog::FeedPage> read_cut(const Context& context,
                                                 const CutRequest& request) override {
    return replica_.read_cut(context, request);
  }
  [[nodiscard]] Task<LastCut> last_cut(const Context& context, std::uint32_t epoch) override {
    return replica_.last_cut(context, epoch);
  }
  [[nodiscard]] Task<Vote> state_of(const Context& context, const std::string& key) override {
    return replica_.state_of(context, key);
  }
  [[nodiscard]] Task<void> acknowledge_feed(const Context& context, catalog::ReplicaId reader,
                                            catalog::FeedPosition position) override {
    return replica_.acknowledge_feed(context, reader, position);
  }
  /// Returns the real store: object requests succeed even while the peer is unresponsive.
  [[nodiscard]] Store& store() override { return replica_.store(); }
  void report_failure() override { replica_.report_failure(); }
  void recheck(const std::string& key) override { replica_.recheck(key); }
  void suspect(const std::string& key) override { replica_.suspect(key); }

 private:
  Replica& replica_;
};

/// A store without conditional writes, like a directory. The store can be emptied once, right after
/// the replica reads the marker object `.godwit/group`.
class EmptiedStore final : public ForwardingStore {
 public:
  EmptiedStore(std::unique_ptr<Store> inner, bool& is_due)
      : ForwardingStore(std::move(inner)), is_due_(is_due), can_(this->inner().capabilities()) {
    can_.put_if_match = false;
  }
  [[nodiscard]] const Capabilities& capabilities() const override { return can_; }
  Task<GetResult> get(const Context& context, const std::string& key,
                      const GetOptions& options) override {
    GODWIT_CO_TRY(GetResult got, co_await inner().get(context, key, options));
    if (!is_due_ || key != kMarker) co_return got;
    is_due_ = false;
    const auto listing = inner().list({});
    const auto page = co_await listing->next(context);
    for (const ListEntry& entry : *page) (void)co_await remove_one(context, inner(), entry.key);
    co_return got;
  }

 private:
  bool& is_due_;
  Capabilities can_;
};

/// A region's disks and the process that serves the region.
struct Region {
  std::string name;
  std::string data_dir;
  std::string catalogs = "/catalog-";  ///< the path of the catalog, without the name
  std::uint64_t disk = 1;              ///< identifies the store's disk
  std::unique_ptr<LastMarkers> markers = {};
  std::unique_ptr<Replica> replica = {};
  std::unique_ptr<SilentPeer> peer = {};
};

class ReplicaTest : public testing::Test {
 protected:
  ReplicaTest() {
    registry_.add(memory_scheme());
    for (Region* const region : {&a_, &b_}) start(*region);
    for (Region* const region : {&a_, &b_}) verify_store(*region);
  }
  ~ReplicaTest() override {
    for (Region* const region : {&a_, &b_}) stop(*region);
  }

  std::unique_ptr<Store> open(const std::string& name) {
    return registry_.open(world_, {.scheme = "memory", .name = name}).value();
  }
  template <class T>
  Result<T> run(Task<T> task) {
    return test::run_task(world_, std::move(task));
  }

  void start(Region& region) {
    LastMarkers::Options where{.directory = region.data_dir, .group = "g"};
    region.markers = run(LastMarkers::open(world_, std::move(where))).value();
    ReplicaOptions options{.group = "g", .name = region.name, .region = region.name};
    options.directory = region.catalogs + region.name;
    options.late_write_window = late_write_window_;
    auto disk = std::make_unique<test::MovedStore>(open(region.name), region.disk);
    auto store = std::make_unique<EmptiedStore>(std::move(disk), is_emptied_);
    const NodeResources shared{engine_, *region.markers, clock_, roles_, failures_};
    region.replica =
        run(Replica::open(world_, shared, std::move(store), std::move(options))).value();
    region.peer = std::make_unique<SilentPeer>(*region.replica);
    if (!a_.replica || !b_.replica) return;
    a_.replica->set_peers({b_.peer.get()});
    b_.replica->set_peers({a_.peer.get()});
  }
  void stop(Region& region) {
    (void)world_.run(region.replica->stop());
    EXPECT_TRUE(run(region.replica->close()));
    region.replica.reset();
  }
  void verify_store(Region& region) { EXPECT_TRUE(run(region.replica->trust().verify(context_))); }
  /// Repeats `verify_store` until the replica regards its rolled-back store as complete again.
  void verify_until_trusted(Region& region) {
    for (int i = 0; i < 3; ++i) verify_store(region);
    EXPECT_EQ(region.replica->trust().incomplete(), "");
  }

  void put(Region& region, const std::string& key, const std::string& text) {
    MemoryBody body(text);
    const transfer::Incoming incoming{.body = &body, .size = text.size()};
    transfer::PrefetchedBody begun = run(transfer::prefetch_body(incoming)).value();
    EXPECT_TRUE(run(region.replica->apply(context_, {key, Put{&begun}, {}}, {})));
  }
  void remove(Region& region, const std::string& key) {
    EXPECT_TRUE(run(region.replica->apply(context_, {key, Delete(), {}}, {})));
  }
  /// Replicates the current state of `key` from `source` to `region`.
  void follow(Region& region, Region& source, const std::string& key) {
    const catalog::FeedEntry offer = run(source.replica->read_key(context_, key)).value();
    EXPECT_TRUE(run(region.replica->applier().apply(context_, *source.peer, offer)));
  }
  void put_everywhere(const std::string& key, const std::string& text) {
    put(a_, key, text);
    follow(b_, a_, key);
  }

  std::string read(Region& region, const std::string& key) {
    const auto got = run(region.replica->get(context_, key, {}));
    if (!got) return std::string(to_string(got.error().code()));
    return run(read_all(*got->object.body, kMiB)).value();
  }
  /// Returns both regions' bodies of `key`, such as "1|1".
  std::string bodies(const std::string& key) { return read(a_, key) + "|" + read(b_, key); }

  /// Deletes from the store directly, bypassing the replica.
  void empty(Region& region, const std::string& key) {
    EXPECT_TRUE(run(remove_one(context_, *open(region.name), key)));
  }
  void copy_all(const std::string& from, const std::string& to, bool keeps_metadata) {
    const auto source = open(from);
    const auto target = open(to);
    const auto old = target->list({});
    const auto gone = run(old->next(context_));
    for (const ListEntry& entry : *gone) EXPECT_TRUE(run(remove_one(context_, *target, entry.key)));
    const auto listing = source->list({});
    const auto page = run(listing->next(context_));
    for (const ListEntry& entry : *page) {
      const auto got = run(source->get(context_, entry.key, {}));
      const Upload upload{.body = got->body.get(), .size = got->info.size};
      PutOptions options;
      if (keeps_metadata) options.metadata = got->info.metadata;
      EXPECT_TRUE(run(target->put(context_, entry.key, upload, options)));
    }
  }
  void wait(Duration duration) { (void)run(context_.sleep(duration)); }
  std::size_t archived(Region& region) {
    return run(archived_names(context_, region.replica->store()))->size();
  }

  StoreRegistry registry_;
  SimWorld world_{1};
  Context context_{world_};
  kv::SimEngine engine_{[this] { return world_.random(); }};
  HybridClock clock_{std::chrono::minutes(1), {}};
  Roles roles_;
  FailureLog failures_{world_, null_log()};
  Duration late_write_window_ = {};
  bool is_emptied_ = false;  ///< empties the next store that is checked
  Region a_{.name = "a", .data_dir = "/a"};
  Region b_{.name = "b", .data_dir = "/b"};
};

TEST_F(ReplicaTest, a_store_emptied_right_after_a_check_is_refilled) {
  put_everywhere("k", "1");
  is_emptied_ = true;
  EXPECT_FALSE(run(a_.replica->trust().verify(context_)))
      << "the emptied store has the marker of an intact store";
  verify_until_trusted(a_);
  EXPECT_TRUE(run(open("a")->head(context_, "k")));
}

TEST_F(ReplicaTest, an_object_that_an_unreachable_peer_may_hold_is_not_deleted) {
  put_everywhere("k", "1");
  empty(a_, kMarker);
  empty(a_, "k");
  b_.peer->is_silent = true;
  verify_store(a_);
  verify_store(a_);
  EXPECT_NE(a_.replica->trust().incomplete(), "") << "the store is not known to be complete";
  EXPECT_EQ(bodies("k"), "unavailable|1");
  b_.peer->is_silent = false;
  verify_until_trusted(a_);
  follow(b_, a_, "k");
  EXPECT_EQ(bodies("k"), "1|1");
}

TEST_F(ReplicaTest, an_old_copy_replaces_nothing_while_a_peer_is_unreachable) {
  put_everywhere("k", "1");
  copy_all("a", "backup", true);
  put_everywhere("k", "2");
  verify_store(a_);
  copy_all("backup", "a", true);
  b_.peer->is_silent = true;
  verify_store(a_);
  EXPECT_EQ(bodies("k"), "unavailable|2");
  b_.peer->is_silent = false;
  verify_until_trusted(a_);
  follow(b_, a_, "k");
  EXPECT_EQ(bodies("k"), "2|2");
}

TEST_F(ReplicaTest, restored_catalogs_do_not_resurrect_a_losing_version_of_a_deleted_key) {
  late_write_window_ = std::chrono::minutes(1);
  for (Region* const region : {&a_, &b_}) {
    stop(*region);
    start(*region);
  }
  for (Region* const region : {&a_, &b_}) verify_store(*region);
  for (const char* key : {"settled", "open"}) {
    put(a_, key, "loses");
    wait(std::chrono::seconds(1));
    put(b_, key, "wins");
    follow(b_, a_, key);
  }
  follow(a_, b_, "settled");
  // Both keys were deleted, and the catalogs predate the deletes.
  for (Region* const region : {&a_, &b_}) {
    for (const char* key : {"settled", "open"}) empty(*region, key);
    ASSERT_TRUE(run(region->replica->trust().renew(Outdated::yes)));
  }
  for (Region* const region : {&a_, &b_}) verify_store(*region);
  EXPECT_EQ(bodies("settled"), "not_found|not_found");
  EXPECT_EQ(bodies("open"), "not_found|not_found");
  EXPECT_EQ(archived(b_), 2U);
}

TEST_F(ReplicaTest, a_rebuilt_catalog_takes_a_damaged_lock_record_from_another_store) {
  const std::string key = ".godwit/system/locks/k";
  const std::string record = with_checksum("hold=1");
  put_everywhere(key, record);
  const auto store = open("a");
  const PutOptions stamped{.metadata = run(store->head(context_, key))->metadata};
  ASSERT_TRUE(run(test::put_object(context_, *store, key, std::string(6, '\0'), stamped)));
  stop(a_);
  a_.data_dir = "/new";
  a_.catalogs = "/new-catalog-";
  start(a_);
  verify_store(a_);
  EXPECT_EQ(bodies(key), record + "|" + record);
}

TEST(Protection, a_lock_record_names_its_version) {
  const std::string record = lock_record({"b/a,hold=0:", "1-2"}, {.legal_hold = true});
  EXPECT_EQ(parse_lock_record(record).value().legal_hold, true);
  const LockSubject subject = parse_lock_subject(record).value_or(LockSubject());
  EXPECT_EQ(subject.key, "b/a,hold=0:");
  EXPECT_EQ(subject.version, "1-2");
  EXPECT_FALSE(parse_lock_subject(record.substr(0, record.size() - 1)));
  EXPECT_FALSE(parse_lock_subject(VersioningPolicy{.has_lock = true}.to_text()));
}

TEST(Protection, tightening_neither_weakens_nor_invents_a_lock) {
  using enum RetentionMode;
  const WallTime now(std::chrono::days(10));
  const auto until = [](RetentionMode mode, int day) {
    return ObjectLock{{mode, RetentionDate(std::chrono::days(day))}};
  };
  const auto replaces = [&](const ObjectLock& own, const ObjectLock& other) {
    const ObjectLock result = tightened_lock(own, other, now);
    EXPECT_TRUE(result == own || result == other);
    return result == other;
  };
  EXPECT_TRUE(replaces({}, until(governance, 20)));
  EXPECT_TRUE(replaces(until(compliance, 20), until(compliance, 30)));
  EXPECT_TRUE(replaces(until(governance, 20), until(compliance, 20)));
  EXPECT_TRUE(replaces(until(compliance, 5), until(governance, 20)));
  EXPECT_TRUE(replaces({.legal_hold = false}, {.legal_hold = true}));
  EXPECT_FALSE(replaces(until(governance, 20), {}));
  EXPECT_FALSE(replaces(until(governance, 30), until(compliance, 20)));
  EXPECT_FALSE(replaces(until(compliance, 20), until(governance, 30)));
  EXPECT_FALSE(replaces({}, until(compliance, 5)));
  EXPECT_FALSE(replaces({.legal_hold = true}, {.legal_hold = false}));
}

TEST(Protection, a_damaged_record_still_protects) {
  const std::string intact = with_checksum("state=1,mode=2,until=1700");
  for (std::size_t size = 0; size < intact.size(); ++size) {
    const std::string damaged = intact.substr(0, size);
    EXPECT_EQ(parse_lock_record(damaged).error().code(), Code::precondition_failed);
    EXPECT_TRUE(VersioningPolicy::parse(damaged).has_lock);
  }
  EXPECT_FALSE(parse_lock_record("state=0" + intact.substr(7)));
  EXPECT_EQ(parse_lock_record(lock_record({}, {})).value(), ObjectLock());
  EXPECT_EQ(parse_lock_record(with_checksum("hold=1,newer_field=2")).value().legal_hold, true);
}

TEST_F(ReplicaTest, a_superseded_feed_entry_copies_the_newer_version) {
  put(a_, "k", "1");
  const catalog::FeedEntry offer = run(a_.replica->read_key(context_, "k")).value();
  put(a_, "k", "2");
  EXPECT_TRUE(run(b_.replica->applier().apply(context_, *a_.peer, offer)));
  EXPECT_EQ(bodies("k"), "2|2");
}

TEST_F(ReplicaTest, a_copy_whose_result_failed_to_commit_is_resolved_before_the_next_copy) {
  for (int round = 0; round < 40; ++round) {
    const std::string key = "k" + std::to_string(round);
    put(a_, key, "1");
    const catalog::FeedEntry offer = run(a_.replica->read_key(context_, key)).value();
    const auto apply_twice = [&]() -> Task<Applied> {
      GODWIT_CO_CHECK(co_await b_.replica->applier().apply(context_, *a_.peer, offer));
      co_await asio::post(world_.executor(), asio::use_awaitable);  // the result's commit begins
      co_return co_await b_.replica->applier().apply(context_, *a_.peer, offer);
    };
    engine_.faults().no_space = 0.3;
    std::ignore = run(apply_twice());
    engine_.faults().no_space = 0;
  }
  EXPECT_TRUE(run(b_.replica->run_maintenance(context_)));
  stop(b_);
  start(b_);
  EXPECT_EQ(b_.replica->uncommitted_writes(), 0U);
}

TEST_F(ReplicaTest, a_peer_s_outdated_change_leaves_an_overwritten_key_at_its_feed_position) {
  put_everywhere("k", "1");
  const catalog::FeedEntry echo = run(b_.replica->read_key(context_, "k")).value();
  put(a_, "k", "2");
  const catalog::FeedEntry current = run(a_.replica->read_key(context_, "k")).value();
  roles_.has_primary = true;
  roles_.primary = a_.name;
  EXPECT_TRUE(run(a_.replica->applier().apply_metadata_only(context_, {echo}))->empty());
  EXPECT_EQ(run(a_.replica->read_key(context_, "k"))->position, current.position);
}

TEST_F(ReplicaTest, a_peer_s_outdated_change_leaves_a_deleted_key_at_its_feed_position) {
  roles_.has_primary = true;
  roles_.primary = a_.name;
  const Replication replication{.firmness = catalog::Firmness::tentative};
  // Only the tombstones of later epochs list their delete.
  for (const std::uint32_t epoch : {catalog::kFirstEpoch, catalog::kFirstEpoch + 1}) {
    roles_.epoch = epoch;
    const std::string key = std::to_string(epoch);
    put_everywhere(key, "1");
    catalog::FeedEntry echo = run(b_.replica->read_key(context_, key)).value();
    ASSERT_TRUE(run(a_.replica->apply(context_, {key, Delete(), {}}, replication)));
    const catalog::FeedEntry deleted = run(a_.replica->read_key(context_, key)).value();
    const auto position_after_echo = [&] {
      EXPECT_TRUE(run(a_.replica->applier().apply_metadata_only(context_, {echo}))->empty());
      return run(a_.replica->read_key(context_, key))->position;
    };
    EXPECT_EQ(position_after_echo(), deleted.position);
    echo.record.context.join(deleted.record.context);
    EXPECT_GT(position_after_echo(), deleted.position) << "a peer past the delete is told again";
  }
}

TEST_F(ReplicaTest, the_previous_version_returns_if_the_newest_is_lost) {
  put_everywhere("k", "1");
  put(a_, "k", "2");
  empty(a_, kMarker);
  empty(a_, "k");
  verify_until_trusted(a_);
  follow(b_, a_, "k");
  follow(a_, b_, "k");
  EXPECT_EQ(bodies("k"), "1|1");
}

TEST_F(ReplicaTest, a_delete_concurrent_with_a_lost_write_stays_in_effect) {
  put_everywhere("k", "1");
  copy_all("a", "backup", true);
  put(a_, "k", "2");
  remove(b_, "k");
  verify_store(a_);
  copy_all("backup", "a", true);
  verify_until_trusted(a_);
  follow(b_, a_, "k");
  EXPECT_EQ(bodies("k"), "not_found|not_found");
}

TEST_F(ReplicaTest, an_object_lost_from_all_stores_is_deleted) {
  put(a_, "k", "1");
  empty(a_, kMarker);
  empty(a_, "k");
  verify_until_trusted(a_);
  follow(b_, a_, "k");
  EXPECT_EQ(bodies("k"), "not_found|not_found");
}

TEST_F(ReplicaTest, a_delete_is_applied_although_the_conflict_loser_that_it_exposes_is_lost) {
  put(a_, "k", "loser");
  put(b_, "k", "winner");
  const catalog::Dot loser = run(a_.replica->read_key(context_, "k"))->record.versions.front().dot;
  follow(a_, b_, "k");
  empty(a_, archive_key(loser, "k"));
  remove(b_, "k");  // b has not seen the loser, so the delete replaces only the winner
  follow(a_, b_, "k");
  follow(b_, a_, "k");
  EXPECT_EQ(bodies("k"), "not_found|not_found");
}

TEST_F(ReplicaTest, a_store_is_incomplete_while_external_deletes_continue) {
  for (const char* const key : {"1", "2", "3"}) put_everywhere(key, key);
  empty(a_, kMarker);
  for (const char* const key : {"1", "2", "3"}) {
    verify_store(a_);
    EXPECT_NE(a_.replica->trust().incomplete(), "") << key;
    empty(a_, key);
  }
  stop(a_);  // after a restart, the replica must still repair the emptied store
  start(a_);
  verify_store(a_);
  EXPECT_EQ(bodies("3"), "3|3");
  verify_until_trusted(a_);
  for (const char* const key : {"1", "2", "3"}) {
    EXPECT_EQ(bodies(key), std::string(key) + "|" + key);
  }
}

TEST_F(ReplicaTest, a_store_is_refilled_although_the_tool_that_empties_it_pauses) {
  stop(a_);
  late_write_window_ = std::chrono::minutes(1);
  start(a_);
  verify_store(a_);
  for (const char* const key : {"1", "2"}) put_everywhere(key, key);
  empty(a_, kMarker);
  for (const char* const key : {"1", "2"}) {
    verify_until_trusted(a_);
    wait(late_write_window_ - std::chrono::seconds(1));
    empty(a_, key);
    wait(std::chrono::seconds(2));
    verify_store(a_);
    EXPECT_TRUE(run(open("a")->head(context_, key))) << key;
  }
}

TEST_F(ReplicaTest, deletes_persist_when_a_machine_is_copied_to_another_disk) {
  for (const char* const key : {"kept", "gone"}) put_everywhere(key, "1");
  verify_store(a_);
  const std::string markers = read_file(world_.disk(), "/a/markers-g", kMiB).value();
  stop(a_);
  remove(b_, "gone");
  a_.data_dir = "/copy";
  a_.disk = 2;
  ASSERT_TRUE(world_.disk().make_directory("/copy", Access::owner_only));
  ASSERT_TRUE(replace_file(world_.disk(), "/copy/markers-g", as_bytes(markers)));
  start(a_);
  verify_until_trusted(a_);
  for (const char* const key : {"kept", "gone"}) {
    follow(a_, b_, key);
    follow(b_, a_, key);
  }
  EXPECT_EQ(bodies("kept"), "1|1");
  EXPECT_EQ(bodies("gone"), "not_found|not_found");
}

TEST_F(ReplicaTest, a_machine_moved_before_its_first_marker_rewrites_nothing) {
  put_everywhere("k", "1");
  const auto versions = [this] {
    return run(a_.replica->record_of(context_, "k", Pending::left_out))->versions;
  };
  const auto before = versions();
  stop(a_);
  empty(a_, kMarker);
  a_.data_dir = "/copy";
  a_.disk = 2;
  start(a_);
  ASSERT_TRUE(run(a_.replica->trust().renew(Outdated::yes)));
  verify_until_trusted(a_);
  EXPECT_EQ(versions(), before);
}

TEST_F(ReplicaTest, deletes_persist_when_a_store_is_restored_without_metadata) {
  for (const char* const key : {"kept", "changed", "gone"}) put_everywhere(key, "1");
  wait(std::chrono::minutes(1));
  copy_all("a", "backup", false);
  put_everywhere("changed", "2");
  remove(a_, "gone");
  follow(b_, a_, "gone");
  verify_store(a_);
  wait(std::chrono::minutes(1));
  copy_all("backup", "a", false);
  verify_until_trusted(a_);
  for (const char* const key : {"kept", "changed", "gone"}) follow(b_, a_, key);
  EXPECT_EQ(bodies("kept"), "1|1");
  EXPECT_EQ(bodies("changed"), "2|2");
  EXPECT_EQ(bodies("gone"), "not_found|not_found");
  EXPECT_EQ(archived(a_), 2) << "both the old version and the deleted version are archived";
}

}  // namespace
}  // namespace godwit::replica
