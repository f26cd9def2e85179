#include <fcntl.h>

#include <cstring>
#include <future>
#include <latch>

#include "library/map_store_test.h"
#include "support/random_bytes.h"
#include "support/store_fixture.h"

namespace godwit {
namespace {

// Elements: A38
TEST_F(StoreTest, put_get_head_list_and_remove_work_on_all_stores) {
  open();
  const auto receipt = store_->put("a/k", "body", {.metadata = {.content_type = "text/x"}});
  ASSERT_TRUE(receipt);
  EXPECT_EQ(receipt->targets.size(), 2U);
  EXPECT_EQ(get("a/k"), "body");
  const auto head = store_->head("a/k");
  ASSERT_TRUE(head);
  EXPECT_EQ(head->info.size, 4U);
  EXPECT_EQ(head->info.metadata.content_type, "text/x");
  EXPECT_TRUE(head->info.metadata.user.empty());
  EXPECT_EQ(head->version, receipt->version);
  EXPECT_EQ(head->from, "p");
  EXPECT_TRUE(store_->exists("a/k").value());
  EXPECT_FALSE(store_->exists("a/none").value());
  EXPECT_EQ(store_->exists("a/k", {.from = "nobody"}).error().code(), Code::invalid_argument);
  ASSERT_TRUE(eventually([&] { return settled(); }));
  EXPECT_EQ(body_in_b("a/k"), "body");
  EXPECT_EQ(get("a/k", {.preference = ReadPreference::secondary}), "body");
  ASSERT_TRUE(store_->remove("a/k"));
  EXPECT_EQ(store_->get("a/k").error().code(), Code::not_found);
  ASSERT_TRUE(eventually([&] { return settled(); }));
  EXPECT_FALSE(fs::exists(path("b/a/k")));
}

// Elements: C2
TEST_F(StoreTest, listing_is_sorted_and_honours_prefix_start_key_and_early_stop) {
  open();
  for (const char* key : {"b", "a/3", "a/1", "a/2"}) ASSERT_TRUE(store_->put(key, "x"));
  std::vector<std::string> keys;
  const auto note = [&](const ListEntry& entry) {
    keys.push_back(entry.key);
    return true;
  };
  ASSERT_TRUE(store_->list({}, note));
  EXPECT_EQ(keys, (std::vector<std::string>{"a/1", "a/2", "a/3", "b"}));
  keys.clear();
  ASSERT_TRUE(store_->list({.prefix = "a/", .start_after = "a/1"}, note));
  EXPECT_EQ(keys, (std::vector<std::string>{"a/2", "a/3"}));
  int calls = 0;
  ASSERT_TRUE(store_->list({}, [&](const ListEntry&) { return ++calls < 2; }));
  EXPECT_EQ(calls, 2);
}

TEST_F(StoreTest, a_target_can_be_listed) {
  open();
  ASSERT_TRUE(store_->put("k", "x"));
  ASSERT_TRUE(eventually([&] { return settled(); }));
  fs::remove(path("b/k"));
  std::size_t count = 0;
  const auto add = [&](const ListEntry&) { return ++count > 0; };
  ASSERT_TRUE(store_->list({}, add, {.from = "b"}));
  EXPECT_EQ(count, 1U) << "the listing comes from the target's catalog";
  EXPECT_EQ(store_->get("k", {.from = "b"}).value().body, "x") << "a listed object is readable";
  ASSERT_TRUE(store_->list({}, add, {.preference = ReadPreference::primary}));
  EXPECT_EQ(count, 2U);
  const auto refused = store_->list({}, add, {.range = ByteRange{.offset = 0, .size = 1}});
  EXPECT_EQ(refused.error().code(), Code::invalid_argument);
}

TEST_F(StoreTest, streaming_get_runs_on_the_callers_thread) {
  open();
  std::string body(1'000'000, 'x');
  for (std::size_t i = 0; i < body.size(); ++i) body[i] = static_cast<char>(i * i);
  ASSERT_TRUE(store_->put("k", body));
  std::string seen;
  const auto self = std::this_thread::get_id();
  const auto head = store_->get("k", [&](std::span<const std::byte> piece) -> Result<void> {
    EXPECT_EQ(std::this_thread::get_id(), self);
    seen.append(reinterpret_cast<const char*>(piece.data()), piece.size());
    return {};
  });
  ASSERT_TRUE(head);
  EXPECT_EQ(head->info.size, body.size());
  EXPECT_TRUE(seen == body);
  const auto stopped = store_->get("k", [](std::span<const std::byte>) -> Result<void> {
    return std::unexpected(Error(Code::no_space, "enough"));
  });
  EXPECT_EQ(stopped.error().message(), "enough");
  const auto throws = [](std::span<const std::byte>) -> Result<void> { throw 1; };
  EXPECT_THROW((void)store_->get("k", throws), int);
  EXPECT_EQ(store_->get("k", ReadOptions{.max_bytes = 10}).error().code(), Code::limit_exceeded);
  EXPECT_EQ(get("k", {.range = ByteRange{.offset = 0, .size = 2}}), body.substr(0, 2));
}

TEST_F(StoreTest, streaming_put_runs_on_the_callers_thread) {
  open();
  const std::string body = test::random_bytes(20'000'000, 1);
  std::size_t given = 0;
  const auto self = std::this_thread::get_id();
  const auto source = [&](std::span<std::byte> into) -> Result<std::size_t> {
    EXPECT_EQ(std::this_thread::get_id(), self);
    const std::size_t count = std::min({into.size(), body.size() - given, std::size_t{77'777}});
    std::memcpy(into.data(), body.data() + given, count);
    given += count;
    return count;
  };
  ASSERT_TRUE(store_->put("k", source));
  EXPECT_TRUE(get("k") == body);
  ASSERT_TRUE(eventually([&] { return settled(); }));
  EXPECT_TRUE(body_in_b("k") == body);
  given = body.size() - 10;
  ASSERT_TRUE(store_->put("small", source, 10));
  EXPECT_EQ(get("small"), body.substr(body.size() - 10));
  given = 0;
  const auto longer = store_->put("other", source, body.size() - 1);
  EXPECT_EQ(longer.error().code(), Code::invalid_argument);
  const auto stops = [&](std::span<std::byte>) -> Result<std::size_t> {
    return std::unexpected(Error(Code::no_space, "enough"));
  };
  EXPECT_EQ(store_->put("other", stops).error().message(), "enough");
  const auto throws = [](std::span<std::byte>) -> Result<std::size_t> { throw 1; };
  EXPECT_THROW((void)store_->put("other", throws), int);
  EXPECT_FALSE(store_->exists("other").value());
}

TEST_F(StoreTest, closing_ends_a_put_whose_source_hangs) {
  open();
  std::promise<void> asked;
  std::promise<void> go_on;
  const auto source = [&](std::span<std::byte>) -> Result<std::size_t> {
    asked.set_value();
    go_on.get_future().wait();
    return 0;
  };
  auto put = std::async(std::launch::async, [&] { return store_->put("k", source); });
  asked.get_future().wait();
  ASSERT_TRUE(store_->close(0s));
  go_on.set_value();
  EXPECT_EQ(put.get().error().code(), Code::cancelled);
}

TEST_F(StoreTest, conditional_writes_check_the_current_object) {
  open();
  const auto first = store_->put("k", "1", {.expected = Expected{}});
  ASSERT_TRUE(first);
  EXPECT_EQ(store_->put("k", "2", {.expected = Expected{}}).error().code(),
            Code::precondition_failed);
  EXPECT_TRUE(store_->put("k", "2", {.expected = Expected{first->version}}));
}

// Elements: A2 A20 C6
TEST_F(StoreTest, a_paused_targets_backlog_survives_a_restart) {
  open();
  ASSERT_TRUE(store_->pause("b"));
  for (int i = 0; i < 20; ++i) ASSERT_TRUE(store_->put("k" + std::to_string(i), "x"));
  ASSERT_TRUE(store_->remove("k0"));
  const auto left = store_->close(kHangLimit);
  ASSERT_TRUE(left);
  EXPECT_FALSE(left->drained);
  ASSERT_EQ(left->backlogs.size(), 1U);
  EXPECT_EQ(left->backlogs[0].target, "b");
  EXPECT_GE(left->backlogs[0].tasks, 20U);  // 20 keys, or 21 writes with the delete
  EXPECT_FALSE(fs::exists(path("b/k1")));
  store_.reset();
  open();
  EXPECT_FALSE(fs::exists(path("b/k1"))) << "the target is still paused";
  resume("b");
  EXPECT_EQ(body_in_b("k1"), "x");
  EXPECT_FALSE(fs::exists(path("b/k0")));
  EXPECT_TRUE(store_->close(kHangLimit)->drained);
}

TEST_F(StoreTest, the_destructor_finishes_slow_copies_and_reports_the_rest) {
  config_.log = nullptr;
  config_.targets[1].bandwidth = "1MiB";
  open();
  ASSERT_TRUE(store_->pause("a"));
  const std::string body(500'000, 'x');
  ASSERT_TRUE(store_->put("k", body));
  testing::internal::CaptureStderr();
  store_.reset();
  const std::string printed = testing::internal::GetCapturedStderr();
  EXPECT_TRUE(printed.contains("'a' lacks 1 write (replication is paused)")) << printed;
  EXPECT_EQ(body_in_b("k").size(), body.size());
}

TEST_F(StoreTest, close_waits_beyond_the_sync_timeout_while_bytes_move) {
  config_.targets[1].bandwidth = "256KiB";
  config_.targets[1].sync_timeout = 5s;
  open();
  const std::string body(1'700'000, 'x');
  ASSERT_TRUE(store_->put("k", body));
  ASSERT_TRUE(store_->close());
  EXPECT_EQ(body_in_b("k").size(), body.size());
}

// Elements: A8
TEST_F(StoreTest, the_configured_primary_has_its_priority_after_a_switchover) {
  config_.primary.priority = 0;  // with equal priorities, "b" would precede "p"
  open();
  ASSERT_TRUE(store_->move_primary({.to = "a"}));
  EXPECT_TRUE(eventually([&] {
    const auto plan = store_->move_primary({.dry_run = true});
    return settled() && plan && plan->to == "p";
  })) << diagnostics();
}

TEST_F(StoreTest, the_configured_primary_has_its_bandwidth_after_a_switchover) {
  config_.primary.bandwidth = "1KiB";
  open();
  const std::string body(1'000'000, 'x');  // a quarter of an hour at the limit
  ASSERT_TRUE(store_->put("as-primary", body));
  ASSERT_TRUE(eventually([&] { return settled(); })) << diagnostics();
  ASSERT_TRUE(store_->move_primary({.to = "a"}));
  ASSERT_TRUE(eventually([&] { return settled(); })) << diagnostics();
  ASSERT_TRUE(store_->put("as-target", body));
  ASSERT_TRUE(eventually([&] { return body_in_b("as-target") == body; }));
  ASSERT_TRUE(eventually([&] { return status("p").lag > 1s; })) << diagnostics();
  EXPECT_FALSE(fs::exists(path("p/as-target")));
}

// Elements: C6
TEST_F(StoreTest, a_clean_close_drains_within_its_time) {
  open();
  for (int i = 0; i < 100; ++i) ASSERT_TRUE(store_->put("k" + std::to_string(i), "x"));
  const auto left = store_->close(kHangLimit);
  ASSERT_TRUE(left);
  EXPECT_TRUE(left->drained);
  for (int i = 0; i < 100; ++i) EXPECT_EQ(body_in_b("k" + std::to_string(i)), "x");
  EXPECT_EQ(store_->put("k", "x").error().code(), Code::precondition_failed);
  EXPECT_EQ(store_->close().error().code(), Code::precondition_failed);
  EXPECT_EQ(store_->status().error().code(), Code::precondition_failed);
  EXPECT_EQ(store_->on_event([](const Event&) {}).error().code(), Code::precondition_failed);
  EXPECT_EQ(store_->put_async("k", "x", {}, [](Result<Receipt>) { FAIL(); }).error().code(),
            Code::precondition_failed);
}

TEST_F(StoreTest, a_data_dir_in_use_by_another_process_is_refused) {
  open();
  ASSERT_TRUE(store_->close(0s));
  store_.reset();
  const int other = ::open(path("data/catalog-g-p/LOCK").c_str(), O_RDWR);
  // Unlike RocksDB's own lock, this kind also excludes the process that holds it.
  struct flock whole_file{};
  whole_file.l_type = F_WRLCK;
  ASSERT_EQ(::fcntl(other, F_OFD_SETLK, &whole_file), 0);
  EXPECT_TRUE(refusal().contains("another process")) << refusal();
  ::close(other);
  open();
}

TEST_F(StoreTest, an_unwritten_store_reopens_and_can_become_primary) {
  open();
  reopen();
  ASSERT_TRUE(store_->move_primary({.to = "b"}));
  reopen();
  ASSERT_TRUE(store_->put("k", "1"));
  ASSERT_TRUE(store_->move_primary({.to = "a"}));
  reopen();
  EXPECT_EQ(get("k"), "1");
}

TEST_F(StoreTest, a_missing_primary_is_treated_as_lost_not_empty) {
  open();
  ASSERT_TRUE(store_->put("k", "1"));
  ASSERT_TRUE(store_->close(kHangLimit));
  store_.reset();
  fs::remove_all(path("p"));
  config_.health_check_timeout = 1s;  // opening waits this long for the missing primary
  store_ = ReplicatedStore::open(config_).value();
  EXPECT_TRUE(eventually([&] { return get("k") == "1"; })) << "a target takes over";
  EXPECT_EQ(body_in_b("k"), "1");
}

TEST_F(StoreTest, an_unreachable_primary_is_replaced_and_writes_continue) {
  config_.failover.check_interval = 50ms;
  config_.failover.detection_window = 300ms;
  open();
  ASSERT_TRUE(store_->put("k", "1"));
  ASSERT_TRUE(eventually([&] { return settled(); }));
  fs::rename(path("p"), path("gone"));
  ASSERT_TRUE(eventually([&] { return store_->status()->primary != "p"; }));
  EXPECT_EQ(store_->status()->epoch, 2U);
  EXPECT_EQ(store_->metrics()->failovers, 1U);
  ASSERT_TRUE(store_->put("k", "2"));
  EXPECT_EQ(get("k"), "2");
}

TEST_F(StoreTest, config_errors_name_the_field_and_the_nearest_match) {
  const ReplicationConfig good = config_;
  config_.targets[0].url = "rokcsdb:///x";
  EXPECT_EQ(refusal(),
            "targets.a.url: 'rokcsdb:' is not a known store type (did you mean 'rocksdb'?)");
  config_ = good;
  config_.targets[0].url += "?fsnyc=never";
  EXPECT_NE(refusal().find("did you mean 'fsync'?"), std::string::npos) << refusal();
  config_ = good;
  config_.targets[1].name = "a";
  EXPECT_EQ(refusal(), "targets.a: the name 'a' is used twice");
  config_ = good;
  config_.conflict_resolution = ConflictPolicy::merge;
  config_.merger = "jsno";
  EXPECT_NE(refusal().find("did you mean 'json'?"), std::string::npos) << refusal();
  config_ = good;
  config_.targets[1].url = config_.primary.url;
  EXPECT_NE(refusal().find("the same location"), std::string::npos) << refusal();
  config_.targets[1].url = config_.primary.url + "/copies";
  EXPECT_NE(refusal().find("'p' and 'b': the locations overlap"), std::string::npos) << refusal();
  config_ = good;
  config_.mode = Mode::semi_sync;
  config_.min_sync_replicas = 3;
  EXPECT_NE(refusal().find("min_sync_replicas"), std::string::npos) << refusal();
  config_ = good;
  config_.data_dir = path("b/data");
  EXPECT_NE(refusal().find("is inside the store 'b'"), std::string::npos) << refusal();
  config_.targets[1].url = "rocksdb://" + config_.data_dir + "/rows";
  EXPECT_NE(refusal().find("is inside data_dir"), std::string::npos) << refusal();
  config_ = good;
  config_.data_dir = "";
  EXPECT_EQ(refusal(), "data_dir is empty");
  config_ = good;
  config_.name = "Not A Name";
  EXPECT_NE(refusal().find("name"), std::string::npos);
  config_ = good;
  config_.targets[0].sync_timeout = -1s;
  EXPECT_EQ(refusal(), "targets.a.sync_timeout must be > 0");
  EXPECT_EQ(parse_mode("semisync").error().hint(), "did you mean 'semi_sync'?");
  EXPECT_FALSE(fs::exists(path("data/catalog-g-p"))) << "no catalog was created";
}

TEST_F(StoreTest, names_of_targets_are_checked_with_the_nearest_match) {
  config_.targets[0].name = "nyc3";
  open();
  for (const auto& refused :
       {store_->pause("nyc"), store_->resume("nyc"), store_->remove_target("nyc"),
        store_->resolve("dead_letter/nyc/k", ReviewAction::retry)}) {
    ASSERT_FALSE(refused);
    EXPECT_EQ(refused.error().code(), Code::not_found);
    EXPECT_EQ(refused.error().hint(), "did you mean 'nyc3'?");
  }
  const auto synced = store_->full_sync("p");
  ASSERT_FALSE(synced);
  EXPECT_EQ(synced.error().message(), "'p' is the primary, not a target");
}

// Elements: A39
TEST_F(StoreTest, a_full_sync_copies_what_a_target_has_lost) {
  open();
  for (const char* key : {"k1", "k2", "k3"}) ASSERT_TRUE(store_->put(key, "x"));
  ASSERT_TRUE(eventually([&] { return settled(); }));
  fs::remove(path("b/k1"));
  const auto report = store_->full_sync("b", test::kNever);
  ASSERT_TRUE(report) << report.error().to_string();
  EXPECT_EQ(report->items_synced, 1U);
  EXPECT_EQ(report->items_failed, 0U);
  EXPECT_EQ(body_in_b("k1"), "x");
  ASSERT_TRUE(store_->pause("b"));
  EXPECT_EQ(store_->full_sync("b").error().code(), Code::precondition_failed);
}

TEST_F(StoreTest, a_full_sync_ends_when_its_target_is_paused_or_removed) {
  config_.targets[1].bandwidth = "1KiB";
  config_.targets[1].sync_timeout = test::kNever;
  open();
  // At that rate, this object keeps the sync running until the target is paused.
  ASSERT_TRUE(store_->put("k", std::string(4 * kMiB, 'x')));
  std::atomic<int> begun = 0;
  ASSERT_TRUE(store_->on_event([&](const Event& event) {
    if (event.type == EventType::sync_started && event.target == "b") ++begun;
  }));
  const auto sync = [&] { return store_->full_sync("b", test::kNever); };
  auto paused = std::async(std::launch::async, sync);
  ASSERT_TRUE(eventually([&] { return begun == 1; }));
  ASSERT_TRUE(store_->pause("b"));
  EXPECT_EQ(paused.get().error().message(), "the target is paused");
  ASSERT_TRUE(store_->resume("b"));
  auto removed = std::async(std::launch::async, sync);
  ASSERT_TRUE(eventually([&] { return begun >= 2; }));
  ASSERT_TRUE(store_->remove_target("b"));
  EXPECT_EQ(removed.get().error().code(), Code::not_found);
}

TEST_F(StoreTest, switchover_failback_and_dry_run_work) {
  open();
  ASSERT_TRUE(store_->put("k", "1"));
  const auto plan = store_->move_primary({.to = "a", .dry_run = true});
  ASSERT_TRUE(plan);
  EXPECT_EQ(plan->to, "a");
  EXPECT_EQ(store_->status()->primary, "p");
  ASSERT_TRUE(store_->move_primary({.to = "a"}));
  EXPECT_EQ(store_->status()->primary, "a");
  EXPECT_EQ(store_->status()->primary_region, "there");
  EXPECT_EQ(store_->status()->epoch, 2U);
  ASSERT_TRUE(store_->put("k", "2"));
  reopen();
  EXPECT_EQ(store_->status()->primary, "a") << "the coordinator remembers";
  EXPECT_EQ(get("k"), "2");
  ASSERT_TRUE(store_->move_primary({.to = "p"}));
  EXPECT_EQ(get("k"), "2");
  EXPECT_EQ(store_->metrics()->failovers, 0U);
}

TEST_F(StoreTest, a_failover_names_what_is_at_risk) {
  config_.late_write_window = 100ms;
  open();
  ASSERT_TRUE(store_->pause("a"));
  ASSERT_TRUE(store_->pause("b"));
  ASSERT_TRUE(store_->put("k", std::string(5'000'000, 'x')));
  ASSERT_TRUE(store_->resume("b"));
  const auto plan = store_->move_primary({.kind = MoveKind::failover, .to = "b", .dry_run = true});
  ASSERT_TRUE(plan);
  const auto report = store_->move_primary({.kind = MoveKind::failover, .to = "b"});
  ASSERT_TRUE(report) << report.error().to_string();
  EXPECT_EQ(store_->metrics()->failovers, 1U);
  ASSERT_TRUE(eventually([&] { return settled(); }));
  EXPECT_TRUE(eventually([&] { return get("k").size() == 5'000'000U; }))
      << "the object is recovered from the former primary";
}

TEST_F(StoreTest, targets_can_be_added_and_removed_while_open) {
  open();
  ASSERT_TRUE(store_->put("k", "1"));
  ReplicaTarget more{.name = "c", .url = "file://" + path("c"), .region = "new"};
  ASSERT_TRUE(store_->add_target(more));
  ASSERT_TRUE(eventually([&] { return settled(); })) << diagnostics();
  EXPECT_TRUE(fs::exists(path("c/k")));
  EXPECT_FALSE(store_->add_target(more)) << "the target already exists";
  more = {.name = "d", .url = "fiel:///d", .region = "new"};
  EXPECT_EQ(store_->add_target(more).error().hint(), "did you mean 'file'?");
  more = {.name = "d", .url = "file://" + path("c/d"), .region = "new"};
  const auto nested = store_->add_target(more);
  ASSERT_FALSE(nested) << "the directory is inside c";
  EXPECT_EQ(nested.error().code(), Code::invalid_argument);
  ASSERT_TRUE(store_->remove_target("c"));
  EXPECT_EQ(store_->status()->targets.size(), 2U);
  EXPECT_EQ(store_->remove_target("c").error().code(), Code::not_found);
}

TEST_F(StoreTest, stores_that_share_an_event_loop_close_independently) {
  config_.event_loop = make_event_loop();
  open();
  ReplicationConfig other = config_;
  other.name = "h";
  other.data_dir = path("data2");
  other.primary.url = "file://" + path("p2");
  other.targets = {{.name = "b", .url = "file://" + path("b2"), .region = "far"}};
  auto second = ReplicatedStore::open(other).value();
  config_.event_loop.reset();
  other.event_loop.reset();
  for (int i = 0; i < 20; ++i) {
    const std::string key = "k" + std::to_string(i);
    ASSERT_TRUE(store_->put(key, "1"));
    ASSERT_TRUE(second->put(key, "2"));
  }
  std::promise<Code> refused;
  ASSERT_TRUE(store_->put_async("k", "1", {}, [&](const Result<Receipt>&) {
    refused.set_value(second->get("k0").error().code());
  }));
  EXPECT_EQ(refused.get_future().get(), Code::precondition_failed) << "the call would deadlock";
  ASSERT_TRUE(store_->close(0s));
  store_.reset();
  ASSERT_TRUE(second->put("late", "2"));
  EXPECT_EQ(second->get("k0")->body, "2");
  EXPECT_TRUE(second->close(kHangLimit)->drained);
  EXPECT_TRUE(fs::exists(path("b2/late")));
}

TEST_F(StoreTest, the_loser_of_a_conflict_is_kept_in_its_directory) {
  open();
  write_externally("k", "theirs");
  ASSERT_TRUE(store_->put("k", "ours"));
  ASSERT_TRUE(eventually([&] { return settled() && body_in_b("k") == "ours"; })) << diagnostics();
  std::vector<std::string> kept;
  for (const auto& entry : fs::recursive_directory_iterator(path("b/.godwit/bodies"))) {
    if (entry.is_regular_file()) kept.push_back(fs::relative(entry.path(), path("b")).string());
  }
  ASSERT_EQ(kept.size(), 1U);
  EXPECT_EQ(body_in_b(kept[0]), "theirs");
  EXPECT_EQ(review().at(0).key, "k");
}

TEST_F(StoreTest, the_loser_of_a_conflict_is_restored_or_dropped) {
  open();
  const auto begun = std::chrono::system_clock::now();
  write_externally("k", "theirs");
  fs::last_write_time(path("b/k"), fs::file_time_type::clock::now() - 1000h);
  ASSERT_TRUE(store_->put("k", "ours"));
  ASSERT_TRUE(eventually([&] { return settled() && body_in_b("k") == "ours"; })) << diagnostics();
  const auto kept = review("b");
  ASSERT_EQ(kept.size(), 1U);
  EXPECT_EQ(kept[0].key, "k");
  EXPECT_GE(kept[0].since, begun - 1s) << "the item is newer than the losing version";
  EXPECT_TRUE(store_->review({.start_after = kept[0].id})->items.empty());
  ASSERT_TRUE(store_->resolve(kept[0].id, ReviewAction::restore));
  EXPECT_EQ(get("k"), "theirs");
  const auto ours = review();
  ASSERT_EQ(ours.size(), 1U);
  EXPECT_EQ(ours[0].store, "p");
  EXPECT_TRUE(store_->resolve(ours[0].id, ReviewAction::drop));
  EXPECT_EQ(store_->resolve(ours[0].id, ReviewAction::drop).error().code(), Code::not_found);
  EXPECT_EQ(store_->review({.store = "c"}).error().code(), Code::not_found);
}

TEST_F(StoreTest, an_overwritten_object_is_restored_in_directories_and_databases) {
  config_.keep_versions = 24h;
  open();
  for (const char* body : {"first", "second"}) ASSERT_TRUE(store_->put("dir/k", body));
  const auto versions = store_->versions("dir/k").value();
  ASSERT_EQ(versions.size(), 2U);
  EXPECT_EQ(versions[1].size, 5U);
  ASSERT_TRUE(eventually([&] { return settled(); })) << diagnostics();
  ASSERT_TRUE(store_->move_primary({.to = "a"}));
  const auto restored = store_->restore({.key = "dir/k", .version = versions[1].id}).value();
  EXPECT_FALSE(restored.steps.at(0).error);
  EXPECT_EQ(get("dir/k"), "first");
  EXPECT_EQ(store_->versions("dir/k")->size(), 3U);
}

// Elements: A28
TEST_F(StoreTest, conflicts_are_merged_by_a_custom_merger) {
  config_.conflict_resolution = ConflictPolicy::merge;
  config_.merger = "longest";
  config_.mergers["longest"] = [](const MergeInput& input) -> Result<std::string> {
    return std::max(input.ours.body, input.theirs.body, [](const auto& one, const auto& other) {
      return std::pair(one.size(), one) < std::pair(other.size(), other);
    });
  };
  open();
  write_externally("k", "the longer one");
  ASSERT_TRUE(store_->put("k", "short"));
  ASSERT_TRUE(eventually([&] { return get("k") == "the longer one" && settled(); }))
      << diagnostics();
}

TEST_F(StoreTest, callbacks_run_once_and_may_start_further_calls) {
  open();
  std::promise<std::string> body;
  ASSERT_TRUE(store_->put_async("k", "1", {}, [&](Result<Receipt> put) {
    ASSERT_TRUE(put);
    EXPECT_EQ(store_->get("k").error().code(), Code::precondition_failed)
        << "a blocking call would deadlock";
    ASSERT_TRUE(store_->get_async("k", {}, [&](Result<Object> got) {
      ASSERT_TRUE(got);
      body.set_value(got->body);
    }));
  }));
  EXPECT_EQ(body.get_future().get(), "1");
  std::promise<bool> removed;
  ASSERT_TRUE(store_->remove_async(
      "k", {}, [&](Result<Receipt> done) { removed.set_value(done.has_value()); }));
  EXPECT_TRUE(removed.get_future().get());
  std::promise<ExternalChange> imported;
  ASSERT_TRUE(store_->import_change_async(
      "k", {}, [&](const Result<ExternalChange>& change) { imported.set_value(change.value()); }));
  EXPECT_EQ(imported.get_future().get(), ExternalChange::none);
}

TEST_F(StoreTest, a_callback_that_throws_is_logged_and_counted) {
  open();
  ASSERT_TRUE(store_->put_async("k", "1", {}, [](Result<Receipt>) { throw 1; }));
  ASSERT_TRUE(eventually([&] { return store_->status()->handler_errors == 1; }));
  EXPECT_EQ(log_->count, 1);
  EXPECT_EQ(get("k"), "1");
}

TEST_F(StoreTest, calls_beyond_max_pending_calls_are_rejected) {
  config_.max_pending_calls = 1;
  open();
  std::promise<void> go_on;
  std::promise<void> begun;
  ASSERT_TRUE(store_->put_async("k", "1", {}, [&](Result<Receipt>) {
    begun.set_value();
    go_on.get_future().wait();
  }));
  begun.get_future().wait();
  const Error refused = store_->put("k", "2").error();
  EXPECT_EQ(refused.code(), Code::limit_exceeded);
  EXPECT_EQ(refused.retry(), Retry::later);
  go_on.set_value();
  ASSERT_TRUE(eventually([&] { return store_->put("k", "2").has_value(); }));
}

TEST_F(StoreTest, many_threads_write_and_read_concurrently) {
  open();
  std::vector<std::thread> threads;
  std::atomic<int> wrong = 0;
  for (int i = 0; i < 8; ++i) {
    threads.emplace_back([&, i] {
      const std::string key = "k" + std::to_string(i);
      for (int j = 0; j < 20; ++j) {
        const std::string body = std::to_string(j);
        if (!store_->put(key, body)) ++wrong;
        if (get(key, {.preference = ReadPreference::any}) != body) ++wrong;
      }
    });
  }
  for (std::thread& thread : threads) thread.join();
  EXPECT_EQ(wrong, 0);
  EXPECT_EQ(store_->metrics()->writes_to_primary, 160U);
}

TEST_F(StoreTest, a_thousand_saves_at_once_are_all_kept) {
  open();
  constexpr int kThreads = 1000;
  std::latch begin(kThreads);
  std::vector<std::thread> threads;
  std::atomic<int> wrong = 0;
  for (int i = 0; i < kThreads; ++i) {
    threads.emplace_back([&, i] {
      // Every tenth write goes to a key that all threads share.
      const std::string key = i % 10 == 0 ? "shared" : "k" + std::to_string(i);
      begin.arrive_and_wait();
      if (!store_->put(key, std::to_string(i))) ++wrong;
    });
  }
  for (std::thread& thread : threads) thread.join();
  EXPECT_EQ(wrong, 0);
  EXPECT_EQ(store_->metrics()->writes_to_primary, 1000U);
  ASSERT_TRUE(eventually([&] { return settled(); })) << diagnostics();
  for (int i = 0; i < kThreads; ++i) {
    if (i % 10 == 0) continue;
    EXPECT_EQ(body_in_b("k" + std::to_string(i)), std::to_string(i));
  }
  EXPECT_EQ(std::stoi(get("shared")) % 10, 0);
  EXPECT_EQ(body_in_b("shared"), get("shared")) << "the same write wins in every store";
}

TEST_F(StoreTest, events_are_recorded_and_delivered_to_handlers) {
  open();
  std::promise<Event> heard;
  std::atomic<bool> first = true;
  const auto handler = store_->on_event([&](const Event& event) {
    if (event.type == EventType::write_replicated && first.exchange(false)) heard.set_value(event);
  });
  ASSERT_TRUE(handler);
  ASSERT_TRUE(store_->put("k", "1"));
  EXPECT_EQ(heard.get_future().get().key, "k");
  store_->remove_handler(*handler);
  const auto events = store_->events().value();
  EXPECT_TRUE(std::ranges::any_of(
      events, [](const Event& event) { return event.type == EventType::target_healthy; }));
  EXPECT_NE(to_json(events.back()).find("\"event\":\""), std::string::npos);
}

TEST_F(StoreTest, status_and_metrics_serialize_to_json) {
  open();
  ASSERT_TRUE(store_->put("k", "1"));
  ASSERT_TRUE(eventually([&] { return store_->metrics()->writes_replicated == 2; }));
  const std::string metrics = to_json(store_->metrics().value());
  EXPECT_NE(metrics.find(R"("writes_to_primary":1,"writes_replicated":2,"writes_failed":0)"),
            std::string::npos)
      << metrics;
  EXPECT_NE(metrics.find(R"("replica_success_rates":{"a":100.0,"b":100.0})"), std::string::npos)
      << metrics;
  EXPECT_NE(metrics.find(R"("hedged_reads":0,"hedges_won":0)"), std::string::npos) << metrics;
  EXPECT_GT(store_->metrics()->average_replication_time, 0s);
  const std::string status = to_json(store_->status().value());
  EXPECT_NE(status.find(
                R"("name":"g","topology":"primary_replica","primary":"p","primary_region":"here",)"
                R"("primary_health":"healthy")"),
            std::string::npos)
      << status;
}

TEST_F(StoreTest, closing_cancels_calls_in_flight) {
  config_.mode = Mode::sync;
  const auto own = std::make_shared<MapStore>("own");
  config_.targets[1] = {.name = "b", .region = "far", .sync_timeout = test::kNever, .store = own};
  open();
  own->hangs = true;
  std::promise<Result<Receipt>> put;
  ASSERT_TRUE(store_->put_async("k", "1", {}, [&](Result<Receipt> done) {
    put.set_value(std::move(done));
    // The close waits for the calls of a custom store.
    own->throws = true;
    own->hangs = false;
    own->hangs.notify_all();
  }));
  EXPECT_TRUE(eventually([&] { return status("b").tasks > 0; }));
  const auto left = store_->close(100ms);
  ASSERT_TRUE(left);
  EXPECT_FALSE(left->drained);
  const auto ended = put.get_future().get();
  ASSERT_FALSE(ended);
  EXPECT_EQ(ended.error().outcome(), Outcome::unknown) << "the write is not committed yet";
}

}  // namespace
}  // namespace godwit
