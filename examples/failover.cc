// Moves the primary by a planned switchover, then by a failover. `.value()` throws on failure,
// which ends this program; see replicated_store.cc for error handling.
#include <cstdio>
#include <string>

#include "godwit/replicated_store.h"
#include "scratch_directory.h"

namespace {

godwit::ReplicationConfig make_config(const std::string& lab) {
  godwit::ReplicationConfig config;
  config.name = "backups";
  config.data_dir = lab + "/data";
  config.primary = {.name = "sgp1", .url = "rocksdb://" + lab + "/sgp1", .region = "sgp1"};
  config.targets = {{.name = "nyc3", .url = "file://" + lab + "/nyc3", .region = "nyc3"},
                    {.name = "ams3", .url = "file://" + lab + "/ams3", .region = "ams3"}};
  config.mode = godwit::Mode::sync;
  // How long an in-flight write may still take effect at a lost primary.
  config.late_write_window = std::chrono::seconds(1);
  return config;
}

void planned(godwit::ReplicatedStore& store) {
  // Waits for nyc3 to catch up, briefly blocks writes, and swaps the roles.
  const auto report = store.move_primary({.to = "nyc3"}).value();
  std::printf("%s -> %s, epoch %u\n", report.from.c_str(), report.to.c_str(), report.epoch);
}

void unplanned(godwit::ReplicatedStore& store) {
  // A dry run reports the plan without changing anything.
  const auto plan =
      store.move_primary({.kind = godwit::MoveKind::failover, .dry_run = true}).value();
  std::printf("%s would take over, %zu writes at risk\n", plan.to.c_str(), plan.at_risk.size());

  const auto report = store.move_primary({.kind = godwit::MoveKind::failover}).value();
  for (const godwit::WriteAtRisk& write : report.at_risk) {
    std::printf("only the lost primary has %s\n", write.key.c_str());
  }
}

int run(const std::string& lab) {
  const auto store = godwit::ReplicatedStore::open(make_config(lab)).value();
  (void)store->put("k", "1").value();
  planned(*store);
  (void)store->put("k", "2").value();
  unplanned(*store);
  (void)store->put("k", "3").value();
  const auto status = store->status().value();
  std::printf("%s takes the writes of epoch %u\n", status.primary.c_str(), status.epoch);
  const bool good = store->get("k").value().body == "3" && status.epoch == 3;
  return good ? 0 : 1;
}

}  // namespace

int main() { return run_in_scratch_directory(run); }
