#include "sim/old_core/catalog_check.h"

#include <gtest/gtest.h>

#include <random>

#include "catalog/tables.h"

namespace godwit::swarm {
namespace {

using catalog::CatalogTables;
using catalog::RowBatch;

/// Starts with one object at the replica `kWriter`.
class CatalogCheckTest : public testing::Test {
 protected:
  static constexpr catalog::ReplicaId kWriter = 1;
  static constexpr catalog::ReplicaId kTarget = 2;
  using Rules = std::vector<std::string>;

  void SetUp() override {
    put();
    ASSERT_EQ(broken_rules(), Rules());
  }

  void change(catalog::ReplicaId id, const std::function<void(CatalogTables&, RowBatch&)>& step) {
    const auto database = engine_.open(std::to_string(id), {}).value();
    CatalogTables tables = CatalogTables::load(*database, id).value();
    RowBatch rows(*database);
    step(tables, rows);
    tables.save(rows);
    ASSERT_TRUE(database->write(rows.take_batch(), kv::Durability::now));
  }

  void put() {
    change(kWriter, [this](CatalogTables& tables, RowBatch& rows) {
      ASSERT_TRUE(tables.begin(rows, "docs/k", HybridTime{1}, {}));
      ASSERT_TRUE(tables.finish(rows, "docs/k", catalog::StoredObject{.size = 3}));
      written_ = CatalogTables::find(rows, "docs/k").value();
    });
  }

  void skip_feed() {
    change(kTarget, [this](CatalogTables& tables, RowBatch& /*rows*/) {
      tables.advance(kWriter, written_.position, &written_.record.context);
    });
  }

  [[nodiscard]] Rules broken_rules(MemberSet members = MemberSet::fixed) const {
    Rules rules;
    for (const Violation& violation : check_catalogs(engine_.contents(), members))
      rules.push_back(violation.rule);
    return rules;
  }

  kv::SimEngine engine_{std::mt19937_64(1)};
  catalog::Entry written_;
};

TEST_F(CatalogCheckTest, finds_a_key_that_the_feed_omits) {
  change(kWriter, [this](CatalogTables& /*tables*/, RowBatch& rows) {
    rows.erase(catalog::feed_key(written_.position));
  });
  EXPECT_EQ(broken_rules(), Rules{"an index of a catalog contradicts the entries"});
}

TEST_F(CatalogCheckTest, finds_a_skipped_key_unless_the_members_change) {
  skip_feed();
  EXPECT_EQ(broken_rules(), Rules{"a covered write is neither held nor replaced"});
  EXPECT_EQ(broken_rules(MemberSet::changing), Rules());
}

TEST_F(CatalogCheckTest, finds_a_skipped_overwrite_but_accepts_lag) {
  change(kTarget, [this](CatalogTables& tables, RowBatch& rows) {
    ASSERT_TRUE(tables.take(rows, "docs/k", written_.record));
  });
  put();
  EXPECT_EQ(broken_rules(), Rules());
  skip_feed();
  EXPECT_EQ(broken_rules(), Rules{"a covered write is neither held nor replaced"});
}

TEST_F(CatalogCheckTest, finds_a_key_that_a_promotion_would_not_set_aside) {
  change(kTarget, [this](CatalogTables& tables, RowBatch& rows) {
    tables.set_cut({.timeline = catalog::Timeline()});
    written_.record.versions.front().content = {};  // without a checksum, the put is external
    ASSERT_TRUE(tables.take(rows, "docs/k", written_.record));
  });
  EXPECT_EQ(broken_rules(), Rules());
  change(kTarget, [](CatalogTables& tables, RowBatch& /*rows*/) {
    tables.set_cut({.timeline = catalog::Timeline(), .ahead_after = tables.self().last});
  });
  EXPECT_EQ(broken_rules(), Rules{"a promotion would overlook a key that is ahead of its cut"});
}

}  // namespace
}  // namespace godwit::swarm
