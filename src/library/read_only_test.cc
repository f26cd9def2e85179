// Tests stores that are opened with `read_only` beside their writer.

#include <map>
#include <set>

#include "godwit/replication_manager.h"
#include "support/store_fixture.h"

namespace godwit {
namespace {

class ReadOnly : public StoreTest {
 protected:
  void SetUp() override {
    config_.targets.front().url = "file://" + path("a");
    config_.mode = Mode::sync;
    open();
    written_ = store_->put("k", "value", {.metadata = {.user = {{"by", "me"}}}}).value().version;
    ASSERT_TRUE(eventually([this] {  // The writer updates the markers in the background.
      const GroupStatus seen = open_reader().value()->status().value();
      return seen.epoch > 0 &&
             std::ranges::count(seen.targets, Standing::in_sync, &TargetStatus::standing) == 2;
    }));
  }
  Result<std::unique_ptr<ReplicatedStore>> open_reader() const {
    ReplicationConfig config = config_;
    config.name = config.data_dir = "";
    config.read_only = true;
    config.read_preference = ReadPreference::secondary;
    return ReplicatedStore::open(config);
  }
  static std::set<std::string> keys_of(ReplicatedStore& store) {
    std::set<std::string> keys;
    EXPECT_TRUE(
        store.list({}, [&](const ListEntry& each) { return keys.insert(each.key).second; }));
    return keys;
  }
  std::map<fs::path, fs::file_time_type> files() const {
    std::map<fs::path, fs::file_time_type> found;
    for (const auto& file : fs::recursive_directory_iterator(root_))
      found[file.path()] = file.last_write_time();
    return found;
  }

  Version written_;
};

TEST_F(ReadOnly, follows_the_read_preference_and_shows_the_attributes_that_the_writer_shows) {
  const auto reader = open_reader().value();
  const auto source = [&](const ReadOptions& options) {
    return reader->get("k", options).value().head.from;
  };
  EXPECT_EQ((std::set{source({}), source({})}), (std::set<std::string>{"a", "b"}));
  EXPECT_EQ(source({.preference = ReadPreference::primary}), "p");
  EXPECT_EQ(source({.preference = ReadPreference::nearest, .region = "far"}), "b");
  EXPECT_EQ(source({.from = "a"}), "a");
  const Head head = reader->head("k").value();
  EXPECT_EQ(head.version, written_);
  EXPECT_EQ(head.info.metadata, store_->head("k").value().info.metadata);
  EXPECT_EQ(head.info.modified, store_->head("k").value().info.modified);
  EXPECT_EQ(reader->get("k", {.range = ByteRange{3, 9}}).value().body, "ue");
}

TEST_F(ReadOnly, changes_no_file_and_refuses_every_change) {
  ASSERT_TRUE(store_->put("k/escaped", "2"));
  ASSERT_TRUE(store_->close());
  const auto before = files();
  const auto reader = open_reader().value();
  EXPECT_EQ(keys_of(*reader), (std::set<std::string>{"k", "k/escaped"}));
  EXPECT_EQ(reader->get("k/escaped").value().body, "2");
  EXPECT_FALSE(reader->exists("absent").value());
  const auto empty = [](std::span<std::byte>) { return std::size_t{0}; };
  for (const Error& error :
       {reader->put("k", "2").error(), reader->put("k", empty).error(), reader->remove("k").error(),
        reader->put_async("k", "2", {}, [](auto) {}).error(), reader->pause("a").error(),
        reader->probe().error(), ReplicationManager(*reader).sync_all().error()}) {
    EXPECT_EQ(error.code(), Code::unsupported) << error.to_string();
  }
  EXPECT_TRUE(reader->close().value().drained);
  EXPECT_EQ(reader->get("k").error().code(), Code::precondition_failed);
  EXPECT_EQ(files(), before);
}

TEST_F(ReadOnly, asks_the_primary_for_a_key_or_a_version_that_the_targets_lack) {
  const auto reader = open_reader().value();
  ASSERT_TRUE(store_->pause("a") && store_->pause("b"));
  ASSERT_TRUE(store_->put("new", "1", {.mode = Mode::async}));
  const Version newer = store_->put("k", "newer", {.mode = Mode::async}).value().version;
  EXPECT_EQ(reader->get("new").value().head.from, "p");
  EXPECT_EQ(reader->get("k", {.at_least = newer}).value().body, "newer");
  EXPECT_EQ(reader->get("k", {.preference = ReadPreference::secondary_only}).value().body, "value");
}

TEST_F(ReadOnly, never_takes_a_lost_store_for_an_empty_one) {
  ASSERT_TRUE(store_->close());
  const auto reader = open_reader().value();
  fs::remove_all(path("p"));
  fs::remove_all(path("a"));
  EXPECT_EQ(keys_of(*reader), std::set<std::string>{"k"});
  EXPECT_EQ(reader->get("k", {.preference = ReadPreference::primary}).value().head.from, "b");
  EXPECT_EQ(reader->status().value().primary_health, Health::unhealthy);
  fs::remove_all(path("b"));
  EXPECT_EQ(reader->exists("k").error().code(), Code::unavailable);
  EXPECT_FALSE(fs::exists(path("p")));
}

TEST_F(ReadOnly, learns_the_primary_from_the_markers_whatever_it_calls_the_stores) {
  config_.targets.back().name = "renamed";
  config_.health_check_interval = 20ms;
  const auto reader = open_reader().value();
  ASSERT_TRUE(store_->move_primary({.to = "b"}));
  EXPECT_TRUE(eventually([&] {
    return reader->head("k", {.preference = ReadPreference::primary}).value().from == "renamed";
  }));
}

TEST_F(ReadOnly, can_be_closed_during_a_streaming_read) {
  ASSERT_TRUE(store_->put("large", std::string(600'000, 'x')));
  const auto reader = open_reader().value();
  const auto close = [&](std::span<const std::byte>) {
    EXPECT_TRUE(reader->close());
    return Result<void>();
  };
  EXPECT_EQ(reader->get("large", close).error().code(), Code::precondition_failed);
}

TEST_F(ReadOnly, refuses_a_store_of_another_group_and_a_database_that_needs_a_lock) {
  fs::create_directories(path("other/.godwit"));
  std::ofstream(path("other/.godwit/group"))
      << R"({"group": "other", "target": "a", "log": 1, "fencing": "revocations"})";
  for (const std::string scheme : {"file://", "rocksdb://"}) {
    config_.targets.front().url = scheme + path("other");
    const auto reader = open_reader();
    ASSERT_FALSE(reader) << scheme;
    EXPECT_EQ(reader.error().code(), Code::invalid_argument);
  }
}

}  // namespace
}  // namespace godwit
