// Requests succeed, and the status is accurate, while a copy, a scan or a replay is unfinished.

#include <gmock/gmock.h>

#include <set>
#include <utility>

#include "node/core/read_sources.h"
#include "replica/log/marker.h"
#include "sim/disk_image.h"
#include "sim/region.h"
#include "sim/swarm/script_fixture.h"
#include "store/layers/around.h"
#include "store/layers/forwarding.h"
#include "support/store_calls.h"

namespace godwit::swarm::unfinished_work {
namespace {

using namespace std::chrono_literals;
using test::S3Request;
using test::S3Response;
using testing::ElementsAre;
using testing::IsEmpty;
using Call = godwit::Operation;
using CallFilter = std::function<bool(const StoreCall&)>;

/// No body of this size travels in its entry.
constexpr Bytes kLargeSize = 100 * kKiB;
constexpr const char* kLargeContent = "large+200000";

/// The faults of one store, and how often they have struck.
struct Faults {
  CallFilter hangs = {};  ///< A selected call waits until the filter is removed.
  CallFilter fails = {};
  Code error = Code::throttled;
  bool is_down = false;
  std::set<std::string> damaged = {};  ///< The reads of these keys have a flipped bit.
  int hanging = 0;                     ///< the calls that are waiting now
  int failed = 0;
  int gets = 0;
  int scanned_pages = 0;
};

/// The filters see only the listings of plain objects, and not those of the log.
class FaultyStore final : public Around {
 public:
  FaultyStore(std::unique_ptr<Store> store, Faults& faults)
      : Around(std::move(store)), faults_(faults) {}

  using Around::list;
  std::unique_ptr<Listing> list(const ListOptions& options) override {
    if (options.prefix.starts_with(kOwnKeys) && !faults_.is_down) return inner().list(options);
    return Around::list(options);
  }
  Task<GetResult> get(const Context& context, const std::string& key,
                      const GetOptions& options) override {
    GODWIT_CO_TRY(GetResult got, co_await Around::get(context, key, options));
    if (!faults_.damaged.contains(key)) co_return got;
    GODWIT_CO_TRY(std::string bytes, co_await read_all(*got.body, got.info.size));
    bytes.back() ^= 1;
    got.body = std::make_unique<MemoryBody>(std::move(bytes));
    co_return got;
  }

 private:
  Task<Context> before(const Context& context, StoreCall call) override {
    faults_.gets += call.operation == Call::get ? 1 : 0;
    faults_.scanned_pages += call.operation == Call::list ? 1 : 0;
    if (faults_.is_down)
      co_return fail(Error(Code::unavailable, "the store is down").with(Outcome::not_applied));
    while (faults_.hangs && faults_.hangs(call)) {
      ++faults_.hanging;
      const Result<void> slept = co_await context.sleep(100ms);
      --faults_.hanging;
      GODWIT_CO_CHECK(slept);
    }
    if (faults_.fails && faults_.fails(call)) {
      ++faults_.failed;
      co_return fail(Error(faults_.error, "the store refuses the call").with(Outcome::not_applied));
    }
    if (call.operation == Call::put || call.operation == Call::copy)
      faults_.damaged.erase(std::string(call.key));
    co_return context;
  }

  Faults& faults_;
};

bool is_scan(const StoreCall& call) { return call.operation == Call::list; }
bool is_large_upload(const StoreCall& call) { return call.sent >= kLargeSize; }

CallFilter reads_of(const std::string& key) {
  return [key](const StoreCall& call) { return call.operation == Call::get && call.key == key; };
}

CallFilter writes_of(const std::string& key) {
  return [key](const StoreCall& call) {
    return call.operation != Call::get && call.operation != Call::head && call.key == key;
  };
}

Variant one_process(Mode mode, std::size_t stores = 2) {
  return {.mode = mode,
          .stores = stores,
          .has_node_per_store = false,
          .coordination = Coordination::none};
}

class UnfinishedWork : public ScriptedTest {
 protected:
  UnfinishedWork() {
    cluster_.options().wrap = [this](const std::string& name, std::unique_ptr<Store> store) {
      return std::make_unique<FaultyStore>(std::move(store), faults_[name]);
    };
  }
  void TearDown() override {
    for (auto& [store, faults] : faults_) faults.hangs = faults.fails = nullptr;
    ScriptedTest::TearDown();
  }

