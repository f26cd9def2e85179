#include "model/log/succession_model.h"

#include <gmock/gmock.h>

#include <cstdlib>
#include <iostream>

namespace godwit::log::model::succession {
namespace {

using enum Layout;
using testing::StartsWith;
using Budgets = std::initializer_list<Budget>;

const Policy kAsync{.mode = Mode::async};
const Policy kReplay{.mode = Mode::async, .replays = true};
const Policy kQuorum{.mode = Mode::semi_sync};
const Policy kFullQuorum{.mode = Mode::semi_sync, .min_sync_replicas = 2};
const Policy kDegrade{.mode = Mode::semi_sync, .degrades = true};
const Policy kSync{.mode = Mode::sync};
const Policy kManualSync{.mode = Mode::sync, .fails_over = false};
const Policy kSyncDegrade{.mode = Mode::sync, .degrades = true};

constexpr const char* kLoss = "an unforced plan loses";
constexpr const char* kFalseProof = "a proven plan lacks";

std::string violation(Layout layout, const Policy& policy, Budget budget, Mutant mutant = {}) {
  const Exploration result = explore(layout, policy, budget, mutant);
  if (std::getenv("GODWIT_SHOW_HISTORIES") != nullptr)
    std::cout << result.states << " states " << result.violation << '\n' << std::flush;
  return result.violation;
}

void check(Layout layout, std::initializer_list<Policy> policies, Budgets budgets) {
  for (const Policy& policy : policies) {
    for (const Budget& budget : budgets) {
      EXPECT_EQ(violation(layout, policy, budget), "")
          << "policy " << &policy - policies.begin() << ", budget " << &budget - budgets.begin();
    }
  }
}

TEST(Succession, in_one_process_keeps_every_acknowledged_write) {
  check(one_process, {kAsync, kQuorum, kFullQuorum},
        {{.emptyings = 1, .delays_bodies = true, .forces = true, .switches_over = true},
         {.emptyings = 2, .delays_bodies = true, .loses_data_dir = true}});
  check(one_process, {kDegrade, kSync, kSyncDegrade},
        {{.delays_bodies = true},
         {.forces = true, .switches_over = true},
         {.emptyings = 1, .loses_data_dir = true}});
  check(one_process, {kDegrade}, {{.drops = 1, .loses_data_dir = true}});
  check(one_process, {kSync}, {{.epochs = 4, .emptyings = 1, .loses_data_dir = true}});
  check(one_process, {kQuorum, kSync}, {{.delays_bodies = true}});
  check(one_process, {kManualSync}, {{.drops = 1, .pauses = true}});
}

TEST(Succession, among_nodes_keeps_every_acknowledged_write) {
  check(nodes, {kAsync, kQuorum, kFullQuorum},
        {{.emptyings = 2, .forces = true, .switches_over = true}, {.delays_bodies = true}});
  check(nodes, {kDegrade},
        {{.drops = 1},
         {.emptyings = 1},
         {.delays_bodies = true},
         {.forces = true, .switches_over = true}});
  check(nodes, {kSync, kSyncDegrade}, {{.switches_over = true}});
  check(nodes, {kSync}, {{.forces = true}});
}

TEST(Succession, catches_each_mutant) {
  using enum Mutant;
  const auto catches = [](Mutant mutant, Layout layout, const Policy& policy, Budget budget) {
    EXPECT_NE(violation(layout, policy, budget, mutant), "") << int{std::to_underlying(mutant)};
  };
  catches(commits_without_a_quorum, one_process, kQuorum, {});
  catches(ignores_an_added_member, nodes, kDegrade, {});
  catches(commits_only_the_first_entry, nodes, kAsync, {});
  catches(ranks_by_received_entries, nodes, kQuorum, {.delays_bodies = true});
  catches(filling_store_vouches, nodes, kDegrade, {.emptyings = 1, .delays_bodies = true});
  catches(hides_promises, one_process, kDegrade, {.drops = 1, .loses_data_dir = true});
  catches(trusts_uncommitted_members, one_process, kDegrade, {.drops = 1, .loses_data_dir = true});
  catches(names_every_target, nodes, kDegrade, {.emptyings = 1});
  catches(forgets_the_risk_of_a_move, nodes, kAsync, {});
  catches(proves_every_plan, one_process, kAsync, {});
  catches(proves_every_plan, one_process, kAsync, {.may_diverge = true});
  catches(misses_a_reachable_target, nodes, kSync, {});
}

// The next two tests record the counterexamples in README.md, and show their extent.

TEST(Succession, is_known_to_lose_writes_in_one_process) {
  EXPECT_THAT(violation(one_process, kSync, {.drops = 1, .pauses = true}), StartsWith(kLoss));
  EXPECT_THAT(violation(one_process, kQuorum, {.forces = true, .loses_data_dir = true}),
              StartsWith(kLoss));
  EXPECT_THAT(violation(one_process, kReplay, {.loses_data_dir = true}), StartsWith(kFalseProof));
  EXPECT_THAT(violation(one_process, kDegrade,
                        {.emptyings = 1, .loses_data_dir = true, .starts_anew = true}),
              StartsWith(kLoss));
}

TEST(Succession, keeps_those_writes_for_review) {
  check(one_process, {kReplay, kQuorum, kDegrade},
        {{.forces = true, .loses_data_dir = true, .may_diverge = true},
         {.emptyings = 1, .loses_data_dir = true, .starts_anew = true, .may_diverge = true}});
}

TEST(LongSuccession, combines_more_faults) {
  for (const Layout layout : {one_process, nodes}) {
    check(layout, {kQuorum},
          {{.epochs = 4, .emptyings = 1, .delays_bodies = true, .forces = true}});
    check(layout, {kSyncDegrade}, {{.drops = 1}, {.emptyings = 1, .switches_over = true}});
    check(layout, {kDegrade},
          {{.drops = 1, .forces = true}, {.emptyings = 1, .delays_bodies = true}});
  }
  check(nodes, {kSync}, {{.drops = 1, .pauses = true}, {.emptyings = 2}, {.delays_bodies = true}});
  check(nodes, {kSyncDegrade}, {{.delays_bodies = true}, {.forces = true}});
  check(one_process, {kSync},
        {{.epochs = 5, .loses_data_dir = true}, {.drops = 1, .pauses = true, .may_diverge = true}});
  check(one_process, {kSync, kSyncDegrade},
        {{.forces = true, .loses_data_dir = true, .may_diverge = true}});
}

}  // namespace
}  // namespace godwit::log::model::succession
