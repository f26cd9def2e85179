// Two sites, of which the second refuses the bodies of one key. A hole is such a missing body.

#include <gmock/gmock.h>

#include "sim/swarm/script_fixture.h"

namespace godwit::swarm {
namespace {

using namespace std::chrono_literals;

class RefusedKey : public ScriptedTest {
 protected:
  RefusedKey() { cluster_.options().tuning.max_inline_size = 0; }
  void SetUp() override {
    ScriptedTest::SetUp();
    first_ = put("first");
    settle();
    refuse_bodies("b", "docs/k", Code::permission_denied);
  }
  /// Puts a body that only "a" accepts, and waits until "b" has caught up without that body.
  std::string make_hole(const std::string& content) {
    std::string id = put(content);
    EXPECT_TRUE(until(
        [this] {
          const TargetStatus second = target("b");
          return second.holes > 0 && second.standing == Standing::in_sync &&
                 state().member("b").is_in_sync();
        },
        1min));
    return id;
  }
  [[nodiscard]] static bool is_versioned() { return GetParam().versioning == "Enabled"; }
  /// Returns true if a version can be read. The judge checks its content.
  bool can_read(const std::string& id) {
    return send({Verb::get_version, "docs", "k", id}).status == Status::ok;
  }
  void rejoin() {
    reconnect_all();
    EXPECT_TRUE(until([this] { return status().targets.at(0).standing == Standing::in_sync; }));
  }
  /// Ends the refusals, and waits until all holes are filled.
  void heal() {
    cluster_.rejected("b").clear();
    if (GetParam().stores > 2) cluster_.rejected("c").clear();
    bring_back();
    EXPECT_TRUE(until([this] { return status().primary_holes == 0; }));
    if (is_versioned()) must({Verb::list_versions, "docs", "k"});
  }

  std::string first_;
};

class HoleAtTarget : public RefusedKey {};
INSTANTIATE_TEST_SUITE_P(
    , HoleAtTarget,
    testing::Values(Variant{.stores = 2, .degrades = true},
                    Variant{.stores = 2, .versioning = "Enabled", .degrades = true},
                    Variant{.mode = Mode::async, .stores = 2, .versioning = "Enabled"}),
    testing::PrintToStringParamName());

TEST_P(HoleAtTarget, allows_a_failover_and_is_filled_from_the_former_primary) {
  make_hole("second");
  fail_over();
  must({Verb::put, "docs", "other", "", "other"});
  EXPECT_EQ(send_unjudged({"GET", "/docs/k"}).status, 503U);
  EXPECT_EQ(send_unjudged({"GET", "/docs?list-type=2&prefix=k"}).element("Size"), "6");
  if (is_versioned()) EXPECT_TRUE(can_read(first_));
  rejoin();
  EXPECT_EQ(read(), "second");
  heal();
  EXPECT_TRUE(installs("b", "docs/k", "second", 2min));
}

TEST_P(HoleAtTarget, is_overwritten_without_the_loss_of_a_version) {
  const std::string second = make_hole("second");
  fail_over();
  cluster_.rejected("b").clear();
  put("third");
  heal();
  EXPECT_EQ(read(), "third");
  if (is_versioned()) EXPECT_TRUE(can_read(first_) && can_read(second));
}

TEST_P(HoleAtTarget, does_not_keep_a_former_primary_with_a_leftover_behind) {
  interrupt({Verb::put, "docs", "k", "", "leftover"});
  rejoin();
  EXPECT_EQ(read(), "first");
  heal();
}

class OnlyBody : public RefusedKey {
 protected:
  OnlyBody() { cluster_.options().tuning.max_inline_size = 1; }

