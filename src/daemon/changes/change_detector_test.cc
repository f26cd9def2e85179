#include "daemon/changes/change_detector.h"

#include <filesystem>
#include <map>
#include <mutex>

#include "support/service_fixture.h"

namespace godwit::daemon {
namespace {

/// Counts log lines per key ("checked key k"), log lines without a key, and warnings.
class CountingLog : public LogSink {
 public:
  [[nodiscard]] bool wants(LogLevel /*level*/) const override { return true; }
  void write(LogLevel level, std::string_view message,
             std::initializer_list<LogField> fields) override {
    std::string line(message);
    for (const LogField& field : fields) {
      if (field.name == "key") line.append(" ").append(field.value);
    }
    const std::lock_guard lock(mutex_);
    ++counts_[line];
    if (level == LogLevel::warning) ++counts_["warning: " + line];
  }
  [[nodiscard]] std::size_t count(const std::string& line) {
    const std::lock_guard lock(mutex_);
    return counts_[line];
  }

 private:
  std::mutex mutex_;
  std::map<std::string, std::size_t> counts_;
};

class ChangeDetectorTest : public ServiceTest {
 protected:
  void remove(const std::string& name) const { std::filesystem::remove_all(path(name)); }
  /// Opens the service, and makes the scans of the store "a" fail while the link "a/d" exists.
  void open_with_failing_scans() {
    std::string text = base_config();
    text.insert(text.find(path("a") + '"') + path("a").size(), "?symlinks=error");
    ASSERT_TRUE(try_open(config::parse_config(home_, text, "t.toml").value()));
    ASSERT_TRUE(settled());
    std::filesystem::create_symlink("nowhere", path("a/d"));
  }
  bool logged(const std::string& line, std::size_t times) {
    return test::eventually(world_, [&] { return lines_->count(line) >= times; });
  }
  ~ChangeDetectorTest() override { stop_detector(); }
  /// Starts a detector in addition to the service's own.
  void start_detector() {
    detector_.emplace(world_, host(), config::DetectConfig(), lines_, kDelays);
  }
  void stop_detector() {
    if (!detector_) return;
    detector_->stop();
    world_.run(detector_->join());
    detector_.reset();
  }

