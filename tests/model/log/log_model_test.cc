#include <gtest/gtest.h>

#include <cstdlib>
#include <functional>
#include <iostream>

#include "model/log/checkpoints_model.h"
#include "model/log/claims_model.h"
#include "model/log/epochs_model.h"
#include "model/log/following_model.h"
#include "model/log/installer_model.h"
#include "model/log/jobs_model.h"
#include "model/log/jumps_model.h"
#include "model/log/losses_model.h"
#include "model/log/runs_model.h"

namespace godwit::log::model {
namespace {

/// The explorations of one model, each with its own budget of faults.
template <class Mutant>
class Suite {
 public:
  /// Adds an exploration. `explore` gets `arguments` and a mutant.
  void add(auto explore, auto... arguments) {
    explorations_.emplace_back([=](Mutant mutant) { return explore(arguments..., mutant); });
  }

  /// Expects that the design passes each exploration, and that some exploration catches each mutant
  /// from the first to `last`.
  void check(Mutant last) const {
    for (const auto& explore : explorations_) {
      const Exploration result = explore(Mutant::none);
      ASSERT_EQ(result.violation, "");
      if (is_verbose_) std::cout << result.states << " states\n" << std::flush;
    }
    for (std::uint8_t number = 1; number <= std::to_underlying(last); ++number) {
      std::string violation;
      for (const auto& explore : explorations_) {
        if (violation.empty()) violation = explore(Mutant{number}).violation;
      }
      EXPECT_NE(violation, "") << "mutant " << int{number} << " survives";
      if (is_verbose_) std::cout << "mutant " << int{number} << ": " << violation << '\n';
    }
  }

 private:
  const bool is_verbose_ = std::getenv("GODWIT_SHOW_HISTORIES") != nullptr;
  std::vector<std::function<Exploration(Mutant)>> explorations_;
};

TEST(LogModel, the_installer_keeps_every_referenced_body_and_converges_without_a_record) {
  using namespace installer;  // NOLINT(google-build-using-namespace)
  Suite<Mutant> suite;
  for (const Budget budget : {Budget{.writes = 2, .crashes = 1, .timeouts = 1, .refusals = 1},
                              Budget{.writes = 2, .crashes = 1, .timeouts = 1, .foreign_writes = 1},
                              Budget{.writes = 3, .crashes = 1, .timeouts = 1}}) {
    for (const StoreKind store : {StoreKind::directory, StoreKind::conditional,
                                  StoreKind::conditional_create, StoreKind::unconditional})
      suite.add(explore, store, budget);
  }
  suite.check(Mutant::draft_syncs_only_before_release);
}

TEST(LogModel, seals_keep_every_acknowledged_entry) {
  Suite<runs::Mutant> suite;
  suite.add(runs::explore, std::uint8_t{3});
  suite.check(runs::Mutant::draft_looks_before_append);
}

TEST(LogModel, claims_keep_every_acknowledged_entry_without_conditional_writes) {
  Suite<claims::Mutant> suite;
  for (const claims::Method method : {claims::Method::waiting, claims::Method::revoking})
    suite.add(claims::explore, method, std::uint8_t{3});
  suite.check(claims::Mutant::trusts_a_revoked_claim);
}

TEST(LogModel, a_store_alone_rebuilds_its_catalog_or_reports_the_damage) {
  using checkpoints::Budget;
  Suite<checkpoints::Mutant> suite;
  for (const Budget budget :
       {Budget{.writes = 3, .bad_writes = 2, .damaged_checkpoints = 1},
        Budget{.writes = 4, .damaged_segments = 1}, Budget{.writes = 2, .periods = 3},
        Budget{.writes = 2, .wipes = 1}, Budget{.writes = 2, .restores = 1},
        Budget{.writes = 2, .fillings = 1}})
    suite.add(checkpoints::explore, budget);
  suite.check(checkpoints::Mutant::draft_collects_unapplied_entries);
}

TEST(LogModel, each_bucket_of_a_target_has_a_recovery_point_that_advances) {
  using following::Budget;
  Suite<following::Mutant> suite;
  for (const Budget budget :
       {Budget{.writes = 1, .damages = 1}, Budget{.writes = 1, .crashes = 1, .emptyings = 1},
        Budget{.writes = 2, .endless_copies = 1},
        Budget{.writes = 1, .external_changes = 1, .endless_copies = 1},
        Budget{.writes = 2, .crashes = 1, .refusals = 1}, Budget{.writes = 2, .refusals = 2}})
    suite.add(following::explore, budget);
  suite.check(following::Mutant::draft_keeps_only_the_replaced_body);
}

TEST(LogModel, diverged_logs_meet_again_without_losing_the_latest_write) {
  using jumps::Budget;
  Suite<jumps::Mutant> suite;
  for (const Budget budget : {Budget{.stores = 2, .writes = 3, .epochs = 3, .expiries = 1},
                              Budget{.stores = 3, .writes = 2, .epochs = 2, .expiries = 1},
                              Budget{.stores = 3, .writes = 3, .epochs = 1}})
    suite.add(jumps::explore, budget);
  suite.check(jumps::Mutant::draft_replays_unconditionally);
}

TEST(LogModel, each_named_target_has_every_commit) {
  using epochs::Budget;
  Suite<epochs::Mutant> suite;
  for (const Budget budget :
       {Budget{.named = 0b010, .writes = 1, .elections = 2, .exchanges = 1, .restores = 1},
        Budget{.named = 0b110, .writes = 1, .elections = 2, .restores = 1},
        Budget{.named = 0b010, .writes = 2, .elections = 1, .exchanges = 1},
        Budget{.named = 0b110, .writes = 2, .elections = 2}})
    suite.add(epochs::explore, budget);
  suite.check(epochs::Mutant::draft_starter_follows_entries_first);
}

TEST(LogModel, jobs_with_empty_disks_keep_every_commit) {
  using jobs::Budget;
  Suite<jobs::Mutant> suite;
  suite.add(jobs::explore, jobs::Mode::semi_sync, Budget{.epochs = 3, .writes = 1});
  suite.add(jobs::explore, jobs::Mode::degrade,
            Budget{.epochs = 2, .writes = 1, .member_changes = 2});
  suite.add(jobs::explore, jobs::Mode::degrade,
            Budget{.epochs = 3, .writes = 1, .member_changes = 1});
  for (const jobs::Mode mode : {jobs::Mode::semi_sync, jobs::Mode::degrade})
    suite.add(jobs::explore, mode, Budget{.epochs = 2, .writes = 1, .overlaps = 1});
  suite.check(jobs::Mutant::draft_fails_over_during_a_drop);
}

TEST(LogModel, applications_survive_a_failover_that_loses_writes) {
  Suite<losses::Mutant> suite;
  suite.add(losses::explore);
  suite.check(losses::Mutant::draft_successor_replays_every_protection);
}

}  // namespace
}  // namespace godwit::log::model
