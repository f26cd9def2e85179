// Two disconnected regions write the same key. In the first run the later write wins, and the
// losing version is restored. In the second run a callback merges both bodies.
#include <algorithm>
#include <cstdio>
#include <semaphore>
#include <set>
#include <sstream>
#include <string>
#include <thread>

#include "godwit/replicated_store.h"
#include "scratch_directory.h"

namespace {

std::set<std::string> lines_of(const std::string& text) {
  std::set<std::string> lines;
  std::istringstream stream(text);
  for (std::string line; std::getline(stream, line);) lines.insert(line);
  return lines;
}

/// Returns the sorted union of the lines of both bodies. Regions merge repeatedly and in any order,
/// so a merger must be commutative, associative and idempotent, byte for byte.
godwit::Result<std::string> merge_lines(const godwit::MergeInput& input) {
  std::set<std::string> lines = lines_of(input.ours.body);
  lines.merge(lines_of(input.theirs.body));
  std::string merged;
  for (const std::string& line : lines) merged += line + "\n";
  return merged;
}

godwit::ReplicationConfig make_config(const std::string& lab) {
  godwit::ReplicationConfig config;
  config.name = "lists";
  config.data_dir = lab + "/data";
  config.region = "sgp1";
  config.topology = godwit::Topology::multi_primary;
  config.replicas = {{.name = "sgp1", .url = "rocksdb://" + lab + "/sgp1", .region = "sgp1"},
                     {.name = "nyc3", .url = "file://" + lab + "/nyc3", .region = "nyc3"}};
  return config;
}

/// Returns true if the merger satisfies the merge laws on some typical bodies.
bool keeps_the_laws() {
  const std::vector<godwit::MergeSide> samples{{.body = "a\nb\n", .version = {.epoch = 1}},
                                               {.body = "b\nc\n", .version = {.epoch = 2}},
                                               {.body = "", .version = {.epoch = 3}}};
  return !godwit::check_merger(merge_lines, samples, "text/plain");
}

/// Writes a conflicting value in each region, and waits until the regions have exchanged them.
void write_in_both(godwit::ReplicatedStore& store) {
  std::counting_semaphore<> seen(0);
  const auto handler = store.on_event([&](const godwit::Event& event) {
    if (event.type == godwit::EventType::write_replicated && event.key == "list") seen.release();
  });
  store.pause("nyc3").value();
  (void)store.put("list", "bread\nsalt\n", {.region = "nyc3"}).value();
  (void)store.put("list", "bread\nwine\n", {.region = "sgp1"}).value();
  store.resume("nyc3").value();
  seen.acquire();
  store.remove_handler(handler.value());
  const auto have_all = [&store] {
    const godwit::GroupStatus status = store.status().value();
    return std::ranges::all_of(status.targets, &godwit::TargetStatus::caught_up);
  };
  while (!have_all()) std::this_thread::sleep_for(std::chrono::milliseconds(10));
}

std::string restore_loser(const std::string& lab) {
  const auto store = godwit::ReplicatedStore::open(make_config(lab)).value();
  write_in_both(*store);
  const auto page = store->review({.kind = godwit::ReviewKind::conflict}).value();
  const godwit::ReviewItem& lost = page.items.at(0);
  std::printf("%s of %s: %s\n", lost.key.c_str(), lost.region.c_str(), lost.reason.c_str());
  store->resolve(lost.id, godwit::ReviewAction::restore).value();
  return store->get("list", {.from = lost.store}).value().body;
}

std::string merge_both(const std::string& lab) {
  godwit::ReplicationConfig config = make_config(lab);
  config.conflict_resolution = godwit::ConflictPolicy::merge;
  config.merger = "lines";
  config.mergers["lines"] = merge_lines;
  const auto store = godwit::ReplicatedStore::open(config).value();
  write_in_both(*store);
  return store->get("list").value().body;
}

int run(const std::string& lab) {
  if (!keeps_the_laws()) return 1;
  const std::string restored = restore_loser(lab + "/restored");
  const std::string merged = merge_both(lab + "/merged");
  std::printf("restored:\n%smerged:\n%s", restored.c_str(), merged.c_str());
  return restored == "bread\nsalt\n" && merged == "bread\nsalt\nwine\n" ? 0 : 1;
}

}  // namespace

int main() { return run_in_scratch_directory(run); }
