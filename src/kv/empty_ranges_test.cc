#include "kv/empty_ranges.h"

#include <gtest/gtest.h>

namespace godwit::kv {
namespace {

class EmptyRangesTest : public testing::Test {
 protected:
  EmptyRangesTest() { put_m_.put("m", ""); }

  EmptyRanges::Read read() { return {ranges_, {"a", "z"}}; }
  /// Returns the first key from "b" on that a new reader examines.
  std::string first_examined() { return read().next_span("b").value().first; }

  EmptyRanges ranges_;
  Batch put_m_;
};

TEST_F(EmptyRangesTest, a_put_splits_its_range) {
  read().record({"b", "x"});
  EXPECT_EQ(first_examined(), "x");
  const EmptyRanges::Write write(ranges_, put_m_);
  EXPECT_EQ(first_examined(), "m");
  EXPECT_EQ(read().next_span("ma").value().first, "x");
}

TEST_F(EmptyRangesTest, a_put_that_began_before_the_read_is_not_hidden) {
  std::optional<EmptyRanges::Write> write(std::in_place, ranges_, put_m_);
  EmptyRanges::Read reader = read();
  write.reset();
  reader.record({"b", "x"});
  EXPECT_EQ(first_examined(), "m");
}

TEST_F(EmptyRangesTest, a_put_during_the_read_is_not_hidden) {
  EmptyRanges::Read reader = read();
  {
    const EmptyRanges::Write write(ranges_, put_m_);
  }
  reader.record({"b", "x"});
  EXPECT_EQ(first_examined(), "m");
}

TEST_F(EmptyRangesTest, an_older_snapshot_keeps_its_rows) {
  const EmptyRanges::Read older = read();
  read().record({"b", "x"});
  EXPECT_EQ(older.next_span("b").value().first, "b");
}

}  // namespace
}  // namespace godwit::kv