  static constexpr CheckDelays kDelays{std::chrono::milliseconds(1), std::chrono::milliseconds(1),
                                       std::chrono::seconds(1)};
  std::shared_ptr<CountingLog> lines_ = std::make_shared<CountingLog>();
  std::optional<ChangeDetector> detector_;
};

TEST_F(ChangeDetectorTest, a_file_written_directly_to_the_primary_is_replicated) {
  group = "detect_changes = \"inotify\"\nmax_deletes_per_hour = 1000\n";
  open();
  ASSERT_TRUE(settled());
  write("a/dir/k", "theirs");
  EXPECT_TRUE(becomes("b/dir/k", "theirs"));
  EXPECT_TRUE(becomes("c/dir/k", "theirs"));
  write("a/dir/k", "again");
  EXPECT_TRUE(becomes("b/dir/k", "again"));
  remove("a/dir/k");
  EXPECT_TRUE(becomes("b/dir/k", ""));
}

TEST_F(ChangeDetectorTest, every_directory_is_watched_in_a_multi_primary_group) {
  topology = "multi_primary";
  group = "detect_changes = \"inotify\"\nmax_deletes_per_hour = 1000\n";
  open();
  // The initial scans may find these two files; only inotify can find the later ones.
  write("a/one", "at a");
  write("c/two", "at c");
  EXPECT_TRUE(becomes("b/one", "at a"));
  EXPECT_TRUE(becomes("a/two", "at c"));
  ASSERT_TRUE(settled());
  write("b/one", "at b");
  remove("c/two");
  EXPECT_TRUE(becomes("c/one", "at b"));
  EXPECT_TRUE(becomes("a/two", ""));
}

TEST_F(ChangeDetectorTest, an_external_removal_from_one_of_several_primaries_is_undone) {
  topology = "multi_primary";
  group = "detect_changes = \"inotify\"\n";
  open();
  ASSERT_EQ(ask("PUT", kGroup + "/objects/k", "ours").status, 200U);
  ASSERT_TRUE(settled());
  remove("b/k");
  EXPECT_TRUE(becomes("b/k", "ours"));
}

TEST_F(ChangeDetectorTest, a_directory_move_is_replicated) {
  group = "detect_changes = \"inotify\"\nmax_deletes_per_hour = 1000\n";
  open();
  write("a/old/sub/k", "theirs");
  ASSERT_TRUE(becomes("b/old/sub/k", "theirs"));
  std::filesystem::rename(path("a/old"), path("a/new"));
  EXPECT_TRUE(becomes("b/new/sub/k", "theirs"));
  EXPECT_TRUE(becomes("b/old/sub/k", ""));
}

TEST_F(ChangeDetectorTest, changes_made_during_downtime_are_found_at_startup) {
  group = "detect_changes = \"webhook\"\n";
  open();
  ASSERT_TRUE(settled());
  close();
  write("a/k", "theirs");
  open();
  EXPECT_TRUE(becomes("b/k", "theirs"));
}

TEST_F(ChangeDetectorTest, a_scan_finds_writes_and_removals_at_its_interval) {
  group = "detect_changes = \"scan\"\nscan_interval = \"300ms\"\n";
  open();
  write("a/k", "theirs");
  ASSERT_TRUE(becomes("b/k", "theirs"));
  remove("a/k");
  write("a/l", "theirs");
  ASSERT_TRUE(becomes("b/l", "theirs"));
  EXPECT_TRUE(becomes("b/k", ""));
}

TEST_F(ChangeDetectorTest, a_file_name_that_is_not_a_valid_key_blocks_nothing) {
  group = "detect_changes = \"scan\"\nscan_interval = \"300ms\"\n";
  write("a/caf\xe9", "theirs");
  open();
  EXPECT_TRUE(settled());
  write("a/k", "theirs");
  EXPECT_TRUE(becomes("b/k", "theirs"));
  EXPECT_EQ(ask("GET", "/api/v1/groups/g").json()["attention"], Json::array());
}

TEST_F(ChangeDetectorTest, scan_failures_are_reported_until_a_scan_succeeds) {
  group = "detect_changes = \"scan\"\nscan_interval = \"300ms\"\n";
  open_with_failing_scans();
  const auto attention = [this] { return ask("GET", "/api/v1/groups/g").json()["attention"]; };
  EXPECT_TRUE(test::eventually(world_, [&] { return !attention().empty(); }));
  EXPECT_EQ(attention()[0]["kind"], "scan") << attention();
  EXPECT_NE(ask("GET", "/metrics").body.find("godwit_problem{kind=\"scan\""), std::string::npos);
  remove("a/d");
  EXPECT_TRUE(test::eventually(world_, [&] { return attention().empty(); }));
}

TEST_F(ChangeDetectorTest, only_a_repeated_scan_failure_is_a_warning) {
  open_with_failing_scans();
  start_detector();
  const std::string line = "scan may have missed external changes";
  EXPECT_TRUE(logged("warning: " + line, 1));
  stop_detector();
  EXPECT_EQ(lines_->count("warning: " + line), lines_->count(line) - 1);
  remove("a/d");
}

TEST_F(ChangeDetectorTest, scan_failures_are_reported_in_a_multi_primary_group) {
  topology = "multi_primary";
  group = "detect_changes = \"scan\"\nscan_interval = \"300ms\"\n";
  open_with_failing_scans();
  std::string got;
  EXPECT_TRUE(test::eventually(world_, [&] {
    got = ask("GET", "/api/v1/groups/g").json()["attention"].dump();
    return got.find("\"kind\":\"scan\"") != std::string::npos;
  })) << got;
  EXPECT_NE(got.find("is a symbolic link"), std::string::npos) << got;
  remove("a/d");
}

TEST_F(ChangeDetectorTest, our_own_writes_are_delivered_once) {
  group = "detect_changes = \"inotify\"\n";
  open();
  ASSERT_EQ(ask("PUT", "/api/v1/groups/g/objects/k?mode=sync", "ours").status, 200U);
  // Changes are examined in order, so once "barrier" is handled, "k" has been handled too.
  write("a/barrier", "theirs");
  ASSERT_TRUE(becomes("b/barrier", "theirs") && becomes("c/barrier", "theirs"));
  ASSERT_TRUE(settled());
  const Json json = ask("GET", "/api/v1/groups/g").json();
  for (const Json& target : json["targets"]) EXPECT_EQ(target["replicated"], 2);
}

TEST_F(ChangeDetectorTest, invalid_detection_settings_are_refused) {
  group = "detect_changes = \"inotfy\"\n";
  const auto wrong = read_config();
  ASSERT_FALSE(wrong);
  EXPECT_NE(wrong.error().hint().find("inotify"), std::string::npos) << wrong.error().to_string();
}

TEST_F(ChangeDetectorTest, a_change_reported_before_it_is_visible_is_rechecked) {
  open();
  ASSERT_TRUE(settled());
  start_detector();
  ASSERT_TRUE(logged("scan finished", 1));
  ASSERT_TRUE(detector_->offer({{.key = "k"}}));
  ASSERT_TRUE(logged("checked key k", 2));
  write("a/k", "theirs");
  EXPECT_TRUE(becomes("b/k", "theirs"));
}

TEST_F(ChangeDetectorTest, a_missing_key_reported_as_written_is_not_a_removal) {
  group = "max_deletes_per_hour = 1000\n";
  open();
  for (const char* key : {"k", "l"}) {
    ASSERT_EQ(ask("PUT", std::string("/api/v1/groups/g/objects/") + key, "old").status, 200U);
  }
  ASSERT_TRUE(settled());
  start_detector();
  ASSERT_TRUE(logged("scan finished", 1));
  remove("a/k");
  remove("a/l");
  ASSERT_TRUE(detector_->offer({{.key = "k", .absence = Absence::never_removal},
                                {.key = "l", .absence = Absence::is_removal}}));
  EXPECT_TRUE(becomes("b/l", ""));
  ASSERT_TRUE(logged("checked key k", kDelays.size()));
  ASSERT_TRUE(settled());
  EXPECT_EQ(contents("b/k"), "old");
  // No second scan may have run, because a scan would rightly replicate the deletion of "k".
  EXPECT_EQ(lines_->count("scan finished"), 1U);
}

Result<Change> take_next(RealWorld& world, ChangeQueue& queue) {
  return test::run_task(world, queue.take(Context(world)));
}

TEST(ChangeQueueTest, keys_are_deduplicated_delayed_and_bounded) {
  RealWorld world;
  ChangeQueue queue(world);
  const std::vector<Change> changes{{.key = "a"}, {.key = "b"}, {.key = "a"}};
  ASSERT_TRUE(queue.offer(changes, {}));
  EXPECT_EQ(queue.size(), 2U);
  EXPECT_EQ(take_next(world, queue)->key, "a");
  EXPECT_EQ(take_next(world, queue)->key, "b");
  const MonoTime begun = world.mono_now();
  queue.put_back({.key = "c"}, std::chrono::milliseconds(20));
  EXPECT_EQ(take_next(world, queue)->key, "c");
  EXPECT_GE(world.mono_now() - begun, std::chrono::milliseconds(19));
  std::vector<Change> many;
  for (std::size_t i = 0; i < ChangeQueue::kMaxQueued; ++i)
    many.push_back({.key = std::to_string(i)});
  ASSERT_TRUE(queue.offer(many, {}));
  const auto full = queue.offer(changes, {});
  ASSERT_FALSE(full);
  EXPECT_EQ(full.error().code(), Code::throttled);
  EXPECT_TRUE(full.error().retry_after());
  CancelSource stopped;
  stopped.cancel();
  EXPECT_FALSE(test::run_task(world, queue.take(Context(world).with_cancel(stopped.token()))));
}

TEST(ChangeQueueTest, a_new_report_makes_a_pending_recheck_due_immediately) {
  RealWorld world;
  ChangeQueue queue(world);
  queue.put_back({.key = "k"}, std::chrono::hours(1));
  const std::vector<Change> changes{{.key = "k", .rechecks_left = 2}};
  ASSERT_TRUE(queue.offer(changes, {}));
  EXPECT_EQ(queue.size(), 1U);
  const auto taken = take_next(world, queue);
  EXPECT_EQ(taken->key, "k");
  EXPECT_EQ(taken->rechecks_left, 2U);
  EXPECT_EQ(queue.size(), 0U);
}

TEST(ChangeQueueTest, the_last_check_decides_between_a_write_and_a_removal) {
  RealWorld world;
  ChangeQueue queue(world);
  const std::vector<Change> changes{{.key = "w", .absence = Absence::never_removal},
                                    {.key = "b", .absence = Absence::never_removal},
                                    {.key = "b", .absence = Absence::is_removal},
                                    {.key = "b", .absence = Absence::never_removal},
                                    {.key = "w", .absence = Absence::never_removal}};
  ASSERT_TRUE(queue.offer(changes, {}));
  EXPECT_EQ(take_next(world, queue)->absence, Absence::never_removal);
  EXPECT_EQ(take_next(world, queue)->absence, Absence::removed_on_last_check);
}

/// Tests the webhook of a group whose primary is a bucket. The stores are unreachable.
class HookTest : public ServiceTest {
 protected:
  HookTest() { group = "detect_changes = \"webhook\"\nhook_secret = \"open-sesame-please\"\n"; }
  static std::string event(const std::string& name, const std::string& bucket,
                           const std::string& key) {
    return R"({"Records":[{"eventName":")" + name + R"(","s3":{"bucket":{"name":")" + bucket +
           R"("},"object":{"key":")" + key + R"("}}}]})";
  }
  Response notify(const std::string& body,
                  const std::string& query = "?secret=open-sesame-please") {
    return ask("POST", "/api/v1/groups/g/hooks/s3" + query, body);
  }
};

