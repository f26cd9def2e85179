// Tests groups in which every store accepts writes.
#include "support/store_fixture.h"

namespace godwit {
namespace {

class MultiPrimary : public StoreTest {
 protected:
  MultiPrimary() {
    config_ = {{.name = "documents",
                .data_dir = path("data"),
                .region = "sgp1",
                .topology = Topology::multi_primary,
                .late_write_window = 1s}};
    for (const std::string region : {"sgp1", "nyc3", "fra1"}) {
      config_.replicas.push_back({.name = region, .url = path(region), .region = region});
    }
  }
  void put(const std::string& region, const std::string& key, const std::string& body) {
    const auto put = store_->put(key, body, {.region = region});
    ASSERT_TRUE(put) << put.error().to_string();
  }
  /// Returns the body of `key` in each region, such as "1|1|-", where "-" means no object.
  std::string bodies(const std::string& key) {
    std::string all;
    for (const StoreConfig& replica : config_.replicas) {
      const auto got = store_->get(key, {.from = replica.name});
      if (!all.empty()) all += '|';
      if (got) {
        all += got->body;
      } else {
        all += got.error().code() == Code::not_found ? "-" : got.error().to_string();
      }
    }
    return all;
  }
  std::string file_contents(const std::string& file) const {
    std::ifstream stream(path(file));
    return {std::istreambuf_iterator<char>(stream), {}};
  }
  bool is_caught_up() {
    const auto status = store_->status();
    return std::ranges::all_of(status->targets, &TargetStatus::caught_up);
  }
};

TEST_F(MultiPrimary, writes_in_each_region_reach_all_regions) {
  open();
  put("sgp1", "a", "1");
  put("nyc3", "b", "2");
  put("fra1", "c", "3");
  EXPECT_TRUE(eventually([&] { return bodies("a") == "1|1|1"; })) << bodies("a");
  EXPECT_TRUE(eventually([&] { return bodies("b") == "2|2|2"; })) << bodies("b");
  EXPECT_TRUE(eventually([&] { return bodies("c") == "3|3|3"; })) << bodies("c");
  EXPECT_TRUE(eventually([&] { return is_caught_up(); }));
}

TEST_F(MultiPrimary, a_delete_in_one_region_is_permanent_everywhere) {
  open();
  put("sgp1", "k", "1");
  ASSERT_TRUE(eventually([&] { return bodies("k") == "1|1|1"; })) << bodies("k");
  ASSERT_TRUE(store_->remove("k", {.region = "fra1"}));
  EXPECT_TRUE(eventually([&] { return bodies("k") == "-|-|-"; })) << bodies("k");
  ASSERT_TRUE(store_->close(0s));
  store_ = ReplicatedStore::open(config_).value();
  EXPECT_TRUE(eventually([&] { return is_caught_up(); }));
  EXPECT_EQ(bodies("k"), "-|-|-");
}

TEST_F(MultiPrimary, a_read_of_a_version_is_served_by_a_store_that_holds_it) {
  open();
  for (int i = 0; i < 50; ++i) {
    const auto receipt = store_->put("k", std::to_string(i), {.region = "fra1"});
    ASSERT_TRUE(receipt);
    const auto got = store_->get("k", {.at_least = receipt->version});
    ASSERT_TRUE(got) << got.error().to_string();
    EXPECT_EQ(got->body, std::to_string(i));
  }
}

TEST_F(MultiPrimary, a_losing_version_is_kept_and_can_be_restored) {
  open();
  put("sgp1", "k", "0");
  ASSERT_TRUE(eventually([&] { return is_caught_up(); }));
  ASSERT_TRUE(store_->pause("fra1"));
  put("fra1", "k", "early");
  put("sgp1", "k", "late");
  EXPECT_TRUE(eventually([&] { return bodies("k") == "late|late|early"; })) << bodies("k");
  ASSERT_TRUE(store_->resume("fra1"));
  EXPECT_TRUE(eventually([&] { return bodies("k") == "late|late|late"; })) << bodies("k");
  // A store that learns of the loser only after the restore would list that version again.
  ASSERT_TRUE(eventually([&] { return is_caught_up(); }));
  const auto kept = review("fra1");
  ASSERT_EQ(kept.size(), 1U);
  EXPECT_EQ(kept.front().key, "k");
  EXPECT_EQ(kept.front().region, "fra1");
  ASSERT_TRUE(store_->resolve(kept.front().id, ReviewAction::restore));
  EXPECT_TRUE(eventually([&] { return bodies("k") == "early|early|early"; })) << bodies("k");
  EXPECT_TRUE(eventually([&] { return is_caught_up() && review().size() == 1; }));
  const auto replaced = review();
  ASSERT_EQ(replaced.size(), 1U) << "the replaced version is archived instead";
  EXPECT_EQ(replaced.front().region, "sgp1");
}

TEST_F(MultiPrimary, a_write_that_was_made_earlier_does_not_replace_a_newer_one) {
  open();
  const WallTime now = std::chrono::system_clock::now();
  const auto put_of = [&](const std::string& region, const std::string& body, WallTime time) {
    return store_->put("k", body, {.region = region, .time = time}).value().superseded;
  };
  EXPECT_FALSE(put_of("sgp1", "1", now - 10s));
  EXPECT_FALSE(put_of("sgp1", "2", now - 10s + 1us));
  EXPECT_TRUE(put_of("sgp1", "3", now - 10s));
  EXPECT_TRUE(put_of("sgp1", "3", now - 10s + 1us));
  EXPECT_EQ(get("k", {.from = "sgp1"}), "2");
  ASSERT_TRUE(eventually([&] { return bodies("k") == "2|2|2"; })) << bodies("k");
  // The newer version also wins if the older one is written in a region that has not seen it yet.
  ASSERT_TRUE(store_->pause("fra1"));
  EXPECT_FALSE(put_of("sgp1", "4", now - 5s));
  EXPECT_FALSE(put_of("fra1", "5", now - 7s));
  ASSERT_TRUE(store_->resume("fra1"));
  EXPECT_TRUE(eventually([&] { return bodies("k") == "4|4|4"; })) << bodies("k");
}

TEST_F(MultiPrimary, future_writes_and_deletes_with_a_time_are_rejected) {
  open();
  const WallTime now = std::chrono::system_clock::now();
  EXPECT_EQ(store_->put("k", "1", {.time = now + 1h}).error().code(), Code::invalid_argument);
  EXPECT_EQ(store_->remove("k", {.time = now}).error().code(), Code::unsupported);
  EXPECT_FALSE(store_->put("k", "1", {.time = WallTime()})->superseded);
  EXPECT_TRUE(store_->put("k", "2", {.time = WallTime()})->superseded);
  EXPECT_FALSE(store_->put("k", "3", {})->superseded);
}

// Changes that other programs make directly in a store.

TEST_F(MultiPrimary, stores_that_have_the_same_objects_already_have_no_conflict) {
  for (const std::string region : {"sgp1", "nyc3", "fra1"}) {
    std::filesystem::create_directories(path(region));
    std::ofstream(path(region + "/same")) << "1";
    if (region == "fra1") std::ofstream(path(region + "/more")) << "2";
  }
  open();
  EXPECT_TRUE(eventually([&] { return bodies("more") == "2|2|2"; })) << bodies("more");
  EXPECT_TRUE(eventually([&] { return is_caught_up(); }));
  EXPECT_EQ(bodies("same"), "1|1|1");
  EXPECT_TRUE(review().empty());
}

TEST_F(MultiPrimary, a_scan_finds_external_writes_including_in_place_edits) {
  open();
  put("sgp1", "edited", "1");
  put("sgp1", "removed", "1");
  ASSERT_TRUE(
      eventually([&] { return bodies("edited") == "1|1|1" && bodies("removed") == "1|1|1"; }));
  ASSERT_TRUE(eventually([&] { return is_caught_up(); }));
  std::ofstream(path("nyc3/fresh")) << "2";
  std::ofstream(path("nyc3/edited"), std::ios::app) << "2";
  std::filesystem::remove(path("nyc3/removed"));
  const auto scanned = store_->scan();
  ASSERT_TRUE(scanned) << scanned.error().to_string();
  EXPECT_EQ(scanned->written, 2);
  EXPECT_TRUE(eventually([&] { return file_contents("nyc3/removed") == "1"; }));
  EXPECT_TRUE(eventually([&] { return file_contents("fra1/fresh") == "2"; }));
  EXPECT_TRUE(eventually([&] { return file_contents("fra1/edited") == "12"; }));
  EXPECT_EQ(store_->scan()->written, 0);
}

TEST_F(MultiPrimary, expiry_deletes_propagate_when_configured) {
  config_.detection.propagate_deletes = true;
  open();
  put("sgp1", "k", "1");
  ASSERT_TRUE(eventually([&] { return bodies("k") == "1|1|1" && is_caught_up(); }));
  std::filesystem::remove(path("nyc3/k"));
  EXPECT_EQ(store_->import_change("k"), ExternalChange::removed);
  EXPECT_TRUE(
      eventually([&] { return !fs::exists(path("sgp1/k")) && !fs::exists(path("fra1/k")); }));
}

// Common operator accidents.

TEST_F(MultiPrimary, the_first_of_two_processes_serving_a_store_steps_down) {
  config_.health_check_interval = 200ms;
  open();
  put("sgp1", "k", "1");
  ASSERT_TRUE(eventually([&] { return bodies("k") == "1|1|1"; })) << bodies("k");
  ReplicationConfig other = config_;
  other.data_dir = path("elsewhere");
  const auto second = ReplicatedStore::open(other).value();
  const auto refused = [&] { return store_->put("k", "2").error(); };
  // Poll with reads. A write could make the first process renew its ownership claim in the store,
  // and the second process would then step down instead.
  ASSERT_TRUE(eventually([&] { return !store_->get("k"); }));
  ASSERT_TRUE(eventually([&] { return !store_->put("k", "2"); }));
  EXPECT_EQ(refused().code(), Code::precondition_failed) << refused().to_string();
  EXPECT_TRUE(second->put("k", "3"));
  EXPECT_EQ(second->get("k")->body, "3");
  EXPECT_TRUE(second->close(0s));
}

TEST_F(MultiPrimary, nothing_is_written_beneath_a_store_that_is_not_mounted) {
  open();
  put("fra1", "k", "1");
  ASSERT_TRUE(eventually([&] { return is_caught_up(); }));
  fs::rename(path("fra1"), path("fra1.disk"));
  fs::create_directory(path("fra1"));
  EXPECT_FALSE(store_->put("k", "2", {.region = "fra1"}));
  put("sgp1", "k", "3");
  EXPECT_TRUE(eventually([&] { return bodies("k").starts_with("3|3|"); })) << bodies("k");
  EXPECT_TRUE(fs::is_empty(path("fra1")));
  fs::remove(path("fra1"));
  fs::rename(path("fra1.disk"), path("fra1"));
  EXPECT_TRUE(eventually([&] { return bodies("k") == "3|3|3"; })) << bodies("k");
}

TEST_F(MultiPrimary, an_emptied_or_rolled_back_store_is_refilled) {
  config_.health_check_interval = 1s;  // a refill takes two health checks
  open();
  put("sgp1", "old", "1");
  ASSERT_TRUE(eventually([&] { return is_caught_up(); }));
  fs::copy(path("nyc3"), path("copy"), fs::copy_options::recursive);
  put("sgp1", "old", "2");
  put("sgp1", "new", "1");
  ASSERT_TRUE(eventually([&] { return is_caught_up(); }));
  ASSERT_TRUE(store_->close(0s));
  fs::remove_all(path("nyc3"));
  fs::rename(path("copy"), path("nyc3"));
  for (const auto& entry : fs::directory_iterator(path("fra1"))) fs::remove_all(entry);
  open();
  EXPECT_TRUE(eventually(
      [&] { return file_contents("nyc3/old") == "2" && file_contents("nyc3/new") == "1"; }));
  EXPECT_TRUE(eventually([&] {
    return file_contents("fra1/old") == "2" && file_contents("fra1/new") == "1";
  })) << diagnostics();
}

TEST_F(MultiPrimary, a_data_dir_that_is_lost_or_an_old_copy_loses_no_write) {
  open();
  put("sgp1", "a", "1");
  ASSERT_TRUE(eventually([&] { return is_caught_up(); }));
  copy_data_dir_in_use();
  put("nyc3", "a", "2");
  put("fra1", "b", "1");
  ASSERT_TRUE(eventually([&] { return is_caught_up(); }));
  ASSERT_TRUE(store_->close(0s));
  fs::remove_all(path("data"));
  fs::rename(path("snapshot"), path("data"));
  open();
  EXPECT_TRUE(eventually([&] { return is_caught_up() && bodies("a") == "2|2|2"; })) << bodies("a");
  ASSERT_TRUE(store_->close(0s));
  fs::remove_all(path("data"));
  open();
  put("sgp1", "b", "2");
  EXPECT_TRUE(eventually([&] { return is_caught_up() && bodies("b") == "2|2|2"; })) << bodies("b");
  EXPECT_EQ(bodies("a"), "2|2|2");
}

TEST_F(MultiPrimary, a_restored_machine_reuses_no_sequence_number) {
  config_.health_check_interval = 1s;  // recovery takes two health checks
  open();
  put("sgp1", "old", "1");
  ASSERT_TRUE(eventually([&] { return is_caught_up(); }));
  ASSERT_TRUE(store_->close(0s));
  for (const std::string each : {"data", "sgp1"}) {
    fs::copy(path(each), path(each + ".copy"), fs::copy_options::recursive);
  }
  open();
  for (int i = 0; i < 10; ++i) put("sgp1", "lost" + std::to_string(i), "1");
  ASSERT_TRUE(eventually([&] { return is_caught_up(); }));
  ASSERT_TRUE(store_->close(0s));
  for (const std::string each : {"data", "sgp1"}) {
    fs::remove_all(path(each));
    fs::rename(path(each + ".copy"), path(each));
  }
  open();
  for (int i = 0; i < 20; ++i) put("sgp1", "new" + std::to_string(i), "2");
  ASSERT_TRUE(eventually([&] { return is_caught_up(); })) << diagnostics();
  for (int i = 0; i < 10; ++i) EXPECT_EQ(bodies("lost" + std::to_string(i)), "1|1|1") << i;
  for (int i = 0; i < 20; ++i) EXPECT_EQ(bodies("new" + std::to_string(i)), "2|2|2") << i;
}

TEST_F(MultiPrimary, a_group_that_had_a_primary_compares_its_stores) {
  ReplicationConfig before = config_;
  before.topology = Topology::primary_replica;
  before.replicas.clear();
  before.primary = config_.replicas[0];
  for (const StoreConfig& store : std::span(config_.replicas).subspan(1)) {
    before.targets.push_back({.name = store.name, .url = store.url, .region = store.region});
  }
  auto store = ReplicatedStore::open(before).value();
  ASSERT_TRUE(store->put("k", "1"));
  ASSERT_TRUE(
      eventually([&] { return file_contents("fra1/k") == "1" && file_contents("nyc3/k") == "1"; }));
  ASSERT_TRUE(store->close(0s));
  open();
  ASSERT_TRUE(store_->remove("k", {.region = "nyc3"}));
  EXPECT_TRUE(eventually([&] { return bodies("k") == "-|-|-"; })) << bodies("k");
}

TEST_F(MultiPrimary, external_changes_are_imported_or_reverted) {
  open();
  put("sgp1", "k", "1");
  ASSERT_TRUE(eventually([&] { return is_caught_up(); }));
  fs::remove(path("nyc3/k"));
  std::ofstream(path("nyc3/k")) << "by hand";
  fs::remove(path("fra1/k"));
  EXPECT_EQ(get("k", {.from = "fra1"}), "1");
  EXPECT_EQ(get("k", {.from = "nyc3"}), "by hand");
  EXPECT_TRUE(eventually([&] { return bodies("k") == "by hand|by hand|by hand"; }))
      << bodies("k") << diagnostics();
}

TEST_F(MultiPrimary, a_leaderless_read_sees_earlier_writes_from_any_region) {
  config_.topology = Topology::leaderless;
  open();
  const std::vector<std::string> regions = {"sgp1", "nyc3", "fra1"};
  for (std::size_t i = 0; i < 30; ++i) {
    const std::string body = std::to_string(i);
    const auto receipt = store_->put("k", body, {.region = regions[i % 3]});
    ASSERT_TRUE(receipt) << receipt.error().to_string();
    EXPECT_GE(std::ranges::count(receipt->targets, Ack::acknowledged, &TargetAck::ack), 2);
    const auto got = store_->get("k", {.region = regions[i / 3 % 3]});
    ASSERT_TRUE(got) << got.error().to_string();
    EXPECT_EQ(got->body, body);
  }
  ASSERT_TRUE(store_->remove("k", {.region = "fra1"}));
  EXPECT_EQ(store_->get("k", {.region = "nyc3"}).error().code(), Code::not_found);
}

TEST_F(MultiPrimary, quorums_that_would_miss_writes_are_refused) {
  config_.topology = Topology::leaderless;
  const auto refusal = [&](std::size_t write, std::size_t read) {
    config_.write_quorum = write;
    config_.read_quorum = read;
    const auto valid = config_.validate();
    return valid ? std::string() : valid.error().to_string();
  };
  EXPECT_EQ(refusal(2, 2), "");
  EXPECT_EQ(refusal(3, 1), "");
  EXPECT_NE(refusal(2, 1).find("may miss a write"), std::string::npos);
  EXPECT_NE(refusal(4, 2).find("write_quorum is 4, but the group has 3 stores"), std::string::npos);
  EXPECT_NE(refusal(2, 4).find("read_quorum is 4"), std::string::npos);
  config_.allow_weak_quorum = true;
  EXPECT_EQ(refusal(1, 1), "");
  config_.topology = Topology::multi_primary;
  EXPECT_NE(refusal(2, 0).find("leaderless"), std::string::npos);
}

TEST_F(MultiPrimary, the_settings_of_a_target_are_refused) {
  config_.replicas[1].bandwidth = "1MiB";
  const auto valid = config_.validate();
  ASSERT_FALSE(valid);
  EXPECT_EQ(valid.error().code(), Code::invalid_argument);
}

TEST_F(MultiPrimary, a_write_may_wait_for_the_other_regions) {
  config_.mode = Mode::semi_sync;
  open();
  const auto receipt = store_->put("k", "1", {.region = "fra1"});
  ASSERT_TRUE(receipt) << receipt.error().to_string();
  EXPECT_GE(std::ranges::count(receipt->targets, Ack::acknowledged, &TargetAck::ack), 2);
  ASSERT_TRUE(store_->put("k", "2", {.mode = Mode::sync, .region = "nyc3"}));
  EXPECT_EQ(bodies("k"), "2|2|2");
}

TEST_F(MultiPrimary, concurrent_changes_are_merged_on_read) {
  config_.conflict_resolution = ConflictPolicy::merge;
  config_.merger = "join";
  open();
  ASSERT_TRUE(store_->pause("fra1"));
  put("fra1", "visits", R"({"fra1":3})");
  put("sgp1", "visits", R"({"sgp1":5})");
  ASSERT_TRUE(store_->resume("fra1"));
  const std::string all = R"({"fra1":3,"sgp1":5})";
  EXPECT_TRUE(eventually([&] { return bodies("visits") == all + "|" + all + "|" + all; }))
      << bodies("visits");
  EXPECT_EQ(store_->head("visits")->info.size, all.size());
  EXPECT_EQ(store_->get("visits", {.range = ByteRange{2, 4}})->body, "fra1");
  EXPECT_EQ(store_->get("visits", {.range = ByteRange{11, 4}})->body, "sgp1")
      << "the range exceeds every stored file";
  ASSERT_TRUE(store_->put("visits", R"({"sgp1":6})", {.region = "sgp1", .merge = true}));
  EXPECT_EQ(store_->get("visits")->body, R"({"fra1":3,"sgp1":6})");
  put("sgp1", "visits", "{}");
  EXPECT_TRUE(eventually([&] { return bodies("visits") == "{}|{}|{}"; })) << bodies("visits");
}

TEST_F(MultiPrimary, concurrent_merges_lose_no_change) {
  config_.conflict_resolution = ConflictPolicy::merge;
  config_.merger = "join";
  for (const Topology topology : {Topology::multi_primary, Topology::leaderless}) {
    config_.topology = topology;
    open();
    std::string all = "[";
    for (std::size_t i = 100; i < 130; ++i) {
      const std::string element = std::to_string(i);
      const std::string region = config_.replicas[i % 3].region;
      ASSERT_TRUE(store_->put("set", "[" + element + "]", {.region = region, .merge = true}));
      all += (i > 100 ? "," : "") + element;
    }
    all += "]";
    EXPECT_TRUE(eventually([&] { return bodies("set") == all + "|" + all + "|" + all; }))
        << bodies("set");
    ASSERT_TRUE(store_->close(0s));
  }
}

TEST_F(MultiPrimary, a_leaderless_read_includes_all_earlier_merges) {
  config_.topology = Topology::leaderless;
  config_.conflict_resolution = ConflictPolicy::merge;
  config_.merger = "join";
  open();
  std::vector<std::jthread> writers;
  for (const StoreConfig& replica : config_.replicas) {
    writers.emplace_back([&] {
      for (int i = 100; i < 120; ++i) {
        const std::string own = "\"" + replica.name + "\":" + std::to_string(i);
        const auto put = store_->put("k", "{" + own + "}", {.region = replica.name, .merge = true});
        EXPECT_TRUE(put) << put.error().to_string();
        const auto got = store_->get("k", {.region = replica.name});
        ASSERT_TRUE(got) << got.error().to_string();
        EXPECT_NE(got->body.find(own), std::string::npos) << own << " is not in " << got->body;
      }
    });
  }
}

TEST_F(MultiPrimary, an_unmergeable_body_does_not_hide_other_versions) {
  config_.conflict_resolution = ConflictPolicy::merge;
  config_.merger = "join";
  open();
  EXPECT_EQ(store_->put("k", "no JSON", {.merge = true}).error().code(), Code::invalid_argument);
  ASSERT_TRUE(store_->pause("fra1"));
  put("fra1", "k", std::string(5'000'000, 'x'));
  put("sgp1", "k", "{}");
  ASSERT_TRUE(store_->resume("fra1"));
  EXPECT_TRUE(eventually([&] { return bodies("k") == "{}|{}|{}"; })) << bodies("k").substr(0, 100);
}

TEST_F(MultiPrimary, a_merging_put_requires_the_merge_policy) {
  open();
  const auto refused = store_->put("k", "1", {.merge = true});
  EXPECT_EQ(refused.error().code(), Code::unsupported);
  EXPECT_NE(refused.error().hint().find("conflict_resolution"), std::string::npos);
}

}  // namespace
}  // namespace godwit
