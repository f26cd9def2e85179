// Tests targets that another tool filled with the primary's objects before godwit started.
#include "support/primary_fixture.h"

namespace godwit::primary {
namespace {

using namespace group;  // the fixtures

class PrefilledTargets : public PrimaryReplicaTest {
 protected:
  void prefill(const std::string& key) {
    for (const std::string& store : kStores) scribble(store, key, "old");
  }
};

TEST_F(PrefilledTargets, equal_objects_are_adopted_without_a_version_of_their_own) {
  prefill("k");
  open();
  EXPECT_EQ(status("nyc3").state, State::active);
  EXPECT_EQ(status("nyc3").counts.bytes, 0U);
  const std::string key = "k";
  for (Member* const member : stores().replicas().members()) {
    // A second version would become current if a delete had not seen it.
    EXPECT_EQ(run(member->replica->read_key(context_, key))->record.versions.size(), 1U);
  }
  EXPECT_THAT(review(), IsEmpty());
}

TEST_F(PrefilledTargets, a_delete_before_the_copy_also_removes_the_targets_object) {
  prefill("k");
  outages_["nyc3"] = Outage::refuses;
  open();
  ASSERT_TRUE(remove("k"));
  outages_["nyc3"] = Outage::none;
  wait(1min);
  EXPECT_EQ(held("k"), "-|-|-");
  ASSERT_TRUE(move({.kind = MoveKind::switchover, .to = "nyc3"}));
  wait(1min);
  EXPECT_EQ(get("k"), "not_found");
}

// The same scan imports the objects of a first primary that was scanned before it knew its role.
TEST_F(PrefilledTargets, a_new_primary_imports_even_its_newest_unmanaged_objects) {
  detection_.settle = detection_.max_settle = 1h;
  scribble("nyc3", "k", "old");
  open();
  ASSERT_TRUE(move({.kind = MoveKind::switchover, .to = "nyc3"}));
  wait(1min);
  EXPECT_EQ(held("k"), "old|old|old");
}

}  // namespace
}  // namespace godwit::primary