TEST_F(HookTest, a_notification_requires_the_secret) {
  open();
  const std::string body = event("ObjectCreated:Put", "x", "k");
  EXPECT_EQ(notify(body, "").status, 401U);
  EXPECT_TRUE(notify(body, "").headers.find("WWW-Authenticate"));
  EXPECT_EQ(notify(body, "?secret=wrong").status, 401U);
  // The Basic credentials below are "x:open-sesame-please" and "x:wrong" in base64.
  const std::string hook = "/api/v1/groups/g/hooks/s3";
  EXPECT_EQ(
      ask("POST", hook, body, {{"Authorization", "Basic eDpvcGVuLXNlc2FtZS1wbGVhc2U="}}).status,
      400U);
  EXPECT_EQ(ask("POST", hook, body, {{"Authorization", "Basic eDp3cm9uZw=="}}).status, 401U);
  EXPECT_EQ(ask("POST", hook, body, {{"Authorization", "Bearer open-sesame-please"}}).status, 400U);
  EXPECT_EQ(ask("POST", hook, body, {{"Authorization", "open-sesame-please"}}).status, 400U);
  EXPECT_EQ(log_.str().find("open-sesame-please"), std::string::npos);
}

TEST_F(HookTest, invalid_notifications_are_refused_with_the_reason) {
  open();
  EXPECT_EQ(notify("").status, 400U);
  EXPECT_EQ(notify("{").status, 400U);
  EXPECT_EQ(notify(std::string(std::size_t{2} << 20U, ' ')).status, 413U);
  const Response other = notify(event("ObjectCreated:Put", "others", "k"));
  EXPECT_EQ(other.status, 400U);
  EXPECT_NE(other.body.find("'others'"), std::string::npos) << other.body;
  EXPECT_EQ(ask("POST", "/api/v1/groups/gg/hooks/s3?secret=open-sesame-please", "{}").status, 404U);
}

