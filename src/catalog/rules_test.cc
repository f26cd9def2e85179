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

  void put(std::uint64_t time) { write(HybridTime{time}); }
  void remove() { write(std::nullopt); }
  void write(std::optional<HybridTime> time) {
    record = after_write(record, {id, record.context.of(id) + 1}, time, record.context);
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

TEST_F(Rules, a_write_replaces_what_its_writer_has_seen_whatever_the_times_say) {
  sgp.put(20);
  nyc.hear(sgp);
  nyc.put(10);
  sgp.hear(nyc);
  EXPECT_THAT(sgp.versions(), ElementsAre(10));
}

TEST_F(Rules, writes_that_have_not_seen_each_other_both_stay_and_the_policy_chooses) {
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

TEST_F(Rules, a_removal_takes_only_what_it_has_seen) {
  sgp.put(10);
  nyc.hear(sgp);
  nyc.remove();
  sgp.put(20);
  nyc.hear(sgp);
  EXPECT_THAT(nyc.versions(), ElementsAre(20));
}

TEST_F(Rules, the_clock_tells_removed_from_never_seen_without_a_tombstone) {
  sgp.put(10);
  const Record no_row;
  EXPECT_EQ(merge(no_row, Clock(), sgp.record).versions, sgp.record.versions);
  const Merged removed = merge(no_row, sgp.record.context, sgp.record);
  EXPECT_THAT(removed.versions, IsEmpty());
  EXPECT_TRUE(removed.is_stale) << "the sender must learn of the delete";
}

TEST_F(Rules, order_and_repetition_of_news_do_not_matter) {
  sgp.put(10);
  nyc.put(20);
  const Record both = join(sgp.record, nyc.record);
  EXPECT_EQ(join(nyc.record, sgp.record), both);
  EXPECT_EQ(join(both, sgp.record), both);
}

TEST_F(Rules, a_replica_is_behind_until_it_has_heard_of_the_last_write_or_removal) {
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

TEST(Rows, keep_gaps_and_epochs_and_tell_of_damage) {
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
