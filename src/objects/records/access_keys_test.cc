// Tests that revocations hold, whichever record of a key wins a conflict.
#include "objects/records/access_keys.h"

#include "support/primary_fixture.h"

namespace godwit::objects {
namespace {

class RevokedGrants : public test::PrimaryGroupTest {
 protected:
  void SetUp() override {
    open();
    groups_.emplace("g", Group{.replicas = group_, .context = context_, .has_primary = true});
    keys_.emplace(world_, s3_config_, groups_);
    ASSERT_TRUE(run(keys_->create("app", "")));
    ASSERT_TRUE(run(keys_->allow("app", {"data", {Right::read, Right::write}})));
    RecordFolder folder(groups_.at("g"), "keys");
    ASSERT_TRUE(run(folder.refresh()));
    original_ = folder.values().at("app");
  }
  /// Replaces the key's record, as an edit that wins a conflict does.
  void overwrite(const std::string& value) { ASSERT_TRUE(put(".godwit/system/keys/app", value)); }
  std::vector<KeyInfo> listed_keys() { return run(keys_->list()).value(); }
  bool may(Right right) { return listed_keys().at(0).key.may(right, "data", ""); }

  const Config s3_config_{.keys_in = "g", .cluster_secret = "the secret of the cluster"};
  Groups groups_;
  std::optional<AccessKeys> keys_;
  std::string original_;
};

TEST_F(RevokedGrants, a_key_stays_revoked_until_it_is_created_again) {
  ASSERT_TRUE(run(keys_->revoke("app")));
  overwrite(original_);
  EXPECT_TRUE(listed_keys().empty());
  EXPECT_EQ(keys_->count_records("another secret").unreadable, 0U);
  EXPECT_EQ(run(keys_->allow("app", {"data", {Right::list}})).error().code(), Code::not_found);
  ASSERT_TRUE(run(keys_->create("app", "")));
  EXPECT_FALSE(may(Right::read));
}

TEST_F(RevokedGrants, a_right_stays_denied_until_it_is_allowed_again) {
  ASSERT_TRUE(run(keys_->deny("app", {"*", {Right::write}})));
  overwrite(original_);
  EXPECT_FALSE(may(Right::write));
  EXPECT_TRUE(may(Right::read));
  ASSERT_TRUE(run(keys_->allow("app", {"data", {Right::write}})));
  EXPECT_TRUE(may(Right::write));
}

TEST_F(RevokedGrants, a_refused_denial_revokes_nothing) {
  ASSERT_FALSE(run(keys_->deny("app", {"data/logs", {Right::write}})));
  EXPECT_TRUE(may(Right::write));
}

TEST_F(RevokedGrants, a_retry_finishes_an_interrupted_revocation) {
  const std::string grant = KeyRecord::parse("app", original_).grant_id;
  overwrite(KeyRecord{.id = "app", .grant_id = grant, .ended = {grant}}.encode());
  EXPECT_EQ(run(keys_->revoke("app")).error().code(), Code::not_found);
  overwrite(original_);
  EXPECT_TRUE(listed_keys().empty());
}

TEST_F(RevokedGrants, a_key_can_be_revoked_again_after_a_failover_has_lost_its_revocation) {
  ASSERT_TRUE(run(keys_->revoke("app")));
  // The group returns to its earlier state, but the copy in `keys_` keeps the revocation.
  overwrite(original_);
  const RevocationRecord lost(GrantIds{KeyRecord::parse("app", original_).grant_id});
  ASSERT_TRUE(run(group_->remove(context_, ".godwit/system/keys/" + lost.name, {})));
  EXPECT_TRUE(run(keys_->revoke("app")));
  EXPECT_TRUE(listed_keys().empty());
}

TEST_F(RevokedGrants, a_revocation_needs_no_secret_that_decrypts_the_key) {
  const Config other{.keys_in = "g", .cluster_secret = "another secret"};
  AccessKeys without_secret(world_, other, groups_);
  ASSERT_TRUE(run(without_secret.revoke("app")));
  overwrite(original_);
  EXPECT_TRUE(listed_keys().empty());
}

TEST_F(RevokedGrants, an_altered_record_is_reported_and_can_be_revoked) {
  KeyRecord forged = KeyRecord::parse("app", original_);
  forged.grant_id = new_grant_id(world_);
  for (const std::string& value : {forged.encode(), std::string("damaged")}) {
    overwrite(value);
    EXPECT_NE(listed_keys().at(0).error, "");
    EXPECT_TRUE(keys_->usable().empty());
    ASSERT_TRUE(run(keys_->revoke("app")));
    EXPECT_TRUE(listed_keys().empty());
  }
}

}  // namespace
}  // namespace godwit::objects
