// Runs a key-value database on three nodes: first multi-master, then leaderless. Each node is an
// embedded RocksDB. For a PostgreSQL primary with replicas, see read_your_writes.cc.
// `.value()` throws on failure; replicated_store.cc handles an error.
#include <cstdio>
#include <string>

#include "godwit/replicated_store.h"
#include "scratch_directory.h"

namespace {

godwit::ReplicationConfig three_nodes(const std::string& lab, godwit::Topology topology) {
  godwit::ReplicationConfig config;
  config.name = "shop";
  config.data_dir = lab + "/data";
  config.topology = topology;
  config.region = "sgp1";
  config.replicas = {{.name = "sgp1", .url = "rocksdb://" + lab + "/sgp1", .region = "sgp1"},
                     {.name = "nyc3", .url = "rocksdb://" + lab + "/nyc3", .region = "nyc3"},
                     {.name = "fra1", .url = "rocksdb://" + lab + "/fra1", .region = "fra1"}};
  return config;
}

/// Every node accepts writes, and the last writer wins.
std::string multi_master(const std::string& lab) {
  godwit::ReplicationConfig config = three_nodes(lab, godwit::Topology::multi_primary);
  config.mode = godwit::Mode::sync;  // a write goes to all nodes
  const auto db = godwit::ReplicatedStore::open(config).value();
  db->put("cart", "tea", {.region = "sgp1"}).value();
  db->put("cart", "coffee", {.region = "nyc3"}).value();
  return db->get("cart").value().body;
}

/// A write needs two nodes and a read asks two, so every read meets the latest write.
std::string leaderless(const std::string& lab) {
  godwit::ReplicationConfig config = three_nodes(lab, godwit::Topology::leaderless);
  config.read_quorum = 2;
  config.write_quorum = 2;
  const auto db = godwit::ReplicatedStore::open(config).value();
  db->put("stock", "41", {.region = "sgp1"}).value();
  return db->get("stock", {.region = "fra1"}).value().body;
}

int run(const std::string& lab) {
  const std::string cart = multi_master(lab + "/multi-master");
  const std::string stock = leaderless(lab + "/leaderless");
  std::printf("Last writer wins: %s\nQuorum read: %s\n", cart.c_str(), stock.c_str());
  return cart == "coffee" && stock == "41" ? 0 : 1;
}

}  // namespace

int main() { return run_in_scratch_directory(run); }
