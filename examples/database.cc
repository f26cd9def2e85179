// Runs a key-value database on three nodes: first multi-master, then leaderless with a counter.
// Each node is a directory. For a PostgreSQL primary with replicas, see read_your_writes.cc.
// `.value()` throws on failure; replicated_store.cc handles an error.
#include "godwit/database.h"

#include <chrono>
#include <iostream>
#include <optional>
#include <string>

#include "scratch_directory.h"

namespace {

godwit::DatabaseConfig three_nodes(const std::string& lab) {
  return {.name = "shop",
          .data_dir = lab + "/data",
          .nodes = {{.name = "sgp1", .url = lab + "/sgp1"},
                    {.name = "nyc3", .url = lab + "/nyc3"},
                    {.name = "fra1", .url = lab + "/fra1"}}};
}

// Every node accepts writes, and the write with the latest time wins.
// Elements: B1 B8 B9
void multi_master(const std::string& lab) {
  const auto db = godwit::MultiMasterDB::open(three_nodes(lab)).value();
  db->write("cart", "coffee").value();
  const auto a_minute_ago = std::chrono::system_clock::now() - std::chrono::minutes(1);
  const godwit::Receipt late = db->write("cart", "tea", {.time = a_minute_ago}).value();
  const std::optional<godwit::Object> cart = db->read("cart").value();
  expect(late.superseded && cart && cart->body == "coffee");
  std::cout << "Last writer wins: " << cart->body << '\n';

  db->remove("cart").value();
  expect(!db->read("cart").value());
}

// A write needs two nodes and a read asks two, so every read meets the latest write.
// Elements: B1 B12 B13 B14
void leaderless(const std::string& lab) {
  const auto db = godwit::LeaderlessDB::open(three_nodes(lab), {.r = 2, .w = 2}).value();
  const bool has_quorum = db->write("stock", "41").value();
  const std::optional<godwit::Object> stock = db->read("stock").value();
  expect(has_quorum && stock && stock->body == "41");
  std::cout << "Quorum read: " << stock->body << '\n';
}

// Independent updates of a counter are merged, so none is lost.
// Elements: B11
void counter(const std::string& lab) {
  godwit::DatabaseConfig config = three_nodes(lab);
  config.merges = true;
  const auto db = godwit::LeaderlessDB::open(config).value();
  for (const char* region : {"sgp1", "nyc3", "fra1"}) {
    godwit::crdt::GCounter visits;
    visits.increment(region).value();  // each writer counts under its own name
    db->merge("visits", visits).value();
  }
  const auto visits = db->read_state<godwit::crdt::GCounter>("visits").value();
  std::cout << "Merged counter: " << visits.value() << '\n';
  expect(visits.value() == 3);
}

int run(const std::string& lab) {
  multi_master(lab + "/multi-master");
  leaderless(lab + "/leaderless");
  counter(lab + "/counter");
  return 0;
}

}  // namespace

int main() { return run_in_scratch_directory(run); }