  void expect_to_survive(const Request& failed) {
    make_hole("second");
    interrupt(failed);
    wait(1min);
    rejoin();
    EXPECT_EQ(read(), "second");
    heal();
    EXPECT_TRUE(installs("b", "docs/k", "second", 2min));
    wait(30s);
    EXPECT_THAT(needless_spares_of("a"), testing::IsEmpty());
  }
};
INSTANTIATE_TEST_SUITE_P(, OnlyBody, testing::Values(Variant{.stores = 2, .degrades = true}),
                         testing::PrintToStringParamName());

TEST_P(OnlyBody, survives_a_failed_put) {
  expect_to_survive({Verb::put, "docs", "k", "", "third"});
}

TEST_P(OnlyBody, survives_a_failed_put_of_an_inline_body) {
  expect_to_survive({Verb::put, "docs", "k", "", "x"});
}

TEST_P(OnlyBody, survives_a_failed_delete) { expect_to_survive({Verb::remove, "docs", "k"}); }

TEST_P(OnlyBody, is_dropped_after_a_committed_put) {
  make_hole("second");
  make_hole("third");
  wait(30s);
  EXPECT_THAT(needless_spares_of("a"), testing::IsEmpty());
  heal();
}

TEST_P(OnlyBody, is_acknowledged_with_a_concurrent_put) {
  start({Verb::put, "docs", "k", "", "second"});
  ASSERT_TRUE(until_changed("a"));
  put("third");
  EXPECT_EQ(finish().status, Status::ok);
  EXPECT_THAT(read(), testing::AnyOf("second", "third"));
}

class VersionedHoles : public RefusedKey {};
INSTANTIATE_TEST_SUITE_P(, VersionedHoles,
                         testing::Values(Variant{
                             .stores = 2, .versioning = "Enabled", .degrades = true}),
                         testing::PrintToStringParamName());

TEST_P(VersionedHoles, keep_a_delete_marker_and_the_version_below_it) {
  must({Verb::remove, "docs", "k"});
  fail_over();
  EXPECT_EQ(read(), "NoSuchKey");
  must({Verb::list_versions, "docs", "k"});
  EXPECT_TRUE(can_read(first_));
}

TEST_P(VersionedHoles, do_not_hide_that_another_version_is_deleted) {
  const std::string second = make_hole("second");
  must({Verb::remove_version, "docs", "k", first_});
  wait(3s);
  fail_over();
  must({Verb::put, "docs", "other", "", "other"});
  EXPECT_EQ(send_unjudged({"GET", "/docs/k?versionId=" + first_}).element("Code"), "NoSuchVersion");
  EXPECT_EQ(send_unjudged({"HEAD", "/docs/k?versionId=" + first_}).status, 404U);
  EXPECT_EQ(send_unjudged({"GET", "/docs/k?versionId=" + second}).status, 503U);
}

TEST_P(VersionedHoles, leave_local_reads_working) {
  must({Verb::put, "docs", "other", "", "other"});
  make_hole("second");
  wait(10s);
  const MonoTime sent = world_.mono_now();
  EXPECT_EQ(send({Verb::get, "docs", "other"}, "b").status, Status::ok);
  EXPECT_LT(world_.mono_now() - sent, 100ms);
  EXPECT_EQ(send({Verb::get, "docs", "k"}, "b").status, Status::ok);
}

TEST_P(VersionedHoles, let_an_upload_with_refused_parts_succeed) {
  const std::string content = std::string("parts") + kInParts;
  must({Verb::put, "docs", "other", "", content});
  EXPECT_TRUE(until([this] { return target("b").tasks == 0 && state().member("b").is_in_sync(); }));
  fail_over();
  EXPECT_EQ(send({Verb::get, "docs", "other"}).status, Status::ok);
}

class RefusedVersionDelete : public ScriptedTest {};
INSTANTIATE_TEST_SUITE_P(, RefusedVersionDelete,
                         testing::Values(Variant{
                             .mode = Mode::async, .stores = 2, .versioning = "Enabled"}),
                         testing::PrintToStringParamName());

TEST_P(RefusedVersionDelete, takes_effect_and_outlasts_a_former_primary_with_a_newer_version) {
  must({Verb::create_bucket, "vault", "", "", kWithLock});
  const std::string first = must({Verb::put, "vault", "k", "", "first"}).versions.at(0).id;
  const std::string second = must({Verb::put, "vault", "k", "", "second"}).versions.at(0).id;
  settle();
  isolate_targets();
  must({Verb::put, "vault", "k", "", "third"});
  fail_over();
  cluster_.rejected("b")["vault/k"] = Code::invalid_argument;
  must({Verb::remove_version, "vault", "k", second});
  wait(10s);
  cluster_.rejected("b").clear();
  must({Verb::set_hold, "vault", "k", first, "ON"});
  bring_back();
  must({Verb::get_version, "vault", "k", first});
  EXPECT_EQ(must({Verb::list_versions, "vault", "k"}).versions.size(), 1U);
  EXPECT_TRUE(is_set_aside("third"));
}

class RefusedPut : public RefusedKey {};
INSTANTIATE_TEST_SUITE_P(, RefusedPut,
                         testing::Values(Variant{.stores = 2},
                                         Variant{.stores = 2, .versioning = "Enabled"},
                                         Variant{.mode = Mode::sync, .versioning = "Suspended"},
                                         Variant{.host = "a"}),
                         testing::PrintToStringParamName());

TEST_P(RefusedPut, fails_and_leaves_its_key_usable) {
  // A store at the primary's node does not count, and so may accept the put.
  if (GetParam().stores > 2 && GetParam().host.empty())
    cluster_.rejected("c") = cluster_.rejected("b");
  for (const char* const content : {"second", "third"}) {
    EXPECT_NE(send({Verb::put, "docs", "k", "", content}).status, Status::ok);
    EXPECT_EQ(read(), "first");
  }
  EXPECT_TRUE(holds("b", "docs/k", "first"));
  must({Verb::list_versions, "docs", "k"});
  must({Verb::remove, "docs", "k"});
  EXPECT_EQ(read(), "NoSuchKey");
  heal();
}

}  // namespace
}  // namespace godwit::swarm
