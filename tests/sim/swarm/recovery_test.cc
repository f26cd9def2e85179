// Planted histories for the judge of G3.
#include <gtest/gtest.h>

#include <set>
#include <string>
#include <utility>

#include "sim/swarm/judge.h"

namespace godwit::swarm {
namespace {

using namespace std::chrono_literals;

constexpr const char* kNeverExisted = "a failover lands on a state that never existed";
constexpr const char* kHasReturned = "after a failover, a deleted or replaced version exists";
constexpr const char* kIsLost = "after a failover, a version is lost";
constexpr const char* kNotArchived = "a lost put is in no archive";

/// Builds a history of the unversioned bucket "b", in which each operation follows the previous.
class RecoveryTest : public testing::Test {
 protected:
  RecoveryTest() { add({Verb::create_bucket, "b"}); }

  Operation& add(Request request, Response response = {Status::ok}) {
    now_ += 1s;
    history_.push_back({std::move(request), std::move(response), now_, now_ + 500ms});
    history_.back().epoch = epoch_;
    return history_.back();
  }
  Operation& put(const std::string& key, const std::string& content) {
    return add({Verb::put, "b", key, "", content}, {Status::ok, "", {{kNullId, content}}});
  }
  /// Adds a final listing that shows `content`, or nothing if `content` is empty.
  void see(const std::string& key, const std::string& content) {
    Operation& listing = add({Verb::list_versions, "b", key});
    if (!content.empty()) listing.response.versions = {{kNullId, content, true}};
    listing.is_final = true;
  }
  Failover& fail_over() {
    now_ += 1s;
    return expected_.failovers.emplace_back(now_, ++epoch_);
  }
  void require_archive() {
    expected_.archive = {Duration::max(),
                         [this](const Request& put) { return archived_.contains(put.value); }};
  }
  /// Returns the first broken rule, or "".
  [[nodiscard]] std::string rule() const {
    const std::vector<Violation> violations = judge(history_, expected_);
    return violations.empty() ? "" : violations.front().rule;
  }
  /// Returns the exemptions that the history needs.
  [[nodiscard]] std::set<Exemption> exemptions() const {
    Exemptions used;
    EXPECT_TRUE(judge(history_, expected_, &used).empty());
    std::set<Exemption> needed;
    for (const auto& [exemption, count] : used.uses()) needed.insert(exemption);
    return needed;
  }

  History history_;
  std::set<std::string> archived_;

