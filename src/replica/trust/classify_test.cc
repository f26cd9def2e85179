#include "replica/trust/classify.h"

#include <gtest/gtest.h>

#include <vector>

namespace godwit::replica {
namespace {

using catalog::Dot;

constexpr WallTime kCopied{std::chrono::hours(10)};
constexpr WallTime kBefore{std::chrono::hours(9)};
constexpr WallTime kAfter{std::chrono::hours(11)};
constexpr Dot kExpected{.replica = 1, .counter = 5};
constexpr Dot kReplaced{.replica = 1, .counter = 4};
constexpr Dot kUnknown{.replica = 1, .counter = 6};

struct Row {
  const char* about;
  std::optional<Dot> stamp;
  Bytes size;
  WallTime modified;
  bool is_expected;  ///< whether the key should have an object
  Finding same_store;
  Finding copy;
};

TEST(Classify, classifies_each_kind_of_unexpected_object) {
  using enum Finding;
  const std::vector<Row> rows = {
      {"the expected write, another token", kExpected, 3, kBefore, true, external, recorded},
      {"the expected write, another size", kExpected, 4, kBefore, true, external,
       possibly_recorded},
      {"an older write", kReplaced, 3, kBefore, true, replaced_write, replaced_write},
      {"a write of a removed key", kReplaced, 3, kBefore, false, replaced_write, replaced_write},
      {"a later write", kUnknown, 3, kBefore, true, unknown_write, unknown_write},
      {"no stamp", {}, 3, kBefore, true, external, possibly_recorded},
      {"no stamp, after the copy", {}, 3, kAfter, true, external, possibly_external},
      {"an unknown key, no stamp", {}, 3, kBefore, false, external, removed},
      {"an unknown key, no stamp, after the copy", {}, 3, kAfter, false, external, external},
  };
  for (const Row& row : rows) {
    FoundObject object{.stamp = {}, .size = row.size, .modified = row.modified};
    if (row.stamp) object.stamp = Stamp{.dot = *row.stamp, .version = {}, .context = {}};
    KeyRecord record{.expected = {}, .stored = {.size = 3, .etag = "e"}, .seen = {}};
    if (row.is_expected) record.expected = catalog::Version{.dot = kExpected, .time = {}};
    record.seen.raise(kExpected);
    EXPECT_EQ(classify(object, record, std::nullopt), row.same_store) << row.about;
    EXPECT_EQ(classify(object, record, RestoredStore{kCopied}), row.copy) << row.about;
  }
}

TEST(Classify, treats_an_old_stamp_as_an_external_edit_only_when_likely) {
  FoundObject object{.stamp = Stamp{.dot = kReplaced}, .size = 3, .modified = kAfter};
  KeyRecord record{.expected = catalog::Version{kExpected, HybridTime::at(kCopied)}};
  record.seen.raise(kExpected);
  EXPECT_EQ(classify(object, record, std::nullopt), Finding::replaced_write)
      << "the write may have been applied late";
  record.has_late_writes = false;
  EXPECT_EQ(classify(object, record, std::nullopt), Finding::reused_stamp)
      << "the object was edited";
  object.modified = kBefore;
  EXPECT_EQ(classify(object, record, std::nullopt), Finding::replaced_write)
      << "the object comes from a backup";
  record.others_write = true;
  EXPECT_EQ(classify(object, record, std::nullopt), Finding::reused_stamp);
  EXPECT_EQ(classify(object, record, RestoredStore{kCopied}), Finding::replaced_write);
  record.is_at_target = true;
  EXPECT_EQ(classify(object, record, std::nullopt), Finding::replaced_write);
}

TEST(Classify, leaves_unmanaged_objects_at_a_target_alone) {
  const FoundObject object{.stamp = {}, .size = 3, .modified = kAfter};
  const KeyRecord record{.expected = {}, .stored = {}, .seen = {}, .is_at_target = true};
  EXPECT_EQ(classify(object, record, std::nullopt), Finding::unmanaged);
  EXPECT_EQ(classify(object, record, RestoredStore{kCopied}), Finding::unmanaged);
}

TEST(Classify, treats_unknown_objects_of_a_moved_store_as_new) {
  const FoundObject object{.stamp = {}, .size = 3, .modified = kBefore};
  EXPECT_EQ(classify(object, {}, RestoredStore{}), Finding::external);
}

}  // namespace
}  // namespace godwit::replica
