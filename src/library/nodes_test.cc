// Tests nodes that each serve one store and replicate from each other over HTTP.

#include "support/reserved_port.h"
#include "support/store_fixture.h"
#include "support/test_certificates.h"

namespace godwit {
namespace {

class Nodes : public StoreTest {
 protected:
  using Node = std::unique_ptr<ReplicatedStore>;
  static constexpr std::array kNames = {"sgp1", "nyc3", "fra1"};

  /// Returns the config of node `name`. The configs differ only in which store is local.
  [[nodiscard]] ReplicationConfig config_of(const std::string& name) const {
    ReplicationConfig config{{.name = "documents",
                              .data_dir = path("data-" + name),
                              .region = name,
                              .topology = topology_,
                              .health_check_interval = health_check_interval_,
                              .health_check_timeout = health_check_timeout_,
                              .late_write_window = 1s}};
    for (std::size_t i = 0; i < kNames.size(); ++i) {
      const std::string at = "127.0.0.1:" + std::to_string(ports_[i].number());
      StoreConfig replica{.name = kNames[i], .region = kNames[i]};
      if (name == kNames[i]) {
        replica.url = path(name);
        config.nodes = {.listen = at, .token = "secret"};
      } else {
        replica.node = "http://" + at;
      }
      config.replicas.push_back(std::move(replica));
    }
    return config;
  }
  [[nodiscard]] Node start(const std::string& name) const {
    auto opened = ReplicatedStore::open(config_of(name));
    if (!opened) throw std::runtime_error(opened.error().to_string());
    return *std::move(opened);
  }
  static std::string read(const Node& node, const std::string& key) {
    const auto got = node->get(key);
    return got ? got->body : std::string(to_string(got.error().code()));
  }
  static bool has_event(const Node& node, EventType type, const std::string& store) {
    return std::ranges::any_of(node->events().value(), [&](const Event& event) {
      return event.type == type && event.target == store;
    });
  }
  static bool is_caught_up(const Node& node) {
    return std::ranges::all_of(node->status()->targets, &TargetStatus::caught_up);
  }

  /// Returns the status of `store` as `node` reports it.
  static TargetStatus status_of(const Node& node, const std::string& store) {
    const auto status = node->status();
    return *std::ranges::find(status->targets, store, &TargetStatus::name);
  }
  /// Returns true if the node that serves `store` has rejected the token of `node`.
  static bool token_is_rejected(const Node& node, const std::string& store) {
    const TargetStatus status = status_of(node, store);
    return status.health == Health::unhealthy && status.last_error.contains("the same token");
  }
  void copy(const std::string& from, const std::string& to) const {
    fs::copy(path(from), path(to), fs::copy_options::recursive);
  }

