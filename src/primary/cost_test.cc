// Tests how many requests and downloads replication costs.
#include "base/checksum.h"
#include "replica/format/upload_state.h"
#include "replica/format/versioning.h"
#include "store/etag.h"
#include "store/layers/around.h"
#include "support/primary_fixture.h"

namespace godwit::group {
namespace {

/// The requests that a store has received, and the requests that the store refuses.
struct Bill {
  std::size_t all = 0;
  int downloads = 0;       ///< of client objects and parts
  std::size_t writes = 0;  ///< of everything but the marker
  std::size_t heads = 0;   ///< of client objects and their older versions
  std::size_t listings = 0;
  std::size_t marker_reads = 0;
  std::size_t rejections = 0;
  std::string rejected_key = {};  ///< and all keys that start with it
  bool is_down = false;
};

class BilledStore final : public Around {
 public:
  BilledStore(std::unique_ptr<Store> inner, Bill& bill) : Around(std::move(inner)), bill_(bill) {}

 private:
  Task<Context> before(const Context& context, StoreCall call) override {
    if (bill_.is_down) co_return fail(Error(Code::unavailable, "down").with(Outcome::not_applied));
    const bool is_object = catalog::kind_of(catalog::client_key_of(call.key)).is_user_data;
    ++bill_.all;
    const bool is_part = call.key.starts_with(kPartKeys) && replica::part_number_in(call.key) > 0;
    if (call.operation == Operation::get && (is_object || is_part)) ++bill_.downloads;
    if (call.operation == Operation::copy_part) --bill_.downloads;  // a memory store sends a GET
    constexpr std::array kWrites{Operation::put,       Operation::copy,
                                 Operation::put_part,  Operation::create_upload,
                                 Operation::copy_part, Operation::complete_upload};
    if (std::ranges::count(kWrites, call.operation) > 0 && call.key != ".godwit/group")
      ++bill_.writes;
    if (call.operation == Operation::head && is_object) ++bill_.heads;
    if (call.operation == Operation::get && call.key == ".godwit/group") ++bill_.marker_reads;
    if (call.operation == Operation::list) ++bill_.listings;
    const bool is_rejected =
        !bill_.rejected_key.empty() && call.key.starts_with(bill_.rejected_key);
    if (call.operation != Operation::put || !is_rejected) co_return context;
    ++bill_.rejections;
    co_return fail(Error(Code::invalid_argument, "rejected")
                       .with(Outcome::not_applied)
                       .at(location_of(*this, "put", bill_.rejected_key)));
  }
  Bill& bill_;
};

const std::string kUploaded = "111222333444555666777888";

class CostTest : public PrimaryReplicaTest {
 protected:
  ~CostTest() override { stop(); }
  void start() {
    std::vector<ReplicaStore> all;
    for (const std::string& name : names_)
      all.push_back({name, name, std::make_unique<BilledStore>(bare(name), bills_[name])});
    const GroupOptions options{.group = "g",
                               .data_dir = "/data",
                               .topology = Topology::primary_replica,
                               .primary = primary_at_start(),
                               .mode = mode_,
                               .on_insufficient_acks = on_insufficient_acks_,
                               .part_size = part_size_,
                               .max_kept_bytes = max_kept_bytes_,
                               .max_spooled_bytes = max_spooled_bytes_};
    auto opened = run(Group::open(context_, engine_, options, std::move(all))).value();
    group_ =
        run(PrimaryReplica::open(context_, *coordinator_, options_, std::move(opened))).value();
    wait(10s);
  }
  void stop() {
    if (group_) EXPECT_TRUE(run(group_->close()));
    group_.reset();
  }
  /// Writes an object whose body is not buffered.
  Result<Receipt> stream(const std::string& key, const std::string& text) {
    MemoryBody body(text);
    const transfer::Incoming incoming{
        .body = &body, .size = text.size(), .s3_etag = true, .may_buffer = false};
    const WriteParams defaults;
    return run(group_->put(context_, key, incoming, defaults));
  }
  /// Writes the state of an upload of "k" with eight parts, as the S3 endpoint does.
  transfer::Uploaded upload_parts(const std::function<void(std::uint32_t)>& before_part = {}) {
    transfer::Uploaded upload{.id = "id"};
    EXPECT_TRUE(put(replica::upload_record_key(upload.id), replica::encode_upload({.key = "k"})));
    std::vector<PartInfo> infos;
    for (std::uint32_t number = 1; number <= 8; ++number) {
      if (before_part) before_part(number);
      const std::string text = std::string(3, static_cast<char>('0' + number));
      const transfer::UploadedPart& part =
          upload.parts.emplace_back(number, text.size(), to_hex(md5(as_bytes(text))));
      infos.push_back({part.number, part.size, part.etag});
      EXPECT_TRUE(stream(replica::part_key(upload.id, part), text));
      EXPECT_TRUE(put(replica::part_record_key(upload.id, number), replica::encode_part(part)));
      wait(100ms);
    }
    upload.etag = compose_etag(infos).value();
    return upload;
  }
  Result<Receipt> complete(const transfer::Uploaded& upload) {
    EXPECT_TRUE(put(replica::part_list_key(upload), replica::encode_part_list(upload)));
    const transfer::Incoming body{.size = upload.size(), .etag = upload.etag, .uploaded = &upload};
    const WriteParams defaults;
    Result<Receipt> receipt = run(group_->put(context_, "k", body, defaults));
    wait(1s);
    return receipt;
  }

