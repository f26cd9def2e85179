// Restores an object, and then a whole folder, after accidental changes. `.value()` throws on
// failure, which ends this program; see replicated_store.cc for error handling.
#include <chrono>
#include <cstdio>
#include <string>
#include <thread>

#include "godwit/replicated_store.h"
#include "scratch_directory.h"

namespace {

godwit::ReplicationConfig make_config(const std::string& lab) {
  godwit::ReplicationConfig config;
  config.name = "reports";
  config.data_dir = lab + "/data";
  config.primary = {.name = "sgp1", .url = "file://" + lab + "/sgp1", .region = "sgp1"};
  config.targets = {{.name = "nyc3", .url = "file://" + lab + "/nyc3", .region = "nyc3"}};
  config.keep_versions = std::chrono::days(30);
  return config;
}

void undo_last_write(godwit::ReplicatedStore& store) {
  const auto versions = store.versions("plan").value();  // newest first
  (void)store.restore({.key = "plan", .version = versions.at(1).id}).value();
}

/// Returns true if every key was restored.
bool restore_folder(godwit::ReplicatedStore& store, godwit::WallTime before) {
  bool is_whole = true;
  godwit::RestoreOptions options{.key = "2026/", .is_prefix = true, .at = before};
  do {
    const auto report = store.restore(options).value();
    for (const godwit::RestoreStep& step : report.steps) {
      if (step.error) is_whole = false;
    }
    options.start_after = report.next;
  } while (!options.start_after.empty());
  return is_whole;
}

int run(const std::string& lab) {
  const auto store = godwit::ReplicatedStore::open(make_config(lab)).value();
  (void)store->put("plan", "by plane").value();
  (void)store->put("plan", "oops").value();
  undo_last_write(*store);

  (void)store->put("2026/may", "in May").value();
  (void)store->put("2026/june", "in June").value();
  const godwit::WallTime before = std::chrono::system_clock::now();
  std::this_thread::sleep_for(std::chrono::milliseconds(2));  // so that the timestamps differ
  (void)store->put("2026/may", "oops").value();
  (void)store->remove("2026/june").value();
  const bool is_whole = restore_folder(*store, before);

  std::string now;
  for (const char* key : {"plan", "2026/may", "2026/june"}) {
    now += store->get(key).value().body + "\n";
  }
  std::printf("%s", now.c_str());
  return is_whole && now == "by plane\nin May\nin June\n" ? 0 : 1;
}

}  // namespace

int main() { return run_in_scratch_directory(run); }