  /// Sends a request that must succeed within a second. The judge does not see the request.
  S3Response at_once(const S3Request& request, const std::string& store = {}) {
    sim::Cluster::Node& receiver = store.empty() ? primary_node() : node(store);
    const MonoTime begun = world_.mono_now();
    S3Response response;
    run(store_result(receiver.s3->send(request), response));
    EXPECT_LT(world_.mono_now() - begun, 1s) << request.method << " " << request.target;
    EXPECT_TRUE(response.status / 100 == 2 && response.error_code().empty())
        << request.method << " " << request.target << ": " << response.summary();
    return response;
  }
  std::vector<std::string> listed_keys() {
    return at_once({"GET", "/docs?list-type=2"}).elements("Key");
  }
  /// Uploads one large part of "docs/k", and returns the request that completes the upload.
  S3Request upload_part() {
    const std::string id = at_once({"POST", "/docs/k?uploads"}).element("UploadId");
    const std::string upload = "/docs/k?uploadId=" + id;
    const S3Response part = at_once({"PUT", upload + "&partNumber=1", large_});
    return {"POST", upload, test::completion_xml({part.header("ETag")})};
  }
  /// Writes `key` without the gateway, which limits the choice of the mode and costs time.
  Result<Receipt> put_directly(group::GroupInterface& group, const std::string& key,
                               std::string_view content, const WriteParams& options = {}) {
    const Context limited = Context(*node("a").world).with_timeout(30s);
    ViewBody body(as_bytes(content));
    const transfer::Incoming incoming{.body = &body, .size = content.size()};
    return result_of(group.put(limited, key, incoming, options));
  }

  [[nodiscard]] bool hangs(const std::string& store) { return faults_[store].hanging > 0; }
  [[nodiscard]] bool until_hanging(const std::string& store) {
    return until([&] { return hangs(store); });
  }
  /// REQUIRES: the node of `store` is down.
  void lose_data_dir(const std::string& store) {
    sim::Cluster::Node& machine = node(store);
    sim::write_image(sim::disk_of(machine), sim::data_dir_of(machine), {});
    machine.engine = kv::SimEngine([this] { return world_.random(); });
  }
  /// Empties a target, and starts its initial sync.
  void replace_target(const std::string& store) {
    run(sim::remove_all(context_, cluster_.store(store)));
    EXPECT_TRUE(result_of(node(store).group->targets().replace(context_, store)));
  }
  /// Returns a reader of the log of `store`, as a process with `read_only` has.
  log::ReadOnlyReplica& open_reader(const std::string& store) {
    reader_.reset();
    read_store_ = std::make_unique<FaultyStore>(cluster_.view_of(store), faults_["reader"]);
    const auto marker = result_of(log::read_marker(context_, *read_store_));
    reader_.emplace(world_, *read_store_, marker.value().value());
    EXPECT_TRUE(result_of(reader_->catch_up(context_)));
    return *reader_;
  }

  std::map<std::string, Faults> faults_;
  const std::string large_ = std::string(kLargeSize, 'x');

