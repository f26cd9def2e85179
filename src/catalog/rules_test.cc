#include "catalog/rules.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "catalog/rows.h"

// Examples of the catalog rules: regions write one key and exchange their records. Each version is
// identified by its time.
namespace godwit::catalog {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

struct Region {
  ReplicaId id = 0;
  Record record = {};
  std::uint32_t epoch = kFirstEpoch;

  void put(std::uint64_t time) { write(HybridTime{time}); }
  void remove() { write(std::nullopt); }
  void write(std::optional<HybridTime> time) {
    record = after_write(record, {id, record.context.of(id) + 1}, time, record.context, epoch);
  }
  void hear(const Region& other) { record = join(record, other.record); }

  [[nodiscard]] std::vector<std::uint64_t> versions() const {
    std::vector<std::uint64_t> times;
    for (const Version& each : record.versions) times.push_back(each.time.value);
    return times;
  }
  [[nodiscard]] std::uint64_t read(ConflictPolicy policy) const {
    return chosen(policy, record.versions)->time.value;
  }
};

struct Rules : testing::Test {
  Region sgp{1};
  Region nyc{2};
};

TEST_F(Rules, a_write_replaces_the_versions_it_observed_regardless_of_time) {
  sgp.put(20);
  nyc.hear(sgp);
  nyc.put(10);
  sgp.hear(nyc);
  EXPECT_THAT(sgp.versions(), ElementsAre(10));
}

TEST_F(Rules, concurrent_writes_both_stay_and_the_policy_picks_the_winner) {
  sgp.put(10);
  nyc.put(20);
  sgp.hear(nyc);
  EXPECT_THAT(sgp.versions(), ElementsAre(10, 20));
  EXPECT_EQ(sgp.read(ConflictPolicy::last_write_wins), 20U);
  EXPECT_EQ(sgp.read(ConflictPolicy::first_write_wins), 10U);
  sgp.put(30);
  nyc.hear(sgp);
  EXPECT_THAT(nyc.versions(), ElementsAre(30)) << "the next write ends the conflict";
}

TEST_F(Rules, a_delete_removes_only_the_versions_it_observed) {
  sgp.put(10);
  nyc.hear(sgp);
  nyc.remove();
  sgp.put(20);
  nyc.hear(sgp);
  EXPECT_THAT(nyc.versions(), ElementsAre(20));
}

TEST_F(Rules, the_version_vector_distinguishes_deleted_from_unseen_without_tombstones) {
  sgp.put(10);
  const Record no_row;
  EXPECT_EQ(merge(no_row, VersionVector(), sgp.record).versions, sgp.record.versions);
  const Merged removed = merge(no_row, sgp.record.context, sgp.record);
  EXPECT_THAT(removed.versions, IsEmpty());
  EXPECT_TRUE(removed.is_stale) << "the sender must learn of the delete";
}

TEST_F(Rules, merging_records_is_order_independent_and_idempotent) {
  sgp.put(10);
  nyc.put(20);
  const Record both = join(sgp.record, nyc.record);
  EXPECT_EQ(join(nyc.record, sgp.record), both);
  EXPECT_EQ(join(both, sgp.record), both);
}

TEST_F(Rules, a_replica_lags_until_it_has_the_last_write_or_delete) {
  sgp.put(10);
  nyc.hear(sgp);
  EXPECT_FALSE(is_news(sgp.record, nyc.record));
  sgp.put(20);
  sgp.remove();
  EXPECT_TRUE(is_news(sgp.record, nyc.record));
  EXPECT_FALSE(is_news(nyc.record, sgp.record));
  EXPECT_EQ(nyc.record.context.lacks_of(sgp.record.context), 2U);
  EXPECT_EQ(sgp.record.context.lacks_of(nyc.record.context), 0U);
}

TEST_F(Rules, a_later_epoch_hides_concurrent_writes_regardless_of_time) {
  sgp.put(20);
  nyc.epoch = 2;
  nyc.put(10);
  EXPECT_EQ(join(sgp.record, nyc.record), join(nyc.record, sgp.record));
  sgp.hear(nyc);
  EXPECT_THAT(sgp.versions(), ElementsAre(10));
  nyc.remove();
  sgp.hear(nyc);
  EXPECT_THAT(sgp.versions(), IsEmpty()) << "the loser does not return";
}

TEST_F(Rules, a_delete_of_an_absent_key_hides_writes_of_earlier_epochs_only) {
  sgp.put(20);
  nyc.epoch = 2;
  nyc.remove();
  nyc.hear(sgp);
  EXPECT_THAT(nyc.versions(), IsEmpty());
  sgp.epoch = 2;
  sgp.put(30);
  nyc.hear(sgp);
  EXPECT_THAT(nyc.versions(), ElementsAre(30));
}

TEST_F(Rules, a_write_replaces_the_versions_it_observed_even_if_the_epoch_was_reset) {
  sgp.epoch = 5;
  sgp.put(10);
  nyc.record = after_write({}, {nyc.id, 1}, HybridTime{20}, sgp.record.context, kFirstEpoch);
  sgp.hear(nyc);
  EXPECT_THAT(sgp.versions(), ElementsAre(20));
}

Record described_by(const Content& content) {
  Record record = after_write({}, {1, 1}, HybridTime{1}, {});
  record.versions.front().content = std::make_shared<const Content>(content);
  return record;
}

TEST(Contents, converge_on_the_description_of_the_writer) {
  const Record written = described_by({.etag = "a"});
  const Record rebuilt = described_by({.etag = "b", .is_rebuilt = true});
  EXPECT_EQ(join(written, rebuilt).versions.at(0).content->etag, "a");
  EXPECT_EQ(join(rebuilt, written).versions.at(0).content->etag, "a");
}

TEST(Rows, preserve_contents) {
  for (const Content& content :
       {Content{.etag = "e"}, Content{.etag = "f", .attributes = "c", .value = "v"}}) {
    const Entry entry{.record = described_by(content), .position = 5, .stored = {1, "e"}};
    EXPECT_EQ(*decode_entry(encode(entry))->record.versions.at(0).content, content);
    EXPECT_EQ(*decode_intent(encode(Intent{.change = entry.record}))->change.versions.at(0).content,
              content);
  }
}

TEST(Rows, preserve_hidden_writes) {
  const Record removal = after_write({}, {1, 2}, std::nullopt, {}, 3);
  EXPECT_EQ(decode_entry(encode(Entry{.record = removal, .position = 5}))->record, removal);
  EXPECT_EQ(decode_intent(encode(Intent{.key = "k", .change = removal}))->change, removal);
}

TEST(Rows, preserve_gaps_and_epochs_and_detect_corruption) {
  Entry entry{.record = {.versions = {{.dot = {1, 2}, .time = {3}, .epoch = 4}}}, .position = 5};
  entry.stored = {.size = 6, .etag = "e", .gap = Gap::held};
  const std::string row = encode(entry);
  EXPECT_EQ(decode_entry(row)->record.versions, entry.record.versions);
  EXPECT_EQ(decode_entry(row)->stored, entry.stored);
  EXPECT_EQ(decode_entry(row.substr(0, 4)).error().code(), Code::corrupted);
  EXPECT_EQ(decode_entry(row + "x").error().code(), Code::corrupted);
}

}  // namespace
}  // namespace godwit::catalog
