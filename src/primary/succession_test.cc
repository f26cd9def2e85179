#include "primary/succession.h"

#include <gmock/gmock.h>

namespace godwit::log::succession_test {

using testing::ElementsAre;
using testing::IsEmpty;

constexpr Epoch kEpoch{3, 7};
const Policy kQuorum{.mode = Mode::semi_sync};
const Policy kDegrade{.mode = Mode::semi_sync, .degrades = true};
const Policy kSync{.mode = Mode::sync};
const Policy kAsync{.mode = Mode::async};

/// Returns the stores "a", "b" and "c" with logs of these lengths, in which "a" is the primary. A
/// negative length stands for an unreachable store.
std::vector<Candidate> stores(std::initializer_list<int> lengths,
                              const std::optional<Names>& members = {}) {
  std::vector<Candidate> all;
  for (const int length : lengths) {
    Candidate& store =
        all.emplace_back(Candidate{{static_cast<char>('a' + all.size())}, length >= 0});
    if (length <= 0) continue;
    store.complete = store.received = {kEpoch, static_cast<std::uint64_t>(length)};
    store.roles = {"a", members};
  }
  return all;
}

TEST(Commit, a_change_of_the_members_commits_the_entries_before_it) {
  const std::vector<Membership> drop{{1, {"b", "c"}}, {8, {"c"}}};
  EXPECT_EQ(members_index({{"b", 3}, {"c", 7}}, drop, 9), 3);
  EXPECT_EQ(members_index({{"b", 3}, {"c", 8}}, drop, 9), 8);
  const std::vector<Membership> addition{{1, {}}, {8, {"b"}}};
  EXPECT_EQ(members_index({{"b", 3}}, addition, 9), 7);
  EXPECT_EQ(quorum_index({{"b", 3}, {"c", 8}}, 2), 3);
}

TEST(Opening, needs_a_store_of_every_quorum) {
  EXPECT_FALSE(plan_opening(kQuorum, stores({5, -1, -1}), LastEpoch{kEpoch, "a"}));
  EXPECT_FALSE(plan_opening(kQuorum, stores({-1, 5, 0}), {}))
      << "an emptied store vouches for nothing";
  const Succession plan = plan_opening(kQuorum, stores({-1, 4, 5}), {}).value();
  EXPECT_EQ(plan.successor, "c");
  EXPECT_EQ(plan.wanted, "b");
}

TEST(Opening, continues_from_a_target_that_is_ahead_of_a_restored_primary) {
  const Succession plan = plan_opening(kQuorum, stores({2, 9}), LastEpoch{kEpoch, "a"}).value();
  EXPECT_EQ(plan.successor, "b");
  EXPECT_EQ(plan.wanted, "a");
  EXPECT_FALSE(plan_opening(kQuorum, stores({2, 2, -1}), {})->is_proven);
}

TEST(Opening, with_degrade_needs_the_primary_which_may_have_dropped_its_members) {
  EXPECT_FALSE(plan_opening(kDegrade, stores({-1, 5}, Names{"b"}), {}));
  EXPECT_FALSE(plan_opening(kDegrade, stores({5, -1}, Names{"b"}), {}));
  EXPECT_THAT(plan_opening(kDegrade, stores({5, -1}, Names{"b"}), LastEpoch{kEpoch, "a"})->members,
              IsEmpty());
  std::vector<Candidate> alone = stores({5, -1}, Names());
  EXPECT_TRUE(plan_opening(kDegrade, alone, {}));
  alone.front().promised = kEpoch.number + 1;
  EXPECT_FALSE(plan_opening(kDegrade, alone, {}));
  EXPECT_TRUE(plan_opening(kSync, stores({-1, 5}, Names{"b"}), {}));
}

TEST(Opening, begins_no_epoch_that_cannot_commit) {
  EXPECT_FALSE(plan_opening(kQuorum, stores({2, -1}), {}));
  EXPECT_FALSE(plan_opening(kSync, stores({0, -1}), {}));
  std::vector<Candidate> half = stores({5, -1}, Names{"b"});
  EXPECT_FALSE(plan_opening(kSync, half, LastEpoch{kEpoch, "a"}));
  half.back().is_paused = true;
  EXPECT_TRUE(plan_opening(kSync, half, LastEpoch{kEpoch, "a"}));
}

TEST(Opening, in_sync_mode_leaves_out_too_few_stores_to_commit) {
  EXPECT_FALSE(plan_opening(kSync, stores({-1, 5, -1}, Names{"b"}), {}));
  EXPECT_FALSE(plan_opening(kSync, stores({-1, 5, 0}, Names{"b"}), {}));
  EXPECT_FALSE(plan_opening(kSync, stores({5, -1, -1}, Names()), LastEpoch{kEpoch, "a"}));
  EXPECT_TRUE(plan_opening(kSync, stores({-1, 5, 4}, Names{"b"}), {}));
}

TEST(Opening, has_no_proof_if_an_emptied_store_may_have_been_the_primary) {
  EXPECT_FALSE(plan_opening(kDegrade, stores({5, 0}, Names{"b"}), {})->is_proven);
  EXPECT_TRUE(
      plan_opening(kDegrade, stores({5, 0}, Names{"b"}), LastEpoch{kEpoch, "a"})->is_proven);
}

TEST(Failover, has_no_proof_while_the_other_stores_are_a_quorum) {
  const Succession plan =
      plan_failover(kQuorum, stores({5, 5, -1}), {"a", {kEpoch, 5}}, /*is_forced=*/true).value();
  EXPECT_FALSE(plan.is_proven);
  EXPECT_FALSE(plan.is_loss);
}

TEST(Failover, needs_a_second_move_only_for_a_better_priority) {
  std::vector<Candidate> all = stores({-1, 4, 5});
  EXPECT_EQ(plan_failover(kQuorum, all, {"a"}, /*is_forced=*/false)->wanted, "c");
  all[2].priority = 2;
  EXPECT_EQ(plan_failover(kQuorum, all, {"a"}, /*is_forced=*/false)->wanted, "b");
}

TEST(Failover, to_a_stale_target_begins_at_a_member) {
  const LostPrimary lost{"a", {kEpoch, 5}, Names{"c"}};
  const Succession plan = plan_failover(kDegrade, stores({5, 5, 5, 2}), lost, true, "d").value();
  EXPECT_EQ(plan.successor, "c");
  EXPECT_EQ(plan.wanted, "d");
}

TEST(Opening, does_not_return_to_a_primary_that_this_process_has_replaced) {
  EXPECT_TRUE(plan_opening(kAsync, stores({5, -1}), LastEpoch{kEpoch, "a"}));
  EXPECT_FALSE(plan_opening(kAsync, stores({5, -1}), LastEpoch{{4, 1}, "b"}));
}

TEST(Failover, is_automatic_only_to_a_committed_member) {
  const LostPrimary lost{"a", {kEpoch, 5}, Names{"c"}};
  const Succession plan = plan_failover(kDegrade, stores({9, 6, 5}), lost, false).value();
  EXPECT_EQ(plan.successor, "c");
  EXPECT_TRUE(plan.is_proven);
  EXPECT_FALSE(plan_failover(kDegrade, stores({9, 4, -1}), lost, false));
  EXPECT_FALSE(plan_failover(kDegrade, stores({9, 5, 5}), {"a", {kEpoch, 5}}, false));
  EXPECT_FALSE(plan_failover(kDegrade, stores({9, 4, -1}), lost, true)->is_proven);
  EXPECT_THAT(
      plan_failover(kSync, stores({9, 5, 5}), {"a", {kEpoch, 5}, Names{"b", "c"}}, false)->members,
      ElementsAre("c"));
}

TEST(Failover, takes_no_word_of_a_store_that_is_being_refilled) {
  std::vector<Candidate> all = stores({-1, 4, 5});
  all[2].is_filling = true;
  EXPECT_FALSE(plan_failover(kQuorum, all, {"a"}, /*is_forced=*/false));
  EXPECT_FALSE(plan_failover(kQuorum, all, {"a"}, /*is_forced=*/true)->is_proven);
}

TEST(Failover, keeps_a_protection_that_has_passed_another_buckets_upload) {
  std::vector<Candidate> all = stores({-1, 5, 6});
  all[1].is_recent = true;
  EXPECT_EQ(plan_failover(kAsync, all, {"a"}, /*is_forced=*/false)->successor, "c");
  all[1].furthest = {kEpoch, 7};
  EXPECT_EQ(plan_failover(kAsync, all, {"a"}, /*is_forced=*/false)->successor, "b");
  EXPECT_EQ(plan_appointed(kAsync, all, {"b", {}, 3, /*has_moved=*/true})->successor, "b");
}

TEST(Appointed, prefers_the_former_primary_to_a_store_that_is_ahead_in_one_bucket) {
  std::vector<Candidate> all = stores({10, 9});
  all[1].furthest = {kEpoch, 11};
  const Succession plan = plan_appointed(kAsync, all, {"b", {}, 3, /*has_moved=*/true}).value();
  EXPECT_EQ(plan.successor, "a");
  EXPECT_FALSE(plan.is_loss);
  EXPECT_FALSE(plan.is_proven) << "'a' may have been restored";
  EXPECT_FALSE(plan_opening(kAsync, all, LastEpoch{kEpoch, "a"})->is_proven);
}

TEST(Appointed, begins_an_epoch_that_only_a_new_target_can_commit) {
  Appointment appointment{"a", {"b"}, 3};
  EXPECT_FALSE(plan_appointed(kQuorum, stores({5, -1}), appointment));
  appointment.newcomers = 1;
  EXPECT_FALSE(plan_appointed(kQuorum, stores({5, -1}), appointment).value().is_proven);
}

TEST(Appointed, passes_its_role_to_a_target_that_is_ahead_of_its_restored_log) {
  const Succession plan = plan_appointed(kQuorum, stores({2, 9, 8}), {"a", {}, 3}).value();
  EXPECT_EQ(plan.successor, "b");
  EXPECT_EQ(plan.wanted, "a");
  EXPECT_TRUE(plan.is_proven);
}

TEST(Appointed, reports_a_loss_if_it_has_lost_a_log_that_no_target_vouches_for) {
  EXPECT_TRUE(plan_appointed(kAsync, stores({0, 5}), {"a", {"b"}, 3})->is_loss);
  EXPECT_FALSE(plan_appointed(kDegrade, stores({0, 5}), {"a", {"b"}, 3})->is_loss);
  EXPECT_FALSE(plan_appointed(kAsync, stores({5, -1}), {"a", {"b"}, 3})->is_loss);
}

TEST(Appointed, needs_a_targets_word_if_its_log_lacks_the_last_epoch) {
  EXPECT_FALSE(plan_appointed(kDegrade, stores({5, -1}), {"a", {"b"}, 4}));
  EXPECT_FALSE(plan_appointed(kDegrade, stores({5, -1}), {"a", {"b"}, 3})->is_proven);
  EXPECT_TRUE(plan_appointed(kDegrade, stores({5, 5, -1}), {"a", {"b"}, 4})->is_proven);
}

TEST(Appointed, has_no_proof_from_a_forced_move) {
  Appointment appointment{"b", {}, 3, /*has_moved=*/true};
  EXPECT_TRUE(plan_appointed(kSync, stores({-1, 5, -1}), appointment)->is_proven);
  appointment.is_forced = true;
  EXPECT_FALSE(plan_appointed(kSync, stores({-1, 5, -1}), appointment)->is_proven);
}

TEST(Appointed, has_no_proof_if_it_has_been_emptied_since_the_move) {
  Appointment appointment{"b", {}, 3, /*has_moved=*/true};
  EXPECT_FALSE(plan_appointed(kDegrade, stores({0, 0, 4}), appointment)->is_proven);
  appointment.is_forced = true;
  EXPECT_FALSE(plan_appointed(kDegrade, stores({-1, 0, -1}), appointment)->is_proven);
}

}  // namespace godwit::log::succession_test
