// Tests the reads that catalogs serve: system records, usage counts and listings.
#include "support/primary_fixture.h"

namespace godwit::primary {
namespace {

using namespace group;  // the fixture

class CatalogReads : public PrimaryReplicaTest {
 protected:
  /// Returns the values of all records in the local view, or the error code.
  std::string records() {
    const auto found = run(group_->local_view().records(context_, folder_));
    if (!found) return std::string(to_string(found.error().code()));
    std::string values;
    for (const SystemRecord& record : *found) values += record.value;
    return values;
  }
  Usage usage(const std::string& prefix) {
    return run(group_->local_view().usage(context_, prefix)).value();
  }
  std::string names(const ListOptions& range) {
    const auto listing = group_->list(range, {});
    std::vector<std::string> all;
    while (true) {
      const std::vector<ListEntry> page = run(listing->next(context_)).value();
      if (page.empty()) return fmt::to_string(fmt::join(all, " "));
      for (const ListEntry& entry : page) all.push_back(entry.key);
    }
  }
  void scan() {
    for (Member* const member : stores().replicas().members()) {
      ASSERT_TRUE(run(member->replica->scan(context_)));
    }
    wait(1s);
  }

  const std::string folder_ = ".godwit/system/keys/";
  const std::string record_ = folder_ + "a";
};

TEST_F(CatalogReads, a_record_is_replicated_and_read_without_reading_a_store) {
  keep_versions_ = 1h;
  open();
  const replica::Replica& home = *stores().replicas().home().replica;
  const std::uint64_t keys = home.generation("keys");
  const std::uint64_t buckets = home.generation("buckets");
  const std::size_t gets = requests_["sgp1"].gets;
  const Version first = put(record_, "1", {.mode = Mode::sync}).value().version;
  EXPECT_EQ(run(group_->head(context_, record_, {.from = "fra1"})).value().version, first);
  EXPECT_FALSE(put(record_, "x", {.expected = Expected()}));
  ASSERT_TRUE(put(record_, "2", {.expected = Expected{first}}));
  EXPECT_EQ(records(), "2");
  EXPECT_EQ(get(record_), "2");
  EXPECT_EQ(requests_["sgp1"].gets, gets);
  EXPECT_NE(home.generation("keys"), keys);
  EXPECT_EQ(home.generation("buckets"), buckets);
  wait(1s);
  EXPECT_EQ(held(record_), "2|2|2");
  EXPECT_EQ(names({.prefix = folder_}), record_);
  EXPECT_EQ(names({}) + names({.prefix = ".godwit/"}), "");
  EXPECT_EQ(stores().replicas().home().replica->self().objects, 0U) << "nor an older version";
  EXPECT_EQ(put(record_, std::string(64 * kKiB + 1, 'x')).error().code(), Code::limit_exceeded);
  set_paused("fra1", true);
  ASSERT_TRUE(remove(record_));
  EXPECT_EQ(records(), "") << "although a lagging catalog still has the record";
  EXPECT_EQ(get(record_), "not_found");
}

TEST_F(CatalogReads, records_are_rebuilt_from_any_store_after_data_dir_is_lost) {
  open();
  const Version version = put(record_, "1", {.mode = Mode::sync}).value().version;
  ASSERT_TRUE(run(group_->close()));
  erase("sgp1", record_);
  scribble("sgp1", folder_ + "planted", "x");
  for (const std::string& store : kStores) outages_[store] = Outage::is_slow;
  settling_ = 0s;
  open("/new");
  EXPECT_EQ(records(), "unavailable");
  wait(30s);
  EXPECT_EQ(records(), "1");
  EXPECT_TRUE(put(record_, "2", {.expected = Expected{version}}));
}

TEST_F(CatalogReads, other_programs_cannot_delete_change_or_create_records) {
  detection_.others_write = detection_.propagate_deletes = true;
  settling_ = 15s;
  open();
  ASSERT_TRUE(put(record_, "1", {.mode = Mode::sync}));
  erase("sgp1", record_);
  erase("fra1", record_);
  scribble("nyc3", record_, "x", metadata_at("nyc3", record_));
  const std::string forged = folder_ + "forged";
  Metadata metadata;
  replica::put_stamp(metadata, {"g", forged}, {{7, 1}, {1, HybridTime{1}, "sgp1"}, {}});
  scribble("sgp1", forged, "x", metadata);
  scan();
  EXPECT_EQ(records(), "1");
  EXPECT_EQ(held(record_), "1|1|1");
  EXPECT_EQ(held(forged), "-|-|-");
}

TEST_F(CatalogReads, a_backlog_of_large_records_is_replicated_in_several_feed_pages) {
  open();
  set_paused("fra1", true);
  const std::string value(64 * kKiB, 'x');
  for (int i = 0; i < 20; ++i) ASSERT_TRUE(put(folder_ + std::to_string(i), value));
  EXPECT_FALSE(run(stores().replicas().home().replica->read_feed(context_, 0, 1000))->is_last);
  set_paused("fra1", false);
  wait(5s);
  EXPECT_TRUE(held("fra1", folder_ + "19") == value);
}

TEST_F(CatalogReads, usage_counts_the_current_user_objects) {
  keep_versions_ = 1h;
  scribble("sgp1", "a/existing", "1234");
  open();
  for (const char* const key : {"a/1", "a/2", "b/1", "top"}) ASSERT_TRUE(put(key, "1"));
  ASSERT_TRUE(put("a/1", "12"));
  ASSERT_TRUE(remove("b/1"));
  EXPECT_EQ(usage("b/"), Usage());
  reopen();
  EXPECT_EQ(usage(""), (Usage{4, 8}));
  EXPECT_EQ(usage("a/"), (Usage{3, 7}));
  EXPECT_EQ(usage("a/e"), (Usage{1, 4}));
}

TEST_F(CatalogReads, a_listing_has_every_acknowledged_write_and_no_empty_folder) {
  open();
  for (const char* const key : {"a", "a/", "a/1", "a/b/2", "b/1", "c/1", "d"})
    ASSERT_TRUE(put(key, "1"));
  ASSERT_TRUE(remove("b/1"));
  EXPECT_EQ(names({.page_size = 2}), "a a/ a/1 a/b/2 c/1 d");
  EXPECT_EQ(names({.depth = Depth::level, .page_size = 1}), "a a/ c/ d");
  EXPECT_EQ(names({.prefix = "a/", .depth = Depth::level}), "a/ a/1 a/b/");
  EXPECT_EQ(names({.start_after = "a/1", .end_before = "d", .depth = Depth::level}), "c/");
}

TEST_F(CatalogReads, an_external_write_is_listed_once_a_read_or_a_scan_has_found_it) {
  open();
  scribble("sgp1", "read", "1");
  scribble("sgp1", "scanned", "1");
  EXPECT_EQ(names({}), "");
  EXPECT_EQ(get("read"), "1");
  EXPECT_EQ(names({}), "read");
  wait(1min);
  scan();
  EXPECT_EQ(names({}), "read scanned");
}

}  // namespace
}  // namespace godwit::primary
