// Checks the inputs that the models in tests/model/log never produce.
#include <gtest/gtest.h>

#include <array>

#include "replica/decide/jump.h"
#include "replica/decide/recovery_point.h"
#include "replica/log/open_step.h"

namespace godwit::log {
namespace {

TEST(Decisions, logs_without_a_shared_epoch_compare_all_rows) {
  constexpr std::array one{Position{{1, 7}, 5}};
  constexpr std::array other{Position{{1, 8}, 5}};
  EXPECT_EQ(scope_of_jump(common_point(one, other), {}, {}), JumpScope::all_rows);
}

TEST(Decisions, a_write_that_may_have_failed_is_never_replayed) {
  EXPECT_EQ(handover_of({.time = 9, .needed_target = true}, Write{.time = 1}, {}),
            Handover::review);
}

TEST(Decisions, the_rows_of_an_entry_are_applied_together) {
  constexpr std::array changes{RowChange{1, 'a'}, RowChange{2, 'b'},
                               RowChange{2, 'c', BodyStatus::awaited}};
  EXPECT_EQ(recovery_point(0, changes), 1);
}

TEST(Decisions, a_run_ends_at_its_seal) {
  constexpr std::array segments{SegmentSummary{1}, SegmentSummary{2, SegmentSummary::Kind::seal},
                                SegmentSummary{3}};
  EXPECT_EQ(find_end(0, segments).last, 1);
  EXPECT_FALSE(find_end(0, segments).is_damaged);
}

TEST(Decisions, a_damaged_log_is_replaced_only_from_the_catalog_or_another_store) {
  EXPECT_EQ(open_step({.log = LogState::damaged}), OpenStep::refuse);
  EXPECT_EQ(open_step({LogState::damaged, CatalogState::ahead}), OpenStep::rewrite);
  EXPECT_EQ(open_step({.log = LogState::damaged, .has_other_source = true}), OpenStep::refill);
  EXPECT_EQ(open_step({LogState::damaged, CatalogState::diverged, true, true}), OpenStep::refuse);
}

TEST(Decisions, in_a_group_an_intact_log_overrules_its_catalog) {
  OpenFacts restored{LogState::intact, CatalogState::ahead};
  EXPECT_EQ(open_step(restored), OpenStep::rewrite);
  restored.is_in_group = true;
  EXPECT_EQ(open_step(restored), OpenStep::replay);
}

}  // namespace
}  // namespace godwit::log
