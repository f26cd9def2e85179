// A complete tour of replicated stores: modes, targets, read preferences, conflicts, health,
// failover and metrics. Directories stand in for buckets. For the short version, which also handles
// an error, see replicated_store.cc.
#include <algorithm>
#include <atomic>
#include <chrono>
#include <filesystem>
#include <iostream>
#include <string>

#include "godwit/replication_manager.h"
#include "scratch_directory.h"

using namespace std::chrono_literals;

namespace {

using godwit::Health;
using godwit::ReadPreference;
using godwit::ReplicatedStore;

godwit::ReplicationConfig three_regions(const std::string& lab) {
  godwit::ReplicationConfig config;
  config.name = "results";
  config.data_dir = lab + "/data";
  config.primary = {.name = "east", .url = lab + "/east", .region = "us-east-1"};
  config.targets = {
      {.name = "west",
       .url = lab + "/west",
       .region = "us-west-2",
       .priority = 1,
       .sync_timeout = 60s,
       .max_retry_attempts = 5,
       .retry_delay = 1s},
      {.name = "eu", .url = lab + "/eu", .region = "eu-west-1", .is_read_replica = true}};
  config.mode = godwit::Mode::semi_sync;
  config.min_sync_replicas = 1;
  // After a failover, only the read replica remains, which does not count.
  config.on_insufficient_acks = godwit::OnInsufficientAcks::degrade;
  config.read_preference = ReadPreference::primary;
  config.conflict_resolution = godwit::ConflictPolicy::last_write_wins;
  config.health_check_interval = 200ms;
  config.max_replication_lag = 5s;
  config.failover.automatic = true;
  config.late_write_window = 1s;  // how long a write may still reach a lost region
  return config;
}

godwit::TargetStatus target(ReplicatedStore& store, const std::string& name) {
  const godwit::GroupStatus status = store.status().value();
  return *std::ranges::find(status.targets, name, &godwit::TargetStatus::name);
}

void wait_until_in_sync(ReplicatedStore& store) {
  wait_until([&] {
    return std::ranges::all_of(store.status().value().targets, [](const auto& each) {
      return each.caught_up && each.health == Health::healthy &&
             each.state == godwit::State::active;
    });
  });
}

// Elements: A5 A21 A22
void validate(godwit::ReplicationConfig config) {
  config.validate().value();
  config.targets[1].name = "west";
  const auto refused = config.validate();
  expect(!refused);
  std::cout << "Refused: " << refused.error().to_string() << '\n';
}

// A receipt names the targets that hold the write.
// Elements: A1 A2 A3 A9
void write_in_each_mode(ReplicatedStore& store) {
  const auto is_at = [](const godwit::Receipt& receipt, const std::string& name) {
    const auto found = std::ranges::find(receipt.targets, name, &godwit::TargetAck::target);
    return found->ack == godwit::Ack::acknowledged;
  };
  const auto everywhere = store.put("run-1", "passed", {.mode = godwit::Mode::sync}).value();
  expect(is_at(everywhere, "west") && is_at(everywhere, "eu"));
  // A read replica does not count for semi_sync.
  expect(is_at(store.put("run-2", "failed").value(), "west"));
  store.put("run-3", "passed", {.mode = godwit::Mode::async}).value();
  wait_until_in_sync(store);
  expect(store.get("run-3", {.from = "eu"}).value().body == "passed");
}

// Elements: A7 A18 A23
void route_reads(ReplicatedStore& store) {
  const auto from = [&](ReadPreference preference, const std::string& region = {}) {
    return store.get("run-1", {.preference = preference, .region = region}).value().head.from;
  };
  expect(from(ReadPreference::primary) == "east");
  wait_until([&] { return from(ReadPreference::nearest, "eu-west-1") == "eu"; });
  wait_until([&] { return from(ReadPreference::secondary) == "west"; });
  expect(!from(ReadPreference::any).empty());

  godwit::ReplicationManager manager(store);
  manager.suspend_reads("eu").value();
  expect(from(ReadPreference::nearest, "eu-west-1") != "eu");
  manager.resume_reads("eu").value();
}

// A paused target misses nothing: its writes wait in a durable queue.
// Elements: A14 A15 A20 A24
void pause_and_resume(ReplicatedStore& store) {
  store.pause("eu").value();
  store.put("run-4", "passed").value();
  expect(target(store, "eu").state == godwit::State::paused);
  wait_until([&] { return target(store, "eu").lag > 0s; });
  store.resume("eu").value();
  wait_until_in_sync(store);
  expect(target(store, "eu").lag == 0s && store.exists("run-4", {.from = "eu"}).value());

  expect(store.full_sync("eu").value().items_failed == 0);
  expect(target(store, "eu").last_sync_time().has_value());
}

// Elements: A30 A31 A32 A33 A34
void print_metrics(ReplicatedStore& store) {
  const godwit::ReplicationMetrics metrics = store.metrics().value();
  expect(metrics.writes_to_primary == 4 && metrics.writes_replicated == 8);
  expect(metrics.writes_failed == 0 && metrics.average_replication_time > 0s);
  for (const godwit::TargetMetrics& each : metrics.targets)
    expect(each.has_data && each.success_rate_percent == 100);
  const std::string json = to_json(metrics);
  expect(json.contains("replica_success_rates") && json.contains("current_lag_ms"));
  std::cout << "Replicated " << metrics.writes_replicated << " writes\n";
}

// godwit measures health, so a program has nothing to mark.
// Elements: A16 A24 A37 A40
void lose_a_target(ReplicatedStore& store, const std::string& lab) {
  static std::atomic<bool> has_alerted = false;
  const auto alert = [](const godwit::Event& event) {
    if (event.type == godwit::EventType::target_unhealthy) has_alerted = true;
  };
  store.on_event(alert).value();
  std::filesystem::rename(lab + "/eu", lab + "/unplugged");
  store.remove("run-2").value();
  wait_until([&] { return has_alerted && target(store, "eu").health == Health::unhealthy; });
  std::filesystem::rename(lab + "/unplugged", lab + "/eu");
  wait_until_in_sync(store);
  expect(!store.exists("run-2", {.from = "eu"}).value());
}

// Elements: A9 A36
void lose_the_primary(ReplicatedStore& store, const std::string& lab) {
  std::filesystem::rename(lab + "/east", lab + "/unplugged");
  wait_until([&] { return store.status().value().primary == "west"; });
  store.put("run-5", "passed", {.mode = godwit::Mode::async}).value();
  expect(store.get("run-4").value().body == "passed" && store.metrics().value().failovers == 1);
  std::cout << "Failed over to west\n";
}

// Two regions write one key while they cannot reach each other.
// Elements: A25 A26 A29
void resolve_conflict(const std::string& lab, godwit::ConflictPolicy policy,
                      const std::string& winner) {
  godwit::ReplicationConfig config;
  config.name = "plans";
  config.data_dir = lab + "/data";
  config.topology = godwit::Topology::multi_primary;
  config.replicas = {{.name = "east", .url = lab + "/east", .region = "east"},
                     {.name = "west", .url = lab + "/west", .region = "west"}};
  config.conflict_resolution = policy;
  const auto store = ReplicatedStore::open(config).value();
  wait_until_in_sync(*store);
  store->pause("west").value();
  const auto now = std::chrono::system_clock::now();
  store->put("plan", "first", {.region = "east", .time = now - 2s}).value();
  store->put("plan", "last", {.region = "west", .time = now - 1s}).value();
  store->resume("west").value();
  for (const char* region : {"east", "west"})
    wait_until([&] { return store->get("plan", {.from = region}).value().body == winner; });
  wait_until([&] { return store->review().value().items.size() == 1; });  // the loser is kept
  std::cout << to_string(policy) << ": " << winner << '\n';
}

int run(const std::string& lab) {
  validate(three_regions(lab));
  const auto store = ReplicatedStore::open(three_regions(lab)).value();
  wait_until_in_sync(*store);
  write_in_each_mode(*store);
  route_reads(*store);
  pause_and_resume(*store);
  print_metrics(*store);
  lose_a_target(*store, lab);
  lose_the_primary(*store, lab);
  std::cout << "Closed: " << to_string(store->close(0s).value()) << '\n';

  // For ConflictPolicy::merge, see conflicts.cc.
  resolve_conflict(lab + "/last", godwit::ConflictPolicy::last_write_wins, "last");
  resolve_conflict(lab + "/first", godwit::ConflictPolicy::first_write_wins, "first");
  resolve_conflict(lab + "/manual", godwit::ConflictPolicy::manual, "last");
  return 0;
}

}  // namespace

int main() { return run_in_scratch_directory(run); }
