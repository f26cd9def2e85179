// Replicates backups from Singapore to New York, then verifies and repairs the copies. Directories
// stand in for the buckets. `.value()` throws on failure; replicated_store.cc handles an error.
#include <chrono>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <string>

#include "godwit/replication_manager.h"
#include "scratch_directory.h"

namespace {

int run(const std::string& lab) {
  godwit::ReplicationConfig config;
  config.name = "backups";
  config.data_dir = lab + "/data";
  config.primary = {.name = "sgp1", .url = "file://" + lab + "/sgp1", .region = "sgp1"};
  config.targets = {
      {.name = "nyc3", .url = "file://" + lab + "/nyc3", .region = "nyc3", .workers = 5}};
  config.detection.others_write = true;  // the backup tool is unaware of godwit
  config.alerts.lag = std::chrono::minutes(5);
  const auto store = godwit::ReplicatedStore::open(config).value();
  godwit::ReplicationManager manager(*store);

  std::ofstream(lab + "/sgp1/monday.bak") << "all of the database";
  const auto results = manager.sync_all().value();
  std::cout << "Total backups: " << results.total << ", failed: " << results.failed << '\n';

  std::ofstream(lab + "/sgp1/tuesday.bak") << "all of the database, a day later";
  const auto job = manager.replicate("tuesday.bak", godwit::Priority::urgent).value();
  const auto done = job.wait(std::chrono::minutes(1)).value();
  std::cout << "Replicated " << done.key << ": " << done.size << " bytes\n";

  std::filesystem::remove(lab + "/nyc3/monday.bak");  // the secondary loses a backup
  const auto sink = [](const godwit::Finding& finding) -> godwit::Result<void> {
    std::cout << "Differs in secondary: " << finding.key << '\n';
    return {};
  };
  const auto report = manager.verify("nyc3", {.level = godwit::VerifyLevel::content}, sink).value();
  if (!report.is_consistent()) {
    const auto repaired = manager.repair("nyc3", {.level = godwit::VerifyLevel::content}).value();
    if (!repaired.is_complete()) return 1;
    std::cout << "Repaired the secondary\n";
  }
  if (!manager.verify("nyc3", {}, sink).value().is_consistent()) return 1;
  std::cout << "Regions are synchronized\n";

  const godwit::RetentionOptions dumps{.default_type = godwit::BackupType::full};
  const auto decisions = manager.apply_retention({.last = 1}, dumps).value();
  for (const auto& decision : decisions)
    std::cout << (decision.is_kept() ? "Kept " : "Deleted ") << decision.backup.key << '\n';
  if (std::filesystem::exists(lab + "/nyc3/monday.bak")) return 1;

  const auto kpis = manager.kpis({.queue = 10, .bytes_per_second = 10e6}).value();
  std::cout << "Replication lag: " << kpis.lag_seconds.value << " seconds\n";
  return store->close().value().drained ? 0 : 1;
}

}  // namespace

int main() { return run_in_scratch_directory(run); }