 private:
  std::unique_ptr<Store> read_store_;
  std::optional<log::ReadOnlyReplica> reader_;
};

// Large objects.

class UnassembledUpload : public UnfinishedWork {
 protected:
  void complete_upload() {
    const S3Request completion = upload_part();
    faults_["a"].hangs = faults_["b"].hangs = writes_of("docs/k");
    at_once(completion);
    EXPECT_TRUE(until_hanging("a") && until_hanging("b"));
  }
};
INSTANTIATE_TEST_SUITE_P(, UnassembledUpload,
                         testing::Values(Variant{.stores = 2}, one_process(Mode::semi_sync)),
                         testing::PrintToStringParamName());

TEST_P(UnassembledUpload, delays_no_other_write_of_its_key) {
  complete_upload();
  at_once({"PUT", "/docs/k", large_ + "later"});
  at_once({"DELETE", "/docs/k"});
  at_once({"PUT", "/docs/k", "last"});
  faults_["a"].hangs = faults_["b"].hangs = nullptr;
  EXPECT_TRUE(installs("a", "docs/k", "last") && installs("b", "docs/k", "last"));
}

TEST_P(UnassembledUpload, does_not_delay_a_switchover) {
  complete_upload();
  ASSERT_TRUE(move_primary("a", {.to = "b", .patience = 2s}));
  ASSERT_TRUE(until([this] { return cluster_.primary() == "b"; }, 2s));
  EXPECT_TRUE(at_once({"GET", "/docs/k"}).body == large_);
  EXPECT_TRUE(hangs("b"));
}

class KeptLargeVersion : public UnfinishedWork {
 protected:
  KeptLargeVersion() { cluster_.options().keep_versions = 24h; }
};
INSTANTIATE_TEST_SUITE_P(, KeptLargeVersion,
                         testing::Values(Variant{.stores = 2}, one_process(Mode::sync)),
                         testing::PrintToStringParamName());

TEST_P(KeptLargeVersion, delays_no_put_of_its_key_while_a_client_uploads_it) {
  faults_["b"].hangs = is_large_upload;
  start({Verb::put, "docs", "k", "", kLargeContent});
  ASSERT_TRUE(until_hanging("b"));
  const MonoTime begun = world_.mono_now();
  put("small");
  EXPECT_LT(world_.mono_now() - begun, 1s);
  faults_["b"].hangs = nullptr;
  EXPECT_EQ(finish().status, Status::ok);
}

TEST_P(KeptLargeVersion, delays_no_put_of_its_key_while_the_target_downloads_it) {
  faults_["b"].hangs = is_large_upload;
  ASSERT_TRUE(put_directly(node("a").replicas(), "docs/k", large_, {.mode = Mode::async}));
  ASSERT_TRUE(until_hanging("b"));
  at_once({"PUT", "/docs/k", "small"});
  EXPECT_TRUE(hangs("b"));
}

class OpenUpload : public UnfinishedWork {};
INSTANTIATE_TEST_SUITE_P(, OpenUpload, testing::Values(Variant{.mode = Mode::async, .stores = 2}),
                         testing::PrintToStringParamName());

TEST_P(OpenUpload, counts_as_the_lag_of_a_target_that_lacks_a_part) {
  faults_["b"].hangs = is_large_upload;
  upload_part();
  wait(3s);
  EXPECT_TRUE(hangs("b"));
  EXPECT_GE(target("b").lag, 2s);
  EXPECT_FALSE(target("b").caught_up);
  faults_["b"].hangs = nullptr;
  EXPECT_TRUE(until([this] { return target("b").lag == 0s; }, 5s));
}

class HangingScrub : public UnfinishedWork {
 protected:
  HangingScrub() { cluster_.options().scrub_interval = 30s; }
};
INSTANTIATE_TEST_SUITE_P(, HangingScrub, testing::Values(one_process(Mode::semi_sync)),
                         testing::PrintToStringParamName());

TEST_P(HangingScrub, delays_no_repair_of_another_object) {
  put("precious");
  at_once({"PUT", "/docs/large", large_});
  settle();
  faults_["a"].hangs = reads_of("docs/large");
  ASSERT_TRUE(until_hanging("a"));
  faults_["a"].damaged = {"docs/k"};
  EXPECT_EQ(read(), "precious");
  wait(3s);
  EXPECT_THAT(faults_["a"].damaged, IsEmpty());
  EXPECT_THAT(status().scrubs, testing::Contains(testing::Field(&ScrubStatus::repaired, 1U)));
  EXPECT_TRUE(hangs("a"));
}

// Targets that lack objects.

class LaggingReadReplica : public UnfinishedWork {};
INSTANTIATE_TEST_SUITE_P(, LaggingReadReplica,
                         testing::Values(Variant{.has_node_per_store = false, .has_vault = true}),
                         testing::PrintToStringParamName());

TEST_P(LaggingReadReplica, keeps_a_state_that_the_primary_had) {
  at_once({"PUT", "/docs/index", "names the old pack"});
  at_once({"PUT", "/docs/old", "pack"});
  settle();
  faults_["c"].hangs = is_large_upload;
  at_once({"PUT", "/docs/new", large_});
  at_once({"PUT", "/docs/index", "names the new pack"});
  at_once({"DELETE", "/docs/old"});
  wait(5s);
  EXPECT_TRUE(hangs("c"));
  EXPECT_TRUE(holds("c", "docs/index", "names the old pack"));
  EXPECT_TRUE(holds("c", "docs/old", "pack"));
  faults_["c"].hangs = nullptr;
  settle();
  EXPECT_TRUE(holds("c", "docs/index", "names the new pack"));
  EXPECT_FALSE(holds("c", "docs/old", "pack"));
}

class DroppedTarget : public UnfinishedWork {};
INSTANTIATE_TEST_SUITE_P(
    , DroppedTarget,
    testing::Values(Variant{.stores = 2, .degrades = true},
                    Variant{.stores = 2, .versioning = "Enabled", .degrades = true}),
    testing::PrintToStringParamName());

TEST_P(DroppedTarget, has_a_recovery_point_before_the_first_write_that_it_lacks) {
  const auto write = [this](const std::string& key, const std::string& content) {
    const WallTime time =
        put_directly(node("a").replicas(), key, content).value().version.time.wall();
    wait(1s);
    return time;
  };
  must({Verb::create_bucket, "other"});
  set_reachable("b", false);
  const WallTime held = write("docs/k", "drops the target");
  const WallTime lacking = write("docs/large", large_);
  write("other/k", "later");
  faults_["b"].hangs = is_large_upload;
  reconnect_all();
  ASSERT_TRUE(installs("b", "docs/k", "drops the target", 20s));
  wait(5s);
  ASSERT_TRUE(hangs("b"));
  ASSERT_EQ(standing("b"), Standing::behind);
  EXPECT_GE(target("b").recovery_point, held);
  EXPECT_LT(target("b").recovery_point, lacking);
}

TEST_P(DroppedTarget, with_a_hole_fails_no_write_although_the_primary_cannot_copy_the_body) {
  refuse_bodies("b", "docs/k", Code::permission_denied);
  must({Verb::put, "docs", "k", "", kLargeContent});
  ASSERT_TRUE(
      until([this] { return target("b").holes > 0 && standing("b") == Standing::in_sync; }));
  faults_["a"].fails = [](const StoreCall& call) {
    return call.operation == Call::copy || reads_of("docs/k")(call);
  };
  put("overwrites");
  EXPECT_EQ(read(), "overwrites");
  must({Verb::remove, "docs", "k"});
  EXPECT_EQ(read(), "NoSuchKey");
  // Without versioning, the primary needs no copy of the replaced body.
  if (!GetParam().versioning.empty()) EXPECT_GT(faults_["a"].failed, 0);
}

class AsyncTarget : public UnfinishedWork {};
INSTANTIATE_TEST_SUITE_P(, AsyncTarget, testing::Values(Variant{.mode = Mode::async, .stores = 2}),
                         testing::PrintToStringParamName());

// Only the backlog, which `tasks` includes, has a maximum size.
TEST_P(AsyncTarget, keeps_its_dead_letters_out_of_its_backlog) {
  constexpr std::size_t kKeys = 100;  // more than the installer works on at once
  cluster_.rejected("b")["docs/refused/"] = Code::permission_denied;
  for (std::size_t i = 0; i < kKeys; ++i)
    ASSERT_TRUE(put_directly(node("a").replicas(), "docs/refused/" + std::to_string(i), "x"));
  wait(20s);
  const ReviewQuery query{.kind = ReviewKind::dead_letter, .most = kKeys};
  ASSERT_EQ(result_of(node("b").group->archive().review(context_, query))->items.size(), kKeys);
  EXPECT_EQ(target("b").tasks, 0U);
  at_once({"PUT", "/docs/k", large_});
  EXPECT_TRUE(installs("b", "docs/k", large_));
}

TEST_P(AsyncTarget, lists_its_recovery_point_at_once_after_a_failover) {
  at_once({"PUT", "/docs/k", "kept"});
  settle();
  refuse_bodies("b", "docs/pack", Code::throttled);
  at_once({"PUT", "/docs/pack", large_});
  at_once({"PUT", "/docs/undone", large_});
  ASSERT_TRUE(installs("b", "docs/undone", large_));
  faults_["b"].hangs = writes_of("docs/undone");
  fail_over();
  EXPECT_THAT(listed_keys(), ElementsAre("k"));
  EXPECT_TRUE(holds("b", "docs/undone", large_));
}

class IncompleteSuccessor : public UnfinishedWork {};
INSTANTIATE_TEST_SUITE_P(, IncompleteSuccessor, testing::Values(Variant{}),
                         testing::PrintToStringParamName());

TEST_P(IncompleteSuccessor, fails_no_listing_while_it_copies_the_commits_of_another_store) {
  faults_["c"].fails = is_large_upload;
  must({Verb::put, "docs", "k", "", kLargeContent});
  faults_["c"].hangs = std::exchange(faults_["c"].fails, nullptr);
  isolate_only_a();
  request_failover("c");
  ASSERT_TRUE(until([this] { return cluster_.primary() != "a" && cluster_.serving() > 0; }));
  ASSERT_TRUE(until_hanging("c"));
  // A read waits up to five seconds for the first commit of an epoch.
  EXPECT_EQ(send_unjudged({"GET", "/docs?list-type=2"}).element("Key"), "k");
  EXPECT_EQ(at_once({"GET", "/docs?list-type=2"}, "c").element("Key"), "k");
  EXPECT_TRUE(hangs("c"));
}

class RefilledTarget : public UnfinishedWork {};
INSTANTIATE_TEST_SUITE_P(, RefilledTarget,
                         testing::Values(Variant{.mode = Mode::async, .stores = 2},
                                         one_process(Mode::async)),
                         testing::PrintToStringParamName());

TEST_P(RefilledTarget, is_in_sync_seconds_after_its_last_copy) {
  at_once({"PUT", "/docs/k", large_});
  settle();
  faults_["b"].hangs = is_large_upload;
  replace_target("b");
  ASSERT_TRUE(until_hanging("b"));
  wait(3s);
  ASSERT_EQ(target("b").state, State::syncing);
  faults_["b"].hangs = nullptr;
  ASSERT_TRUE(installs("b", "docs/k", large_));
  wait(3s);
  EXPECT_EQ(target("b").state, State::active);
  EXPECT_EQ(standing("b"), Standing::in_sync);
}

TEST_P(RefilledTarget, deletes_and_conditionally_overwrites_objects_that_it_has_not_copied) {
  for (const char* const key : {"deleted", "replaced"})
    at_once({"PUT", std::string("/docs/") + key, large_});
  settle();
  faults_["b"].hangs = is_large_upload;
  replace_target("b");
  ASSERT_TRUE(until([this] { return faults_["b"].hanging == 2; }));
  isolate_only_a();
  force_failover("b");
  at_once({"DELETE", "/docs/deleted"});
  at_once({"PUT", "/docs/replaced", "new", {{"if-match", test::single_part_etag(large_)}}});
  EXPECT_THAT(listed_keys(), ElementsAre("replaced"));
  EXPECT_EQ(at_once({"GET", "/docs/replaced"}).body, "new");
}

// Faults that no client notices.

class SingleDaemon : public UnfinishedWork {};
INSTANTIATE_TEST_SUITE_P(, SingleDaemon, testing::Values(one_process(Mode::async)),
                         testing::PrintToStringParamName());

TEST_P(SingleDaemon, reports_that_the_primary_refuses_to_read_an_object) {
  put("readable elsewhere");
  settle();
  faults_["a"].fails = reads_of("docs/k");
  faults_["a"].error = Code::permission_denied;
  for (int i = 0; i < 10; ++i) {
    EXPECT_EQ(read(), "readable elsewhere");
    wait(10s);
  }
  EXPECT_GT(faults_["a"].failed, 0);
  EXPECT_THAT(
      status().background_failures,
      ElementsAre(testing::AllOf(testing::Field(&BackgroundFailure::store, "a"),
                                 testing::Field(&BackgroundFailure::work, "read objects"))));
}

TEST_P(SingleDaemon, notices_an_emptied_idle_service_at_the_next_health_check) {
  ASSERT_FALSE(cluster_.store("b").capabilities().no_late_writes);
  const auto has_marker = [this] {
    return result_of(log::read_marker(context_, cluster_.store("b"))).value().has_value();
  };
  put("restored");
  for (const Duration idle : {100s, 160s, 220s}) {
    wait(idle);
    run(sim::remove_all(context_, cluster_.store("b")));
    ASSERT_FALSE(has_marker());
    wait(cluster_.options().timeouts.health_check_interval + 3s);
    EXPECT_TRUE(has_marker());
    ASSERT_TRUE(installs("b", "docs/k", "restored", 2min));
  }
}

TEST_P(SingleDaemon, drops_the_record_of_a_delete_after_a_month_although_a_target_stays_away) {
  const auto has_record = [this] {
    return open_reader("a").rows().find({log::format::DELETED, "docs/k"}).value().has_value();
  };
  const auto restart_after = [this](Duration pause) {
    run(cluster_.kill(node("a"), Crash::process));
    wait(pause);
    run(cluster_.start(node("a")));
    wait(1min);
  };
  put("deleted");
  settle();
  faults_["b"].is_down = true;
  must({Verb::remove, "docs", "k"});
  restart_after(std::chrono::days(1));
  EXPECT_TRUE(has_record());
  restart_after(std::chrono::days(30));
  EXPECT_FALSE(has_record());
  ASSERT_TRUE(holds("b", "docs/k", "deleted"));
  faults_["b"].is_down = false;
  bring_back();
  EXPECT_EQ(read(), "NoSuchKey");
  EXPECT_FALSE(holds("b", "docs/k", "deleted"));
}

// A new `data_dir`.

class NewDataDir : public UnfinishedWork {
 protected:
  /// Kills the process, and starts another one whose scans of the stores never end.
  void restart_without_data_dir() {
    if (node("a").is_up) run(cluster_.kill(node("a"), Crash::process));
    lose_data_dir("a");
    for (const char* const store : {"a", "b"}) faults_[store].hangs = is_scan;
    run(cluster_.start(node("a")));
  }
};
INSTANTIATE_TEST_SUITE_P(, NewDataDir, testing::Values(one_process(Mode::async)),
                         testing::PrintToStringParamName());

TEST_P(NewDataDir, a_lagging_target_serves_alone_before_its_scan_ends) {
  at_once({"PUT", "/docs/k", "kept"});
  settle();
  faults_["b"].fails = is_large_upload;
  at_once({"PUT", "/docs/pack", large_});
  at_once({"PUT", "/docs/k", "names the pack"});
  wait(3s);
  ASSERT_GT(faults_["b"].failed, 0);
  run(cluster_.kill(node("a"), Crash::process));
  // `godwit recover` writes such a config.
  cluster_.options().stores = {"b"};
  node("a").config = {"b"};
  node("a").last_primary.clear();
  restart_without_data_dir();
  EXPECT_EQ(at_once({"GET", "/docs/k"}).body, "kept");
  EXPECT_THAT(listed_keys(), ElementsAre("k"));
  at_once({"PUT", "/docs/k", "new"});
  EXPECT_TRUE(until_hanging("b"));
}

TEST_P(NewDataDir, a_failed_primary_is_replaced_before_the_scans_end) {
  put("kept");
  settle();
  restart_without_data_dir();
  ASSERT_TRUE(until_hanging("a"));
  wait(2s);
  EXPECT_EQ(read(), "kept");
  cluster_.set_away("a", true);
  EXPECT_EQ(read(), "kept");  // The failure at "a" starts the frequent checks.
  ASSERT_TRUE(until([this] { return cluster_.primary() == "b"; }, 10s));
  EXPECT_EQ(read(), "kept");
  put("after the failover");
}

TEST_P(NewDataDir, the_first_listing_has_the_size_and_the_etag_of_an_encrypted_objects_plaintext) {
  at_once({"PUT", "/docs/k", "plaintext", {{"x-amz-server-side-encryption", "AES256"}}});
  settle();
  const std::string etag = at_once({"GET", "/docs?list-type=2"}).element("ETag");
  const ObjectInfo stored = result_of(cluster_.store("a").head(context_, "docs/k")).value();
  ASSERT_GT(stored.size, 9U);
  restart_without_data_dir();
  const S3Response listing = at_once({"GET", "/docs?list-type=2"});
  EXPECT_EQ(listing.element("Size"), "9");
  EXPECT_EQ(listing.element("ETag"), etag);
  EXPECT_TRUE(until_hanging("a"));
}

TEST_P(NewDataDir, a_restore_recreates_no_key_that_was_deleted_after_the_set_aside_put) {
  put("first");
  settle();
  isolate_targets();
  put("set aside");
  fail_over();
  must({Verb::remove, "docs", "k"});
  reconnect_all();
  settle();
  ASSERT_TRUE(is_set_aside("set aside"));
  restart_without_data_dir();
  faults_["a"].hangs = faults_["b"].hangs = nullptr;
  for (const Duration delay : {1s, 60s}) {
    wait(delay);
    const std::vector<ReviewItem> items = review();
    ASSERT_EQ(items.size(), 1U);
    EXPECT_TRUE(items[0].is_superseded) << delay;
    EXPECT_FALSE(result_of(
        node("a").group->archive().resolve(context_, items[0].id, ReviewAction::restore, nullptr)));
    EXPECT_EQ(send_unjudged({"GET", "/docs/k"}).status, 404U) << delay;
  }
}

TEST_P(NewDataDir, needs_no_scan_after_a_process_that_has_taken_over_another_data_dir) {
  put("of the first process");
  run(cluster_.kill(node("a"), Crash::process));
  const int before_takeover = faults_["a"].scanned_pages;
  run(cluster_.start(node("a")));
  put("of the second process");
  wait(2min);
  run(cluster_.stop(node("a")));
  ASSERT_GT(faults_["a"].scanned_pages, before_takeover);
  restart_without_data_dir();
  EXPECT_EQ(read(), "of the second process");
  wait(10s);
  EXPECT_FALSE(hangs("a") || hangs("b"));
}

// The writes of other programs.

class ExternalWrite : public UnfinishedWork {
 protected:
  ExternalWrite() { cluster_.options().detection.others_write = true; }
};
INSTANTIATE_TEST_SUITE_P(, ExternalWrite,
                         testing::Values(Variant{.stores = 2}, one_process(Mode::sync)),
                         testing::PrintToStringParamName());

TEST_P(ExternalWrite, is_readable_before_the_target_has_its_body) {
  settle();
  faults_["b"].hangs = is_large_upload;
  ASSERT_TRUE(result_of(test::put_object(context_, cluster_.store("a"), "docs/k", large_)));
  EXPECT_TRUE(at_once({"GET", "/docs/k"}).body == large_);
  EXPECT_TRUE(until_hanging("b"));
}

// Processes with `read_only`.

class ReaderOfOneStore : public UnfinishedWork {};
INSTANTIATE_TEST_SUITE_P(, ReaderOfOneStore, testing::Values(one_process(Mode::async, 1)),
                         testing::PrintToStringParamName());

TEST_P(ReaderOfOneStore, verifies_a_range_of_a_very_large_put_with_one_request) {
  ASSERT_TRUE(put_directly(node("a").replicas(), "docs/k", std::string(65 * kMiB, 'x')));
  settle();
  log::ReadOnlyReplica& reader = open_reader("a");
  const auto read_range = [&]() -> Result<std::string> {
    const GetOptions middle{.range = ByteRange{40 * kMiB, 3}};
    GODWIT_TRY(const auto object, result_of(reader.read(context_, "docs/k", middle)));
    return result_of(read_all(*object.content.body, kMiB));
  };
  faults_["reader"].gets = 0;
  EXPECT_EQ(read_range().value(), "xxx");
  EXPECT_EQ(faults_["reader"].gets, 1);
  faults_["reader"].damaged = {"docs/k"};
  const Result<std::string> damaged = read_range();
  ASSERT_FALSE(damaged);
  EXPECT_EQ(damaged.error().code(), Code::corrupted);
}

class ReaderOfNodes : public UnfinishedWork {};
INSTANTIATE_TEST_SUITE_P(, ReaderOfNodes,
                         testing::Values(Variant{}, Variant{.coordination = Coordination::witness}),
                         testing::PrintToStringParamName());

TEST_P(ReaderOfNodes, knows_the_current_primary_and_an_incomplete_target) {
  at_once({"PUT", "/docs/k", large_});
  settle();
  ASSERT_TRUE(move_primary("a", {.to = "b"}));
  settle();
  faults_["c"].hangs = is_large_upload;
  replace_target("c");
  ASSERT_TRUE(until_hanging("c"));
  wait(2s);

  GroupConfig config;
  config.configured_primary = "a";
  for (const std::string& name : sim::Cluster::kStores) config.stores.push_back({.name = name});
  godwit::node::ReadSources sources(world_, config, null_log());
  for (const std::string& name : sim::Cluster::kStores) sources.add(name, cluster_.view_of(name));
  CancelSource closing;
  const Context reading = context_.with_cancel(closing.token());
  EXPECT_TRUE(result_of(sources.start(reading)));
  EXPECT_EQ(sources.order({.preference = ReadPreference::primary})->front()->name, "b");
  EXPECT_TRUE(sources.check_complete(*sources.order({.from = "a"})->front()));
  EXPECT_FALSE(sources.check_complete(*sources.order({.from = "c"})->front()));
  closing.cancel();
  EXPECT_TRUE(result_of(sources.close()));
}

// Groups that `ScriptedTest::SetUp` cannot open.

class TwoPrimaries : public UnfinishedWork {
 protected:
  void SetUp() override {
    cluster_.options().topology = Topology::multi_primary;
    run(cluster_.open());
    wait(5s);
    at_once({"PUT", "/docs"});
    wait(5s);
  }
};
INSTANTIATE_TEST_SUITE_P(, TwoPrimaries, testing::Values(Variant{.mode = Mode::async, .stores = 2}),
                         testing::PrintToStringParamName());

TEST_P(TwoPrimaries, a_copy_from_an_unresponsive_node_delays_no_write_of_its_key) {
  faults_["b"].hangs = reads_of("docs/k");
  at_once({"PUT", "/docs/k", large_}, "b");
  ASSERT_TRUE(until_hanging("b"));
  cluster_.freeze(node("b"), 10s);
  at_once({"PUT", "/docs/k", "small"}, "a");
  at_once({"PUT", "/docs/k", large_ + "later"}, "a");
  faults_["b"].hangs = nullptr;
  EXPECT_TRUE(installs("b", "docs/k", large_ + "later", 1min));
}

TEST_P(TwoPrimaries, a_new_store_serves_s3_writes_during_its_initial_sync) {
  for (const char* const key : {"deleted", "replaced"})
    at_once({"PUT", std::string("/docs/") + key, large_});
  wait(5s);
  run(cluster_.stop(node("b")));
  run(sim::remove_all(context_, cluster_.store("b")));
  lose_data_dir("b");
  faults_["b"].hangs = is_large_upload;
  run(cluster_.start(node("b")));
  ASSERT_TRUE(until_hanging("b"));
  wait(2s);
  at_once({"PUT", "/docs/fresh", "x"}, "b");
  at_once({"DELETE", "/docs/deleted"}, "b");
}

TEST_P(TwoPrimaries, a_new_store_deletes_an_object_that_it_has_not_copied) {
  at_once({"PUT", "/docs/k", large_});
  wait(5s);
  run(cluster_.stop(node("b")));
  run(sim::remove_all(context_, cluster_.store("b")));
  lose_data_dir("b");
  faults_["b"].hangs = is_large_upload;
  run(cluster_.start(node("b")));
  ASSERT_TRUE(until_hanging("b"));
  const Context limited = Context(*node("b").world).with_timeout(1s);
  EXPECT_TRUE(result_of(node("b").replicas().remove(limited, "docs/k", {})));
  faults_["b"].hangs = nullptr;
  wait(10s);
  EXPECT_THAT(listed_keys(), IsEmpty());
}

/// A library whose primary "b" has no room for the write that a failover has set aside.
class StuckReplay : public UnfinishedWork {
 protected:
  void SetUp() override {
    GroupConfig config{{.name = "g",
                        .data_dir = "/library",
                        .mode = Mode::async,
                        .diverged_writes = DivergedWrites::replay}};
    config.configured_primary = "a";
    sim::GroupSetup setup{.config = std::move(config),
                          .engine = node("a").engine,
                          .to_nodes = cluster_.network().of("a"),
                          .log = story_.log_of("a"),
                          .background = library_.with_cancel(closing_.token())};
    for (const char* const name : {"a", "b"}) {
      setup.config.stores.push_back({.name = name, .region = name});
      setup.local_stores[name] =
          std::make_unique<FaultyStore>(cluster_.view_of(name), faults_[name]);
    }
    group_ = result_of(sim::open_group(library_, std::move(setup))).value();
    wait(5s);
    faults_["b"].fails = is_large_upload;
    faults_["b"].error = Code::no_space;
    faults_["b"].is_down = true;
    ASSERT_TRUE(put_directly(group_->objects(), "k", large_));
    faults_["a"].is_down = true;
    wait(1s);
    faults_["b"].is_down = false;
    ASSERT_TRUE(until([this] { return group_->state()->primary == "b"; }));
    faults_["a"].is_down = false;
    wait(1min);
    ASSERT_GT(faults_["b"].failed, 1);
    ASSERT_FALSE(has_key());
  }
  void TearDown() override {
    closing_.cancel();
    if (group_) EXPECT_TRUE(result_of(group_->close()));
    UnfinishedWork::TearDown();
  }
  bool has_key() { return result_of(group_->objects().head(library_, "k", {})).has_value(); }

  const Context library_{*node("a").world};
  CancelSource closing_;
  std::unique_ptr<sim::SimGroup> group_;
};
INSTANTIATE_TEST_SUITE_P(, StuckReplay, testing::Values(one_process(Mode::async)),
                         testing::PrintToStringParamName());

TEST_P(StuckReplay, is_counted_in_the_status) {
  const ReviewQuery query{.kind = ReviewKind::set_aside};
  EXPECT_EQ(result_of(group_->archive().review(library_, query))->items.size(), 1U);
  EXPECT_EQ(group_->objects().status().set_aside, 1U);
}

TEST_P(StuckReplay, prevents_no_switchover_and_ends_at_the_next_primary) {
  const Result<MoveReport> moved =
      result_of(group_->failover().move_primary(library_, {.to = "a", .patience = 2s}));
  ASSERT_TRUE(moved) << moved.error().to_string();
  EXPECT_TRUE(until([this] { return has_key(); }, 10s));
}

}  // namespace
}  // namespace godwit::swarm::unfinished_work
