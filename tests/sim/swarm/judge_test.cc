// The judge must accept what S3 allows, and must name each planted fault.
#include "sim/swarm/judge.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <utility>

#include "sim/swarm/liveness.h"

namespace godwit::swarm {
namespace {

using namespace std::chrono_literals;
using testing::ElementsAre;
using testing::IsEmpty;

const Response kOk{Status::ok};
const Response kFailed{Status::failed, "ServiceUnavailable"};

Response refused(const char* error) { return {Status::refused, error}; }
Response shows(std::vector<ShownVersion> versions) { return {Status::ok, "", std::move(versions)}; }

/// Builds a history of the key "k" in the versioned bucket "b", which has object lock.
class JudgeTest : public testing::Test {
 protected:
  JudgeTest() { on_bucket(Verb::create_bucket, kWithLock, kOk); }

  /// Adds an operation that starts after all earlier operations have ended.
  Operation& add(Request request, Response response) {
    now_ += 1s;
    return history_.emplace_back(std::move(request), std::move(response), now_, now_ + 500ms);
  }
  Operation& on_bucket(Verb verb, const char* value, Response response) {
    return add({.verb = verb, .bucket = "b", .value = value}, std::move(response));
  }
  Operation& on_version(Verb verb, const char* id, Response response) {
    return add({verb, "b", "k", id}, std::move(response));
  }
  Operation& put(const char* content, Response response) {
    return add({Verb::put, "b", "k", "", content}, std::move(response));
  }
  /// Adds an acknowledged put whose version ID equals its content.
  Operation& put(const char* content) { return put(content, shows({{content, content}})); }
  Operation& get(const char* content) {
    return on_version(Verb::get, "", shows({{content, content}}));
  }
  void list_at_end(const std::vector<std::string>& contents) {
    std::vector<ShownVersion> versions;
    for (const std::string& each : contents) versions.push_back({each, each, versions.empty()});
    on_version(Verb::list_versions, "", shows(versions)).is_final = true;
  }
  void wait(Duration duration) { now_ += duration; }

  [[nodiscard]] std::vector<std::string> rules(const Expectations& expectations = {}) const {
    std::vector<std::string> broken;
    for (const Violation& violation : judge(history_, expectations))
      broken.push_back(violation.rule);
    return broken;
  }
  [[nodiscard]] std::map<Exemption, std::uint64_t> uses(const Expectations& expectations) const {
    Exemptions used;
    EXPECT_THAT(judge(history_, expectations, &used), IsEmpty());
    return used.uses();
  }

