// A replicated store on one machine, over an embedded database and two directories.
#include <cstdio>
#include <filesystem>
#include <string>

#include "godwit/replicated_store.h"

using namespace std::chrono_literals;

namespace {

godwit::ReplicationConfig make_config(const std::string& lab) {
  godwit::ReplicationConfig config;
  config.name = "backups";
  config.data_dir = lab + "/data";  // godwit's own state, such as pending copies
  config.region = "sgp1";           // the region of this program
  config.primary = {.name = "sgp1", .url = "rocksdb://" + lab + "/sgp1", .region = "sgp1"};
  config.targets = {{.name = "nyc3", .url = "file://" + lab + "/nyc3", .region = "nyc3"},
                    {.name = "ams3", .url = "file://" + lab + "/ams3", .region = "ams3"}};
  config.mode = godwit::Mode::semi_sync;
  config.min_sync_replicas = 1;  // a write waits for one of the two targets
  return config;
}

int use(godwit::ReplicatedStore& store) {
  const auto receipt = store.put("2026/11/21.log", "a flight without a stop");
  if (!receipt) {
    // The error gives the cause, whether to retry, and whether the write took effect anyway.
    const godwit::Error& error = receipt.error();
    std::fprintf(stderr, "%s; %s\n", error.to_string().c_str(),
                 error.outcome() == godwit::Outcome::applied ? "stored" : "not stored");
    return 1;
  }
  for (const godwit::TargetAck& target : receipt->targets) {
    const bool has_it = target.ack == godwit::Ack::acknowledged;
    std::printf("%s %s\n", target.target.c_str(), has_it ? "has it" : "will get it");
  }

  // Reads from the nearest reachable store, and never misses an acknowledged write.
  const auto object = store.get("2026/11/21.log", {.preference = godwit::ReadPreference::nearest});
  if (!object) return 1;
  std::printf("%s says: %s\n", object->head.from.c_str(), object->body.c_str());

  const auto print = [](const godwit::ListEntry& entry) {
    std::printf("%s, %llu bytes\n", entry.key.c_str(), static_cast<unsigned long long>(entry.size));
    return true;  // continue listing
  };
  return store.list({.prefix = "2026/"}, print) ? 0 : 1;
}

}  // namespace

int main(int argc, char** argv) {
  const std::filesystem::path temporary = std::filesystem::temp_directory_path();
  const std::string lab = argc > 1 ? argv[1] : temporary / "godwit-quick-start";
  std::filesystem::remove_all(lab);
  auto store = godwit::ReplicatedStore::open(make_config(lab));
  if (!store) {
    std::fprintf(stderr, "%s\n", store.error().to_string().c_str());
    return 1;
  }
  const int failed = use(**store);

  // Waits up to ten seconds for pending replication. The rest resumes at the next open.
  const auto left = (*store)->close(10s);
  if (!left) return 1;
  std::printf("%s\n",
              left->drained ? "all writes are replicated" : "replication resumes at the next open");
  std::filesystem::remove_all(lab);
  return failed != 0 || !left->drained ? 1 : 0;
}