  std::map<std::string, Bill> bills_;
  Bytes part_size_ = kMiB;
  Bytes max_kept_bytes_ = kMiB;
  Bytes max_spooled_bytes_ = kGiB;
};

TEST_F(CostTest, healthy_targets_download_nothing) {
  start();
  const std::string text(400 * kKiB, 'x');
  for (int i = 0; i < 3; ++i) {  // more than `max_kept_bytes_` in total
    ASSERT_TRUE(put("buffered", text + std::to_string(i), {.metadata = {.content_type = "a/b"}}));
    ASSERT_TRUE(stream("streamed", text + std::to_string(i)));
    wait(1s);
  }
  for (const std::string& store : kStores) {
    EXPECT_EQ(bills_[store].downloads, 0) << store;
    for (const char* const key : {"buffered", "streamed"}) {
      EXPECT_TRUE(held(store, key) == text + "2") << store;
    }
    EXPECT_EQ(metadata_at(store, "buffered"), metadata_at("sgp1", "buffered"));
    // Only a copy can carry the checksums of a streamed body.
    Metadata streamed = metadata_at(store, "streamed");
    EXPECT_EQ(streamed.user.erase(kAttributesMetadata), store == "sgp1" ? 0U : 1U);
    EXPECT_EQ(streamed, metadata_at("sgp1", "streamed"));
  }
}

TEST_F(CostTest, a_write_that_waits_for_its_targets_is_not_downloaded_either) {
  mode_ = Mode::sync;
  start();
  ASSERT_TRUE(stream("k", "1"));
  EXPECT_EQ(held("k"), "1|1|1");
  EXPECT_EQ(bills_["sgp1"].downloads, 0);
}

TEST_F(CostTest, a_body_beyond_both_limits_is_downloaded) {
  max_spooled_bytes_ = 0;
  max_kept_bytes_ = 8 * kKiB;
  start();
  ASSERT_TRUE(put("k", std::string(8 * kKiB, 'x')));
  wait(1s);
  EXPECT_EQ(held("nyc3", "k").size(), 8 * kKiB);
  EXPECT_GT(bills_["sgp1"].downloads, 0);
}

TEST_F(CostTest, a_body_larger_than_a_part_reaches_the_targets_through_the_disk) {
  part_size_ = 100 * kKiB;
  max_spooled_bytes_ = 8 * kMiB;  // one file
  start();
  for (const char letter : {'a', 'b'}) {
    const std::string text = std::string(replica::Spool::kChunkSize, letter) + "tail";
    ASSERT_TRUE(stream("k", text));
    wait(1s);
    for (const std::string& store : kStores) {
      EXPECT_EQ(bills_[store].downloads, 0) << store;
      EXPECT_TRUE(held(store, "k") == text) << store;
    }
  }
}

TEST_F(CostTest, a_large_body_is_downloaded_if_the_disk_cannot_keep_it) {
  part_size_ = kKiB;
  start();
  world_.disk().faults("/data").no_unnamed = true;
  const std::string text(2 * kKiB, 'x');
  ASSERT_TRUE(stream("k", text));
  wait(5s);
  EXPECT_EQ(held("nyc3", "k"), text);
  EXPECT_GT(bills_["sgp1"].downloads, 0);
}

TEST_F(CostTest, an_async_target_writes_only_the_finished_object_of_an_upload) {
  start();
  bills_["nyc3"] = {};
  const transfer::Uploaded upload = upload_parts();
  EXPECT_TRUE(status("nyc3").caught_up);
  ASSERT_TRUE(complete(upload));
  EXPECT_EQ(held("nyc3", "k"), kUploaded);
  EXPECT_EQ(metadata_at("nyc3", "k"), metadata_at("sgp1", "k"));
  EXPECT_EQ(bills_["nyc3"].writes, 10U);
  EXPECT_EQ(bills_["sgp1"].downloads, 0);
}

TEST_F(CostTest, parts_that_find_no_room_on_disk_are_copied_instead_of_downloaded) {
  start();
  const auto repair_disk = [this](std::uint32_t number) {
    world_.disk().faults("/data").no_unnamed = number <= 5;
  };
  ASSERT_TRUE(complete(upload_parts(repair_disk)));
  EXPECT_EQ(held("nyc3", "k"), kUploaded);
  EXPECT_EQ(bills_["sgp1"].downloads, 0);
}

TEST_F(CostTest, an_async_upload_outlives_the_old_primary_after_a_switchover) {
  start();
  const transfer::Uploaded upload = upload_parts();
  ASSERT_TRUE(run(group_->move_primary(context_, {.to = "nyc3"})));
  bills_["sgp1"].is_down = true;
  wait(10s);
  ASSERT_TRUE(complete(upload));
  EXPECT_EQ(held("nyc3", "k"), kUploaded);
  EXPECT_EQ(held("fra1", "k"), kUploaded);
}

TEST_F(CostTest, an_async_upload_cannot_be_completed_between_a_failover_and_the_return) {
  start();
  const transfer::Uploaded upload = upload_parts();
  wait(5min);
  ASSERT_TRUE(put("other", "1"));
  wait(1s);
  bills_["sgp1"].is_down = true;
  wait(45s);  // no request meets the outage, and a quiet store is pinged rarely
  ASSERT_NE(primary_at_start(), "sgp1") << "an open upload must not count as lag";
  EXPECT_EQ(complete(upload).error().code(), Code::not_found);
  EXPECT_EQ(get("k"), "not_found");
  bills_["sgp1"].is_down = false;
  wait(1min);
  ASSERT_TRUE(complete(upload));
  for (const std::string& store : kStores) EXPECT_EQ(held(store, "k"), kUploaded) << store;
}

TEST_F(CostTest, a_versioned_overwrite_costs_one_head_per_store) {
  start();
  const replica::VersioningPolicy policy{.state = replica::Versioning::enabled};
  ASSERT_TRUE(put(replica::policy_key("b/"), policy.to_text()));
  ASSERT_TRUE(put("b/k", "1"));
  wait(1s);
  for (const std::string& store : kStores) bills_[store] = {};
  ASSERT_TRUE(put("b/k", "2"));
  wait(1s);
  EXPECT_EQ(held("b/k"), "2|2|2");
  for (const std::string& store : kStores) EXPECT_EQ(bills_[store].heads, 1U) << store;
}

class MovedVersionCost : public CostTest, public testing::WithParamInterface<Mode> {};
INSTANTIATE_TEST_SUITE_P(Modes, MovedVersionCost, testing::Values(Mode::async, Mode::sync));

TEST_P(MovedVersionCost, targets_download_no_version_that_they_hold) {
  mode_ = GetParam();
  start();
  const replica::VersioningPolicy policy{.state = replica::Versioning::enabled};
  ASSERT_TRUE(put(replica::policy_key("b/"), policy.to_text()));
  const auto settled = [this](const Result<Receipt>& written) {
    wait(5s);
    return replica::DeleteVersion{replica::Label::parse(written.value().label).id};
  };
  const std::string first(100 * kKiB, '1');  // too large for the record of a cut
  settled(put("b/k", first));
  const replica::DeleteVersion second = settled(put("b/k", std::string(100 * kKiB, '2')));
  bills_["sgp1"] = {};
  for (int round = 0; round < 2; ++round) {
    const replica::DeleteVersion marker = settled(remove("b/k"));
    settled(run(group_->apply(context_, "b/k", marker, {})));
  }
  settled(run(group_->apply(context_, "b/k", second, {})));
  EXPECT_EQ(bills_["sgp1"].downloads, 0);
  EXPECT_TRUE(held("b/k") == first + "|" + first + "|" + first);
}

TEST_F(CostTest, a_conditional_overwrite_costs_one_head) {
  start();
  const Version first = put("k", "1").value().version;
  wait(1s);
  bills_["sgp1"] = {};
  ASSERT_TRUE(put("k", "2", {.expected = Expected{first}}));
  EXPECT_EQ(bills_["sgp1"].heads, 1U);
}

TEST_F(CostTest, a_target_does_not_announce_a_version_again_that_a_peer_repeats) {
  start();
  ASSERT_TRUE(put("k", "1"));
  wait(1s);
  replica::Replica& target = *stores().replicas().find("nyc3").value()->replica;
  catalog::FeedEntry offer = run(target.read_key(context_, "k")).value();
  const auto changes_row = [&](catalog::Dot later_write) {
    offer.record.context.raise(later_write);
    EXPECT_TRUE(run(target.applier().apply_metadata_only(context_, {offer})));
    return run(target.read_key(context_, "k"))->position != offer.position;
  };
  const catalog::ReplicaId primary = offer.record.versions.at(0).dot.replica;
  EXPECT_FALSE(changes_row({primary, 1000}));
  EXPECT_TRUE(changes_row({primary + 1, 1}));  // another writer may have written the key
}

TEST_F(CostTest, listings_do_not_keep_the_primary_from_becoming_idle) {
  start();
  for (int second = 0; second < 420; ++second) {
    if (second == 120) bills_["sgp1"] = {};
    list();
    wait(1s);
  }
  EXPECT_LE(bills_["sgp1"].all, 14U) << "10 pings, 2 marker checks and a write in five minutes";
}

TEST_F(CostTest, a_request_after_an_idle_period_has_the_marker_checked_at_once) {
  start();
  wait(2min);
  bills_["sgp1"] = {};
  wait(40s);
  ASSERT_EQ(bills_["sgp1"].marker_reads, 0U);
  EXPECT_EQ(get("k"), "not_found");
  wait(6s);
  EXPECT_GT(bills_["sgp1"].marker_reads, 0U);
}

TEST_F(CostTest, a_store_that_rejects_its_marker_is_listed_once) {
  bills_["nyc3"].rejected_key = ".godwit/group";
  start();
  bills_["nyc3"].listings = 0;
  wait(1min);
  EXPECT_EQ(bills_["nyc3"].listings, 0U);
  bills_["nyc3"].rejected_key.clear();
  ASSERT_TRUE(put("k", "1"));
  wait(1min);
  EXPECT_EQ(status("nyc3").health, Health::healthy);
  EXPECT_EQ(held("k"), "1|1|1");
}

TEST_F(CostTest, a_rejected_object_is_retried_less_and_less_often) {
  names_ = {"sgp1", "nyc3"};
  start();
  bills_["nyc3"].rejected_key = "k";
  ASSERT_TRUE(put("k", "1"));
  wait(16min);
  EXPECT_EQ(bills_["nyc3"].rejections, 9U) << "twice at once, and after 5, 15, 35 ... 635 seconds";
}

}  // namespace
}  // namespace godwit::group