 private:
  Duration now_{};
  History history_;
};

TEST_F(JudgeTest, DeletingTheCurrentVersionUncoversThePrevious) {
  put("1");
  put("2");
  on_version(Verb::remove_version, "2", kOk);
  get("1");
  EXPECT_THAT(rules(), IsEmpty());
  get("2");
  EXPECT_THAT(rules(), ElementsAre("a version returns after its deletion by ID"));
}

TEST_F(JudgeTest, OnlyABucketInAnotherLocationTakesAName) {
  on_bucket(Verb::create_bucket, "", refused("BucketAlreadyExists")).request.location = "eu";
  on_bucket(Verb::delete_bucket, "", kOk);
  EXPECT_THAT(rules(), IsEmpty());
  on_bucket(Verb::create_bucket, "", refused("BucketAlreadyExists")).request.location = "eu";
  EXPECT_THAT(rules(), ElementsAre("a name is taken, but by no bucket in another location"));
}

TEST_F(JudgeTest, ABucketKeepsItsLocation) {
  on_bucket(Verb::head_bucket, "", {.status = Status::ok, .value = "eu"});
  EXPECT_THAT(rules(), ElementsAre("the location is wrong"));
}

TEST_F(JudgeTest, AFailedDeleteMayLeaveAMarkerIfVersioningWasOnlySuspended) {
  add({Verb::create_bucket, "plain"}, kOk);
  add({.verb = Verb::set_versioning, .bucket = "plain", .value = "Suspended"}, kOk);
  add({Verb::remove, "plain", "k"}, kFailed);
  add({Verb::list_versions, "plain", "k"}, shows({{kNullId, "", true}})).is_final = true;
  EXPECT_THAT(rules(), IsEmpty());
}

TEST_F(JudgeTest, OnlyAConcurrentReadMayMissAWrite) {
  put("1");
  put("2").end += 1s;
  get("1");
  EXPECT_THAT(rules(), IsEmpty());
  get("1");
  EXPECT_THAT(rules(), ElementsAre("a noncurrent version is current"));
}

TEST_F(JudgeTest, AGetMayMissTheWritesOfMaxStaleness) {
  put("1");
  put("2");
  get("1");
  get("2");
  EXPECT_THAT(rules({.max_staleness = 2s}), IsEmpty());
  get("1");
  EXPECT_THAT(rules({.max_staleness = 2s}), ElementsAre("a noncurrent version is current"));
}

TEST_F(JudgeTest, OnlyAStaleGetUsesTheExemptionForMaxStaleness) {
  put("1");
  put("2");
  get("2");
  EXPECT_THAT(uses({.max_staleness = 5s}), IsEmpty());
  get("1");
  EXPECT_THAT(uses({.max_staleness = 5s}),
              ElementsAre(testing::Pair(Exemption::max_staleness, 1U)));
}

TEST_F(JudgeTest, AFailedWriteMayTakeEffectUntilTheNextAcknowledgedWrite) {
  put("1");
  put("late", kFailed);
  get("1");
  put("2");
  list_at_end({"2", "late", "1"});
  EXPECT_THAT(rules(), IsEmpty());
}

TEST_F(JudgeTest, AFailedWriteMustNotFollowTheNextAcknowledgedWrite) {
  put("late", kFailed);
  put("1");
  get("late");
  EXPECT_THAT(rules(), ElementsAre("a failed put overtakes a later write"));
}

TEST_F(JudgeTest, AWriteWithoutAResponseMayTakeEffectAtAnyTime) {
  put("late", {});
  put("1");
  get("late");
  EXPECT_THAT(rules(), IsEmpty());
}

TEST_F(JudgeTest, AnErrorThatDeniesAnyEffectIsBinding) {
  put("1", {Status::declined});
  get("1");
  EXPECT_THAT(rules(), ElementsAre("a write has an effect although its error denies any"));
}

TEST_F(JudgeTest, OnlyConcurrentPutsMayBeListedInAnyOrder) {
  std::vector<std::string> contents;
  for (const char* const content : {"0", "1", "2", "3", "4", "5", "6", "7", "8", "9"}) {
    put(content).end = 20s;
    contents.emplace_back(content);
  }
  wait(20s);
  list_at_end(contents);
  EXPECT_THAT(rules(), IsEmpty());
  put("10");
  contents.emplace_back("10");
  list_at_end(contents);
  EXPECT_THAT(rules(), ElementsAre("versions are out of order"));
}

TEST_F(JudgeTest, OneWriteMakesOneVersion) {
  put("1");
  on_version(Verb::list_versions, "", shows({{"1", "1", true}, {"0", "1"}}));
  EXPECT_THAT(rules(), ElementsAre("one write has made two versions"));
}

TEST_F(JudgeTest, TheNewestEntryMustBeTheLatest) {
  put("1");
  on_version(Verb::remove, "", kFailed);
  on_version(Verb::list_versions, "", shows({{"marker", ""}, {"1", "1", true}}));
  EXPECT_THAT(rules(), ElementsAre("the newest entry is a marker, but not the latest"));
}

TEST_F(JudgeTest, AConditionMustHold) {
  put("1");
  put("2", refused("PreconditionFailed")).request.expected = "";
  put("3").request.expected = "1";
  EXPECT_THAT(rules(), IsEmpty());
  put("4").request.expected = "1";
  EXPECT_THAT(rules(), ElementsAre("a false condition is accepted"));
}

TEST_F(JudgeTest, AConflictNeedsAConcurrentWrite) {
  put("1").end += 1s;
  put("2", refused("ConditionalRequestConflict")).request.expected = "1";
  EXPECT_THAT(rules(), IsEmpty());
  put("3", refused("ConditionalRequestConflict")).request.expected = "1";
  EXPECT_THAT(rules(), ElementsAre("a conflict has no concurrent write"));
}

TEST_F(JudgeTest, AFailedDeleteCannotRemoveAVersionThatWasLockedLater) {
  put("1");
  on_version(Verb::remove_version, "1", kFailed);
  on_version(Verb::set_retention, "1", kOk);
  on_version(Verb::remove_version, "1", refused("AccessDenied"));
  EXPECT_THAT(rules(), IsEmpty());
  list_at_end({});
  EXPECT_THAT(rules(), ElementsAre("a locked version is lost"));
}

TEST_F(JudgeTest, ALifecycleRuleDeletesOnlyOldVersions) {
  on_bucket(Verb::set_lifecycle, "k", kOk);
  put("1");
  wait(10s);
  put("2");
  list_at_end({"2"});
  EXPECT_THAT(rules({.lifecycle_day = 10s}), IsEmpty());
  EXPECT_THAT(rules({.lifecycle_day = 20s}), ElementsAre("a version is lost"));
}

TEST_F(JudgeTest, WithoutAPrimaryAnEarlierPutSurvivesOnlyADelete) {
  const Expectations expectations{Promise::last_write_wins};
  const auto put_in_plain_bucket = [this](const char* key, const char* content) {
    add({Verb::put, "plain", key, "", content}, shows({{kNullId, content}}));
  };
  add({Verb::create_bucket, "plain"}, kOk);
  put_in_plain_bucket("deleted", "1");
  put_in_plain_bucket("deleted", "2");
  add({Verb::remove, "plain", "deleted"}, kOk);
  add({Verb::get, "plain", "deleted"}, shows({{kNullId, "1"}})).is_final = true;
  EXPECT_THAT(rules(expectations), IsEmpty());
  put_in_plain_bucket("kept", "1");
  put_in_plain_bucket("kept", "2");
  add({Verb::get, "plain", "kept"}, shows({{kNullId, "1"}})).is_final = true;
  EXPECT_THAT(rules(expectations), ElementsAre(testing::StartsWith("without a primary, ")));
}

TEST_F(JudgeTest, AFailedBucketDeleteKeepsTheLockOrDeletesTheBucket) {
  on_bucket(Verb::delete_bucket, "", kFailed);
  put("1", shows({{kNullId, "1"}}));
  EXPECT_THAT(rules(), ElementsAre("a bucket with object lock is unversioned"));
}

TEST_F(JudgeTest, AFailedPutDoesNotReachTheNextBucketOfThatName) {
  put("late", kFailed);
  on_bucket(Verb::delete_bucket, "", kOk);
  on_bucket(Verb::create_bucket, kWithLock, kOk);
  get("late");
  EXPECT_THAT(rules(), ElementsAre("a failed put overtakes a later write"));
}

TEST_F(JudgeTest, APutAndABucketDeleteCannotBothSucceed) {
  on_bucket(Verb::delete_bucket, "", kOk).end += 1s;
  put("1");
  EXPECT_THAT(rules(), IsEmpty());  // each subject alone has an explanation so far
  get("1");
  EXPECT_THAT(rules(), ElementsAre("a deleted bucket exists"));
}

TEST_F(JudgeTest, ARevokedKeyWorksOnlyWhileANodeMayCacheIt) {
  const Request use{.verb = Verb::use_key, .key = "id", .value = "secret"};
  add({.verb = Verb::create_key, .key = "id", .value = "secret"}, kOk);
  add({.verb = Verb::revoke_key, .key = "id"}, kOk);
  add(use, refused("AccessDenied"));
  EXPECT_THAT(rules(), IsEmpty());
  wait(Expectations::kMaxCacheAge);
  add(use, refused("AccessDenied"));
  EXPECT_THAT(rules(), ElementsAre("a revoked access key exists"));
  EXPECT_THAT(rules({.first_fault = 3s}), IsEmpty());
}

std::string rule_of(const Loss& loss, const Outage& outage) {
  Exemptions exemptions;
  return judge_outage(loss, outage, exemptions).value_or(Violation()).rule;
}

TEST(LivenessTest, only_an_outage_beyond_the_usual_limit_uses_an_exemption) {
  Exemptions used;
  const Loss loss{.survivors = 2, .has_slow_witness = true};
  EXPECT_FALSE(judge_outage(loss, {20s, 8s}, used));
  EXPECT_THAT(used.uses(), IsEmpty());
  EXPECT_FALSE(judge_outage(loss, {20s, 9s}, used));
  EXPECT_THAT(used.text(), testing::HasSubstr("exemption: slow_witness 1 "));
}

TEST(LivenessTest, writes_must_resume_in_time_if_the_survivors_satisfy_the_mode) {
  EXPECT_EQ(rule_of({.survivors = 2}, {8s, 8s}), "");
  EXPECT_EQ(rule_of({.survivors = 2}, {8s, 9s}),
            "writes resume late after the loss of the primary");
  EXPECT_EQ(
      rule_of({.on_insufficient_acks = OnInsufficientAcks::degrade, .is_primary = false}, {1s}),
      "writes never resume after the loss of a target");
}

TEST(LivenessTest, only_reads_must_resume_with_too_few_survivors) {
  EXPECT_EQ(rule_of({.survivors = 1}, {8s}), "");
  EXPECT_EQ(rule_of({.mode = Mode::sync, .survivors = 2, .is_primary = false}, {1s}), "");
  EXPECT_EQ(rule_of({.survivors = 1}, {}), "reads never resume after the loss of the primary");
}

}  // namespace
}  // namespace godwit::swarm
