// A complete tour of backups in two regions: copies, verification, monitoring, tuning, failover and
// failback. Directories stand in for buckets, such as "s3://backups?region=sgp1&endpoint=URL". For
// the short version, see backups.cc.
#include <chrono>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <string>
#include <vector>

#include "godwit/replication_manager.h"
#include "scratch_directory.h"

using namespace std::chrono_literals;

namespace {

using godwit::ReplicatedStore;
using godwit::ReplicationManager;

godwit::ReplicationConfig two_regions(const std::string& lab) {
  godwit::ReplicationConfig config;
  config.name = "backups";
  config.data_dir = lab + "/data";
  config.primary = {.name = "sgp1", .url = "file://" + lab + "/sgp1", .region = "sgp1"};
  config.targets = {{.name = "nyc3",
                     .url = "file://" + lab + "/nyc3",
                     .region = "nyc3",
                     .max_retry_attempts = 3,
                     .retry_delay = 1s,
                     .workers = 5}};
  config.detection.others_write = true;  // some backup tools are unaware of godwit
  config.alerts.lag = 5min;
  config.failover.automatic = false;
  config.late_write_window = 1s;  // how long a write may still reach a lost region
  return config;
}

// A backup tool uploads to the primary region alone, and then asks for a copy.
// Elements: C1 C3 C4 C7 C8
void replicate_one(ReplicationManager& manager, const std::string& lab) {
  std::ofstream(lab + "/dump") << "all of the database";
  const auto singapore = godwit::ObjectStore::open("file://" + lab + "/sgp1").value();
  const godwit::Metadata full{.user = {{godwit::kBackupTypeMetadata, "full"}}};
  singapore->upload(lab + "/dump", "monday.bak", full).value();

  const godwit::ReplicationJob job = manager.replicate("monday.bak").value();
  const godwit::JobStatus done = job.wait().value();
  expect(done.state == godwit::JobState::completed && done.size == 19 && done.completed_at);

  const auto new_york = godwit::ObjectStore::open("file://" + lab + "/nyc3").value();
  new_york->download("monday.bak", lab + "/restored").value();
  expect(std::filesystem::file_size(lab + "/restored") == 19);
  const godwit::ObjectInfo copy = new_york->head("monday.bak").value();
  expect(copy.metadata.user.at(godwit::kBackupTypeMetadata) == "full");
}

// Only the backups that the secondary lacks are copied.
// Elements: C10 C18
void sync_all(ReplicationManager& manager, const std::string& lab) {
  std::ofstream(lab + "/sgp1/tuesday.bak") << "all of the database, a day later";
  const godwit::SyncAllReport first = manager.sync_all().value();
  expect(first.total == 2 && first.replicated + first.skipped == 2 && first.failed == 0);
  expect(manager.sync_all().value().skipped == 2);
}

// Elements: C11
void verify_and_repair(ReplicationManager& manager, const std::string& lab) {
  std::filesystem::remove(lab + "/nyc3/monday.bak");
  std::vector<std::string> missing;
  const auto note = [&](const godwit::Finding& finding) -> godwit::Result<void> {
    missing.push_back(finding.key);
    return {};
  };
  expect(!manager.verify("nyc3", {}, note).value().is_consistent());
  std::cout << "Missing in the secondary: " << missing.at(0) << '\n';
  expect(manager.repair("nyc3").value().is_complete());
  expect(manager.verify("nyc3", {.level = godwit::VerifyLevel::content}).value().is_consistent());
}

// Elements: C5 C12 C13 C15 C16
void watch_the_queue(ReplicatedStore& store, ReplicationManager& manager) {
  store.pause("nyc3").value();  // lets a backlog form
  store.put("wednesday.bak", "...").value();
  store.put("urgent.bak", "...", {.priority = godwit::Priority::urgent}).value();
  wait_until([&] {
    const godwit::ReplicationStatus status = manager.status().value();
    return status.queue_size == 2 && status.replication_lag > 0s;
  });
  manager.set_workers("nyc3", 10).value();
  store.resume("nyc3").value();
  wait_until([&] { return manager.status().value().queue_size == 0; });
  const godwit::ReplicationStatus status = manager.status().value();
  expect(status.workers == 10 && status.total_replicated >= 4 && status.total_failed == 0);
  std::cout << to_json(status) << '\n';
}

// Elements: C21 C22
void report(ReplicatedStore& store, ReplicationManager& manager) {
  const godwit::KpiLimits limits{
      .lag = 5min, .success_rate_percent = 99.9, .queue = 10, .bytes_per_second = 10e6};
  expect(manager.kpis(limits).value().all_met());
  const std::string page =
      to_prometheus(store.status().value(), store.metrics().value(), "genesis_replication_");
  for (const std::string series : {"lag_seconds", "success", "total", "queue_size"})
    expect(page.contains("\ngenesis_replication_" + series));
}

// Proves that a new backup arrives, and removes the test backup.
// Elements: C20
void drill(ReplicatedStore& store) {
  store.put("drill.bak", "a test", {.mode = godwit::Mode::sync}).value();
  expect(store.get("drill.bak", {.from = "nyc3"}).value().body == "a test");
  store.remove("drill.bak", {.mode = godwit::Mode::sync}).value();
  expect(!store.exists("drill.bak", {.from = "nyc3"}).value());
}

// Retention deletes in both regions, and never touches an object of unknown type.
// Elements: C2 C3 C4
void expire(ReplicatedStore& store, ReplicationManager& manager) {
  const godwit::Metadata full{.user = {{godwit::kBackupTypeMetadata, "full"}}};
  store.put("newest.bak", "...", {.metadata = full}).value();
  const auto backups = manager.list_backups({.type = godwit::BackupType::full}).value();
  expect(backups.size() == 2 && backups.front().key == "newest.bak");
  manager.apply_retention({.last = 1}).value();
  expect(!store.exists("monday.bak", {.from = "nyc3"}).value());
  expect(store.exists("tuesday.bak", {.from = "nyc3"}).value());
}

// Elements: C19 C24
void fail_over_and_back(ReplicatedStore& store, const std::string& lab) {
  std::filesystem::rename(lab + "/sgp1", lab + "/unplugged");
  const auto plan =
      store.move_primary({.kind = godwit::MoveKind::failover, .dry_run = true}).value();
  expect(plan.at_risk.empty() && store.status().value().primary == "sgp1");
  store.move_primary({.kind = godwit::MoveKind::failover}).value();
  store.put("thursday.bak", "written in New York").value();

  std::filesystem::rename(lab + "/unplugged", lab + "/sgp1");
  wait_until([&] {
    const godwit::TargetStatus singapore = store.status().value().targets.at(0);
    return singapore.caught_up && singapore.health == godwit::Health::healthy;
  });
  store.move_primary({.to = "sgp1"}).value();
  expect(store.get("thursday.bak", {.from = "sgp1"}).value().body == "written in New York");
  std::cout << "Failed over and back\n";
}

int run(const std::string& lab) {
  const auto store = ReplicatedStore::open(two_regions(lab)).value();
  ReplicationManager manager(*store);
  replicate_one(manager, lab);
  sync_all(manager, lab);
  verify_and_repair(manager, lab);
  watch_the_queue(*store, manager);
  report(*store, manager);
  drill(*store);
  expire(*store, manager);
  fail_over_and_back(*store, lab);
  return store->close().value().drained ? 0 : 1;
}

}  // namespace

int main() { return run_in_scratch_directory(run); }