  Topology topology_ = Topology::multi_primary;
  Duration health_check_interval_ = 30s;
  Duration health_check_timeout_ = 5s;
  std::array<test::ReservedPort, 3> ports_;
};

TEST_F(Nodes, each_region_writes_locally_and_all_converge) {
  const Node sgp1 = start("sgp1");
  const Node nyc3 = start("nyc3");
  const Node fra1 = start("fra1");
  const std::string large(3'000'000, 'x');
  ASSERT_TRUE(sgp1->put("plan", "1"));
  ASSERT_TRUE(nyc3->put("photo", large, {.metadata = {.content_type = "image/jpeg"}}));
  for (const Node* const node : {&sgp1, &nyc3, &fra1}) {
    EXPECT_TRUE(eventually([&] { return read(*node, "plan") == "1"; })) << read(*node, "plan");
    EXPECT_TRUE(eventually([&] { return read(*node, "photo") == large; }));
    // During its initial sync, a node can serve an object that its own store has yet to copy.
    Result<Head> head = (*node)->head("photo");
    ASSERT_TRUE(eventually([&] { return head || (head = (*node)->head("photo")); }))
        << head.error().to_string();
    EXPECT_EQ(head->info.metadata.content_type, "image/jpeg");
  }
  ASSERT_TRUE(fra1->remove("plan"));
  EXPECT_TRUE(eventually([&] { return read(sgp1, "plan") == "not_found"; }));
  EXPECT_TRUE(eventually([&] { return read(nyc3, "plan") == "not_found"; }));
  EXPECT_TRUE(
      eventually([&] { return is_caught_up(sgp1) && is_caught_up(nyc3) && is_caught_up(fra1); }));
}

TEST_F(Nodes, a_partitioned_region_keeps_working_and_converges_afterwards) {
  Node sgp1 = start("sgp1");
  Node nyc3 = start("nyc3");
  ASSERT_TRUE(sgp1->put("both", "0"));
  ASSERT_TRUE(sgp1->put("removed", "0"));
  ASSERT_TRUE(eventually([&] { return read(nyc3, "both") + read(nyc3, "removed") == "00"; }));
  nyc3.reset();
  ASSERT_TRUE(sgp1->put("both", "early"));
  ASSERT_TRUE(sgp1->remove("removed"));
  EXPECT_FALSE(is_caught_up(sgp1)) << "no other node knows the write";
  sgp1.reset();
  nyc3 = start("nyc3");
  EXPECT_EQ(read(nyc3, "both"), "0");
  ASSERT_TRUE(nyc3->put("both", "late"));
  sgp1 = start("sgp1");
  for (const Node* const node : {&sgp1, &nyc3}) {
    EXPECT_TRUE(eventually([&] { return read(*node, "both") == "late"; })) << read(*node, "both");
    EXPECT_TRUE(eventually([&] { return read(*node, "removed") == "not_found"; }));
  }
  EXPECT_TRUE(eventually([&] { return sgp1->review()->items.size() == 1; }))
      << "the losing version is kept";
}

TEST_F(Nodes, every_node_reports_a_regions_outage_backlog_and_recovery) {
  const Node sgp1 = start("sgp1");
  EXPECT_FALSE(status_of(sgp1, "nyc3").is_known);
  Node nyc3 = start("nyc3");
  const Node fra1 = start("fra1");
  ASSERT_TRUE(sgp1->put("k", "0"));
  ASSERT_TRUE(eventually([&] { return is_caught_up(sgp1) && is_caught_up(fra1); }));
  ASSERT_TRUE(eventually([&] { return has_event(sgp1, EventType::target_healthy, "nyc3"); }));
  nyc3.reset();
  for (int i = 0; i < 100; ++i) ASSERT_TRUE(sgp1->put("k" + std::to_string(i), "1"));
  for (const Node* const node : {&sgp1, &fra1}) {
    EXPECT_TRUE(eventually([&] { return has_event(*node, EventType::target_unhealthy, "nyc3"); }));
    EXPECT_TRUE(eventually([&] { return status_of(*node, "nyc3").tasks == 100; }));
    EXPECT_TRUE(status_of(*node, "nyc3").is_known);
  }
  nyc3 = start("nyc3");
  EXPECT_TRUE(eventually([&] { return status_of(fra1, "nyc3").health == Health::healthy; }));
  EXPECT_TRUE(eventually([&] { return status_of(fra1, "nyc3").tasks == 0; }));
}

TEST_F(Nodes, every_node_reports_the_error_of_a_region_with_an_unmounted_disk) {
  health_check_interval_ = 200ms;
  const Node sgp1 = start("sgp1");
  Node nyc3 = start("nyc3");
  ASSERT_TRUE(sgp1->put("k", "1"));
  ASSERT_TRUE(eventually([&] { return read(nyc3, "k") == "1"; }));
  fs::rename(path("nyc3"), path("disk"));
  fs::create_directory(path("nyc3"));
  const std::array<const Node*, 2> reporters{&nyc3, &sgp1};
  for (const Node* const node : reporters) {
    ASSERT_TRUE(eventually([&] { return status_of(*node, "nyc3").health == Health::unhealthy; }));
    EXPECT_TRUE(eventually([&] {
      return status_of(*node, "nyc3").last_error.contains("mount the disk");
    })) << status_of(*node, "nyc3").last_error;
  }
  nyc3.reset();
  const auto refused = ReplicatedStore::open(config_of("nyc3"));
  ASSERT_FALSE(refused) << "the node has no other store";
  EXPECT_TRUE(refused.error().message().contains("another directory"));
  fs::remove_all(path("nyc3"));
  fs::rename(path("disk"), path("nyc3"));
  nyc3 = start("nyc3");
  EXPECT_TRUE(eventually([&] { return status_of(sgp1, "nyc3").health == Health::healthy; }));
}

TEST_F(Nodes, a_node_that_lost_its_data_dir_catches_up) {
  const Node sgp1 = start("sgp1");
  Node nyc3 = start("nyc3");
  ASSERT_TRUE(nyc3->put("own", "1"));
  ASSERT_TRUE(sgp1->put("removed", "1"));
  ASSERT_TRUE(eventually([&] { return read(sgp1, "own") + read(nyc3, "removed") == "11"; }));
  nyc3.reset();
  fs::remove_all(path("data-nyc3"));
  ASSERT_TRUE(sgp1->remove("removed"));
  ASSERT_TRUE(sgp1->put("new", "2"));
  nyc3 = start("nyc3");
  EXPECT_TRUE(eventually([&] { return read(nyc3, "new") == "2"; })) << read(nyc3, "new");
  EXPECT_TRUE(eventually([&] { return read(nyc3, "removed") == "not_found"; }));
  EXPECT_EQ(read(nyc3, "own"), "1");
  EXPECT_EQ(read(sgp1, "removed"), "not_found") << "the deleted object does not reappear";
}

TEST_F(Nodes, a_write_waits_for_the_other_regions_on_request) {
  const Node sgp1 = start("sgp1");
  Node nyc3 = start("nyc3");
  const Node fra1 = start("fra1");
  const auto receipt = sgp1->put("k", "1", {.mode = Mode::sync, .timeout = kHangLimit});
  ASSERT_TRUE(receipt) << receipt.error().to_string();
  EXPECT_EQ(receipt->targets.size(), 3U);
  EXPECT_TRUE(std::ranges::all_of(
      receipt->targets, [](const TargetAck& each) { return each.ack == Ack::acknowledged; }));
  EXPECT_EQ(read(nyc3, "k") + read(fra1, "k"), "11");
  nyc3.reset();
  EXPECT_TRUE(sgp1->put("k", "2", {.mode = Mode::semi_sync, .timeout = kHangLimit}));
  // Retry, because on a busy machine even the running node can miss the short timeout.
  std::string error;
  EXPECT_TRUE(eventually([&] {
    error = sgp1->put("k", "3", {.mode = Mode::sync, .timeout = 1s}).error().to_string();
    return error.contains("2 of 3 stores have the write");
  })) << error;
}

TEST_F(Nodes, each_read_sees_what_any_node_has_acknowledged) {
  topology_ = Topology::leaderless;
  std::vector<Node> nodes;
  for (const std::string name : kNames) nodes.push_back(start(name));
  const auto try_all = [&] {
    for (std::size_t i = 0; i < 30; ++i) {
      const std::string value = std::to_string(i);
      const Node& writer = nodes[i % nodes.size()];
      const Node& reader = nodes[(i + 1) % nodes.size()];
      const auto put = writer->put("k", value, {.timeout = kHangLimit});
      ASSERT_TRUE(put) << put.error().to_string();
      EXPECT_EQ(read(reader, "k"), value);
      if (i % 3 != 0) continue;
      ASSERT_TRUE(reader->remove("k", {.timeout = kHangLimit}));
      EXPECT_EQ(read(writer, "k"), "not_found");
    }
  };
  try_all();
  nodes.pop_back();
  try_all();
  nodes.pop_back();
  const auto refused = nodes[0]->put("k", "alone", {.timeout = 3s});
  EXPECT_EQ(refused.error().code(), Code::unavailable) << refused.error().to_string();
  EXPECT_EQ(read(nodes[0], "k"), "unavailable") << "another region may have a newer version";
}

TEST_F(Nodes, a_node_with_an_empty_disk_votes_only_after_initial_sync) {
  topology_ = Topology::leaderless;
  health_check_timeout_ = 1s;
  Node sgp1 = start("sgp1");
  Node nyc3 = start("nyc3");
  Node fra1 = start("fra1");
  ASSERT_TRUE(eventually([&] { return sgp1->put("k", "old", {.mode = Mode::sync}).has_value(); }));
  ASSERT_TRUE(eventually([&] { return status_of(nyc3, "sgp1").caught_up; }))
      << "the node votes once it has caught up";
  fra1.reset();
  ASSERT_TRUE(eventually([&] { return nyc3->put("k", "new").has_value(); }));
  sgp1.reset();
  fs::remove_all(path("data-sgp1"));
  fs::remove_all(path("sgp1"));
  nyc3.reset();
  sgp1 = start("sgp1");
  fra1 = start("fra1");
  for (const Node* const node : {&sgp1, &fra1}) {
    const auto got = (*node)->get("k");
    ASSERT_FALSE(got) << "only nyc3 has the write: " << got->body;
    EXPECT_NE(got.error().to_string().find("no quorum"), std::string::npos)
        << got.error().to_string();
  }
  EXPECT_EQ(fra1->remove("k").error().code(), Code::unavailable)
      << "the delete would miss the newest version";
  const std::string error = status_of(sgp1, "sgp1").last_error;
  EXPECT_NE(error.find("does not vote yet"), std::string::npos) << error;
  nyc3 = start("nyc3");
  EXPECT_TRUE(eventually([&] { return read(fra1, "k") + read(sgp1, "k") == "newnew"; }));
}

TEST_F(Nodes, a_cloned_machine_accepts_no_write) {
  const auto pair_of = [this](const std::string& name) {
    ReplicationConfig config = config_of(name);
    config.replicas.pop_back();
    return config;
  };
  Node sgp1 = ReplicatedStore::open(pair_of("sgp1")).value();
  const Node nyc3 = ReplicatedStore::open(pair_of("nyc3")).value();
  ASSERT_TRUE(sgp1->put("k0", "0"));
  ASSERT_TRUE(eventually([&] { return read(nyc3, "k0") == "0"; }));
  sgp1.reset();
  copy("sgp1", "clone");
  copy("data-sgp1", "data-clone");
  sgp1 = ReplicatedStore::open(pair_of("sgp1")).value();
  ReplicationConfig config = pair_of("sgp1");
  config.data_dir = path("data-clone");
  config.replicas[0].url = path("clone");
  config.nodes.listen = "127.0.0.1:" + std::to_string(ports_[2].number());
  const Node clone = ReplicatedStore::open(config).value();
  const auto refused = clone->put("k1", "1");
  ASSERT_FALSE(refused) << "no node would replicate from the clone";
  EXPECT_TRUE(refused.error().message().contains("a cloned machine?"));
  EXPECT_FALSE(clone->put("k2", "2", {.mode = Mode::sync}));
  EXPECT_EQ(read(nyc3, "k2"), "not_found");
  EXPECT_EQ(status_of(clone, "sgp1").health, Health::unhealthy);
  EXPECT_TRUE(sgp1->put("k4", "4", {.mode = Mode::sync, .timeout = kHangLimit}));
}

TEST_F(Nodes, a_node_with_different_settings_is_rejected_with_both_values) {
  topology_ = Topology::leaderless;
  Node sgp1 = start("sgp1");
  Node nyc3 = start("nyc3");
  topology_ = Topology::multi_primary;
  const Node fra1 = start("fra1");
  const auto names_both = [](const std::string& text) {
    return text.contains("'leaderless'") && text.contains("'multi_primary'");
  };
  EXPECT_TRUE(eventually([&] { return names_both(status_of(sgp1, "fra1").last_error); }));
  EXPECT_TRUE(eventually([&] { return names_both(status_of(fra1, "sgp1").last_error); }));
  EXPECT_TRUE(eventually([&] { return names_both(status_of(fra1, "nyc3").last_error); }));
  sgp1.reset();
  nyc3.reset();
  const auto refused = fra1->put("k", "alone");
  ASSERT_FALSE(refused);
  EXPECT_TRUE(names_both(refused.error().to_string())) << refused.error().to_string();
}

TEST_F(Nodes, conditional_writes_are_rejected_on_all_nodes) {
  const Node sgp1 = start("sgp1");
  const auto refused = sgp1->put("lock", "1", {.expected = Expected{}});
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code(), Code::unsupported);
  EXPECT_NE(refused.error().hint().find("a group with a primary"), std::string::npos);
}

TEST_F(Nodes, a_node_with_the_wrong_token_receives_no_data) {
  const Node sgp1 = start("sgp1");
  ReplicationConfig config = config_of("nyc3");
  config.nodes.token = "another";
  ASSERT_TRUE(sgp1->put("k", "1"));
  const Node nyc3 = ReplicatedStore::open(config).value();
  ASSERT_TRUE(eventually([&] { return token_is_rejected(nyc3, "sgp1"); }))
      << status_of(nyc3, "sgp1").last_error;
  EXPECT_EQ(read(nyc3, "k"), "unavailable") << "the node has not finished its initial sync";
}

TEST_F(Nodes, a_token_is_rotated_during_writes) {
  const Node sgp1 = start("sgp1");
  const Node nyc3 = start("nyc3");
  const auto both_write = [&](const std::string& value) {
    ASSERT_TRUE(sgp1->put("a", value));
    ASSERT_TRUE(nyc3->put("b", value));
    EXPECT_TRUE(eventually([&] { return read(nyc3, "a") + read(sgp1, "b") == value + value; }));
  };
  both_write("1");
  for (const std::string tokens : {"secret\nfresh", "fresh\r\nsecret", "fresh"}) {
    ASSERT_TRUE(sgp1->renew_nodes({.token = tokens}));
    both_write(tokens + " here");
    ASSERT_TRUE(nyc3->renew_nodes({.token = tokens}));
    both_write(tokens + " there");
  }
  const Node fra1 = start("fra1");
  ASSERT_TRUE(eventually(
      [&] { return token_is_rejected(fra1, "sgp1") && token_is_rejected(fra1, "nyc3"); }));
  EXPECT_EQ(read(fra1, "a"), "unavailable") << "the old token is still accepted";
}

TEST_F(Nodes, a_certificate_and_its_ca_are_reloaded_from_their_files) {
  const auto write = [&](const std::string& name, const test::Identity& identity) {
    test::write_pem(path(name), identity);
  };
  fs::create_directories(path(""));
  const auto renew_files = [&] {
    const test::Identity authority = test::make_authority();
    write("ca.pem", authority);
    write("own.pem", test::make_identity(&authority, {}));
  };
  const auto start_secured = [&](const std::string& name) {
    ReplicationConfig config = config_of(name);
    config.ca_file = path("ca.pem");
    config.nodes.certificate_file = path("own.pem");
    for (StoreConfig& replica : config.replicas) {
      if (!replica.node.empty()) replica.node.insert(4, "s");
    }
    return ReplicatedStore::open(config).value();
  };
  renew_files();
  const Node sgp1 = start_secured("sgp1");
  ASSERT_TRUE(sgp1->put("k", "1"));
  renew_files();
  ASSERT_TRUE(sgp1->renew_nodes({.token = "secret", .certificate_file = path("own.pem")}));
  const Node nyc3 = start_secured("nyc3");
  EXPECT_TRUE(eventually([&] { return read(nyc3, "k") == "1"; }))
      << "the node still presents the old certificate";
  ASSERT_TRUE(nyc3->put("k", "2"));
  EXPECT_TRUE(eventually([&] { return read(sgp1, "k") == "2"; }))
      << "the node still trusts the old CA";
}

TEST_F(Nodes, the_url_of_a_node_may_have_a_path_and_nothing_more) {
  const Node sgp1 = start("sgp1");
  ReplicationConfig config = config_of("nyc3");
  const std::string url = config.replicas[0].node;
  config.replicas[0].node = url + "/godwit/";
  const Node nyc3 = ReplicatedStore::open(config).value();
  const auto error = [&] { return status_of(nyc3, "sgp1").last_error; };
  EXPECT_TRUE(eventually([&] { return error().contains(url + "/godwit/documents"); })) << error();
  for (const std::string& wrong :
       {std::string("ftp://example.com"), url + "/godwit?x", url + "#x",
        std::string("https://user:secret@example.com"), std::string("nyc3.example.com:7071")}) {
    config.replicas[0].node = wrong;
    const auto valid = config.validate();
    ASSERT_FALSE(valid) << wrong;
    EXPECT_TRUE(valid.error().message().starts_with("replicas.sgp1.node"))
        << valid.error().message();
  }
}

TEST_F(Nodes, configs_that_cannot_work_are_refused) {
  ReplicationConfig config = config_of("sgp1");
  config.replicas[1].url = path("nyc3");
  EXPECT_NE(config.validate().error().to_string().find("a `url` or a `node`"), std::string::npos);
  config = config_of("sgp1");
  config.nodes = {.listen = "0.0.0.0:7071"};
  EXPECT_NE(config.validate().error().hint().find("set a token"), std::string::npos);
  config = config_of("nobody");
  EXPECT_NE(config.validate().error().to_string().find("every store is served by another node"),
            std::string::npos);
}

}  // namespace
}  // namespace godwit