TEST_F(HookTest, an_sns_subscription_needs_manual_confirmation) {
  open();
  const Response got = notify(
      R"({"Type":"SubscriptionConfirmation","TopicArn":"t","SubscribeURL":"https://sns/x"})");
  EXPECT_EQ(got.status, 200U);
  EXPECT_EQ(got.json()["subscription"]["confirm"], "https://sns/x");
  EXPECT_NE(log_.str().find("https://sns/x"), std::string::npos);
}

TEST_F(HookTest, events_of_a_target_bucket_count_only_in_a_multi_primary_group) {
  stores = {"a", "c"};
  group += "health_check_timeout = \"100ms\"\n";
  more =
      "[stores.b]\nurl = \"s3://far/in/?endpoint=http://127.0.0.1:1\"\naccess_key = "
      "\"x\"\nsecret_key = \"y\"\n";
  const std::string body = event("ObjectCreated:Put", "far", "in/k");
  open();
  const Json ignored = notify(body).json();
  EXPECT_EQ(ignored["queued"], 0) << ignored;
  EXPECT_EQ(ignored["ignored"].size(), 1U);
  close();
  for (const char* name : {"data", "a", "c"}) std::filesystem::remove_all(path(name));
  topology = "multi_primary";
  open();
  EXPECT_EQ(notify(body).json()["queued"], 1);
}

TEST_F(HookTest, a_group_without_webhooks_refuses_notifications) {
  group.clear();
  open();
  EXPECT_EQ(notify("{}", "").status, 409U);
}

}  // namespace
}  // namespace godwit::daemon