 private:
  Expectations expected_;
  Duration now_{};
  std::uint32_t epoch_ = 1;
};

TEST_F(RecoveryTest, only_a_prefix_of_a_backup_may_survive) {
  put("pack1", "old");
  put("index", "1");
  put("pack2", "new");
  put("index", "2");
  add({Verb::remove, "b", "pack1"});
  fail_over();
  const History backup = history_;
  for (unsigned survivors = 0; survivors < 8; ++survivors) {
    history_ = backup;
    see("pack2", (survivors & 1U) != 0 ? "new" : "");
    see("index", (survivors & 2U) != 0 ? "2" : "1");
    see("pack1", (survivors & 4U) != 0 ? "" : "old");
    const bool is_prefix = (survivors & (survivors + 1)) == 0;
    EXPECT_EQ(rule(), is_prefix ? "" : kNeverExisted) << survivors;
  }
}

TEST_F(RecoveryTest, an_exemption_counts_only_if_the_history_needs_it) {
  put("k", "1");
  put("k", "2");
  put("k", "3");
  fail_over().timely_point = history_.back().start;
  const History written = history_;
  const auto exemptions_for = [&](const std::string& survivor) {
    history_ = written;
    see("k", survivor);
    return exemptions();
  };
  EXPECT_EQ(exemptions_for("3"), std::set<Exemption>());
  EXPECT_EQ(exemptions_for("2"), std::set{Exemption::lost_writes});
  EXPECT_EQ(exemptions_for("1"), (std::set{Exemption::lost_writes, Exemption::stalled_cut}));
}

TEST_F(RecoveryTest, either_of_two_concurrent_writes_may_survive) {
  put("x", "1").end += 1s;
  put("y", "2");
  fail_over();
  see("x", "");
  see("y", "2");
  EXPECT_EQ(rule(), "");
}

TEST_F(RecoveryTest, a_write_depends_on_a_failed_write_that_was_read_earlier) {
  put("x", "1").response = {Status::failed};
  see("x", "1");
  put("y", "2");
  fail_over();
  see("x", "");
  see("y", "2");
  EXPECT_EQ(rule(), kNeverExisted);
}

TEST_F(RecoveryTest, a_setting_does_not_overtake_an_object) {
  put("x", "1");
  add({Verb::set_versioning, "b", "", "", "Enabled"});
  fail_over();
  see("x", "");
  add({Verb::get_versioning, "b"}, {.status = Status::ok, .value = "Enabled"});
  EXPECT_EQ(rule(), kNeverExisted);
}

TEST_F(RecoveryTest, no_put_arrives_with_a_returning_store) {
  put("x", "1");
  fail_over();
  see("x", "");
  EXPECT_EQ(rule(), "");
  see("x", "1");
  for (const Status status : {Status::ok, Status::failed, Status::silent}) {
    history_[1].response.status = status;
    EXPECT_EQ(rule(), kHasReturned);
  }
}

TEST_F(RecoveryTest, no_delete_arrives_with_a_returning_store) {
  put("x", "1");
  add({Verb::remove, "b", "x"});
  fail_over();
  see("x", "1");
  see("x", "");
  EXPECT_EQ(rule(), kIsLost);
}

TEST_F(RecoveryTest, only_a_deposed_primary_loses_a_write_after_the_failover) {
  fail_over();
  put("x", "1");
  see("x", "");
  EXPECT_EQ(rule(), kIsLost);
  history_[1].epoch = 1;
  EXPECT_EQ(rule(), "");
}

TEST_F(RecoveryTest, a_later_failover_may_choose_either_branch_but_never_merges_them) {
  put("x", "1");
  fail_over();
  see("x", "");
  put("y", "2");
  fail_over();
  see("x", "1");
  see("y", "");
  fail_over();
  see("y", "2");
  EXPECT_EQ(rule(), "");
  see("x", "1");
  EXPECT_EQ(rule(), kNeverExisted);
}

TEST_F(RecoveryTest, the_final_reads_reveal_the_points_of_three_failovers) {
  for (int key = 0; key < 60; ++key) {
    put(std::to_string(key), "v");
    if (key % 20 == 19) fail_over();
  }
  for (int key = 59; key >= 0; --key) see(std::to_string(key), key % 20 < 10 ? "v" : "");
  EXPECT_EQ(rule(), "");
  history_.back().response.versions.clear();
  EXPECT_EQ(rule(), kNeverExisted);
}

TEST_F(RecoveryTest, a_busy_key_does_not_exhaust_the_search_for_an_early_loss) {
  put("quiet", "lost");
  fail_over();
  put("early", "kept");
  int writes = 0;
  for (int reign = 1; reign <= 6; ++reign) {
    for (int i = 0; i < 5; ++i) put("busy", std::to_string(++writes));
    put("late", std::to_string(reign));
    fail_over();
  }
  see("busy", std::to_string(writes));
  see("early", "kept");
  see("late", "6");
  see("quiet", "");
  EXPECT_EQ(rule(), "");
}

TEST_F(RecoveryTest, the_faults_limit_the_loss) {
  const Duration acknowledged = put("x", "1").end;
  Failover& failover = fail_over();
  see("x", "");
  failover.oldest_point = acknowledged - 1ms;
  EXPECT_EQ(rule(), "");
  failover.oldest_point = acknowledged;
  EXPECT_EQ(rule(), kIsLost);
}

TEST_F(RecoveryTest, only_a_forced_failover_loses_a_protection) {
  put("x", "1");
  add({Verb::remove_version, "b", "x", kNullId});
  Failover& failover = fail_over();
  see("x", "1");
  EXPECT_EQ(rule(), kHasReturned);
  failover.is_forced = true;
  EXPECT_EQ(rule(), "");
}

TEST_F(RecoveryTest, an_access_key_overtakes_and_its_revocation_is_replayed) {
  const Request create{.verb = Verb::create_key, .key = "id", .value = "secret"};
  const Request use{.verb = Verb::use_key, .key = "id", .value = "secret"};
  put("x", "1");
  add(create);
  add({.verb = Verb::revoke_key, .key = "id"});
  fail_over().is_forced = true;
  see("x", "");
  add(create, {Status::refused, "KeyExists"});
  add(use, {Status::refused, "InvalidAccessKeyId"}).is_final = true;
  EXPECT_EQ(rule(), "");
}

TEST_F(RecoveryTest, an_external_change_is_never_lost) {
  put("x", "1");
  put("y", "2").origin = kExternal;
  fail_over();
  see("x", "");
  see("y", "2");
  EXPECT_EQ(rule(), "");
  history_.back().response.versions.clear();
  EXPECT_EQ(rule(), kIsLost);
}

TEST_F(RecoveryTest, a_lost_put_is_archived_unless_its_own_primary_has_replaced_it) {
  require_archive();
  put("x", "replaced");
  put("x", "lost");
  fail_over();
  see("x", "");
  put("x", "successor");
  EXPECT_EQ(rule(), kNotArchived);
  archived_ = {"lost"};
  EXPECT_EQ(rule(), "");
}

TEST_F(RecoveryTest, a_put_needs_no_archive_if_other_points_let_it_survive) {
  require_archive();
  put("x", "lost");
  fail_over();
  put("y", "survivor");
  fail_over();
  put("y", "successor");
  see("x", "");
  see("y", "successor");
  archived_ = {"lost"};
  EXPECT_EQ(rule(), "");
}

TEST_F(RecoveryTest, busy_later_reigns_do_not_hide_the_points_that_let_a_put_survive) {
  require_archive();
  put("x", "lost");
  fail_over();
  put("y", "survivor");
  for (int reign = 0; reign < 6; ++reign) {
    fail_over();
    see("x", "");
    for (int i = 0; i < 6; ++i) put("y", "successor");
  }
  see("x", "");
  see("y", "successor");
  archived_ = {"lost", "successor"};
  EXPECT_EQ(rule(), "");
}

TEST_F(RecoveryTest, every_lost_version_is_archived) {
  require_archive();
  add({Verb::set_versioning, "b", "", "", "Enabled"});
  for (const char* const id : {"1", "2"}) put("x", id).response.versions = {{id, id}};
  fail_over();
  see("x", "");
  archived_ = {"2"};
  EXPECT_EQ(rule(), kNotArchived);
  archived_.insert("1");
  EXPECT_EQ(rule(), "");
}

}  // namespace
}  // namespace godwit::swarm
