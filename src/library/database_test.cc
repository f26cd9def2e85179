#include "godwit/database.h"

#include "library/map_store_test.h"
#include "library/node_order.h"
#include "support/store_fixture.h"

namespace godwit {
namespace {

class Databases : public StoreTest {
 protected:
  Databases() {
    for (const std::string name : {"sgp1", "nyc3", "fra1"}) {
      nodes_.push_back(std::make_shared<MapStore>(name));
      database_.nodes.push_back({.name = name, .store = nodes_.back()});
    }
  }
  static std::string value_in(Database& db, const std::string& key) {
    const auto found = db.read(key);
    if (!found) return found.error().to_string();
    return *found ? (*found)->body : "(nothing)";
  }
  bool all_nodes_hold(const std::string& key, const std::string& value) {
    return eventually([&] {
      return std::ranges::all_of(nodes_, [&](auto& node) { return node->body_in_b(key) == value; });
    });
  }

  DatabaseConfig database_{.name = "g", .data_dir = path("data")};
  std::vector<std::shared_ptr<MapStore>> nodes_;
};

// Elements: B8 B9 B10
TEST_F(Databases, a_failed_node_is_skipped_and_catches_up) {
  const auto db = MultiMasterDB::open(database_).value();
  ASSERT_TRUE(db->write("k", "1"));
  ASSERT_TRUE(all_nodes_hold("k", "1"));
  nodes_[0]->throws = true;
  ASSERT_TRUE(db->write("k", "2"));
  EXPECT_EQ(value_in(*db, "k"), "2");
  EXPECT_EQ(db->keys().value(), std::vector<std::string>{"k"});
  nodes_[1]->throws = nodes_[2]->throws = true;
  const std::string failure = value_in(*db, "k");
  for (const char* part : {"no node is reachable", "sgp1: ", "nyc3: ", "fra1: "})
    EXPECT_TRUE(failure.contains(part)) << failure;
  for (const auto& node : nodes_) node->throws = false;
  EXPECT_TRUE(all_nodes_hold("k", "2"));
}

TEST_F(Databases, reads_follow_the_last_write_and_a_loser_can_be_restored) {
  const auto db = MultiMasterDB::open(database_).value();
  ASSERT_TRUE(db->store().pause("fra1"));
  ASSERT_TRUE(db->write("k", "by ship", {.node = "fra1"}));
  EXPECT_EQ(value_in(*db, "k"), "by ship");
  ASSERT_TRUE(db->write("k", "by plane", {.node = "sgp1"}));
  ASSERT_TRUE(db->store().resume("fra1"));
  ASSERT_TRUE(all_nodes_hold("k", "by plane"));
  ASSERT_TRUE(eventually([&] { return db->store().review().value().items.size() == 1; }));
  ASSERT_TRUE(db->restore(db->store().review().value().items.at(0)));
  EXPECT_EQ(value_in(*db, "k"), "by ship");
  EXPECT_EQ(db->write("k", "", {.node = "fra"}).error().hint(), "did you mean 'fra1'?");
  EXPECT_EQ(db->merge("n", crdt::GSet()).error().code(), Code::unsupported);
  EXPECT_EQ(db->merge("k", crdt::GSet()).error().code(), Code::invalid_argument);
  EXPECT_EQ(LeaderlessDB::attach(db->store()).error().code(), Code::invalid_argument);
}

// Elements: B12 B13 B14 B15
TEST_F(Databases, a_quorum_tolerates_one_failed_node_but_not_two) {
  EXPECT_EQ(LeaderlessDB::open(database_, {.r = 1, .w = 1}).error().code(), Code::invalid_argument);
  const auto db = LeaderlessDB::open(database_).value();
  ASSERT_TRUE(db->write("k", "1").value());
  ASSERT_TRUE(all_nodes_hold("k", "1"));
  nodes_[2]->throws = true;
  EXPECT_TRUE(db->write("k", "2").value());
  EXPECT_EQ(value_in(*db, "k"), "2");
  EXPECT_EQ(value_in(*db, "other"), "(nothing)");
  nodes_[1]->throws = true;
  EXPECT_FALSE(db->write("k", "3").value());
  EXPECT_FALSE(db->read("k"));
  for (const auto& node : nodes_) node->throws = false;
  EXPECT_TRUE(all_nodes_hold("k", "3"));
}

TEST(NodeOrder, suspects_come_last_and_the_oldest_key_is_forgotten) {
  library::NodeOrder nodes(3, 1);
  const MonoTime now{};
  const auto order_of = [&](std::string_view key, MonoTime time) {
    std::string text;
    for (const auto& [node, timeout] : nodes.order(key, std::nullopt, time))
      text += std::to_string(node) + (timeout ? "" : "*");
    return text;
  };
  for (std::size_t node = 0; node < 3; ++node)
    nodes.observe(node, {.health = Health::healthy, .caught_up = true}, now);
  EXPECT_FALSE(nodes.needs_status());
  EXPECT_EQ(order_of("k", now), "102*");
  nodes.record_write("k", 2);
  EXPECT_EQ(order_of("k", now), "210*");
  nodes.record_failure(2, now);
  EXPECT_EQ(order_of("k", now), "10*2");
  EXPECT_EQ(order_of("k", now + 1min), "210*");
  for (std::size_t i = 0; i < library::NodeOrder::kMaxKeys; ++i)
    nodes.record_write(std::to_string(i), 0);
  EXPECT_EQ(order_of("k", now + 1min), "102*");
  EXPECT_EQ(order_of("0", now + 1min), "012*");
}

}  // namespace
}  // namespace godwit
