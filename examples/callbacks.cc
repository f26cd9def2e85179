// Issues 100 concurrent writes from one thread, then streams a large object in and out.
#include <algorithm>
#include <atomic>
#include <cstdio>
#include <latch>
#include <span>
#include <string>

#include "godwit/replicated_store.h"
#include "scratch_directory.h"

namespace {

constexpr int kWrites = 100;
constexpr std::size_t kLarge = 20'000'000;

godwit::ReplicationConfig make_config(const std::string& lab) {
  godwit::ReplicationConfig config;
  config.name = "events";
  config.data_dir = lab + "/data";
  config.primary = {.name = "sgp1", .url = "rocksdb://" + lab + "/sgp1", .region = "sgp1"};
  config.targets = {{.name = "nyc3", .url = "file://" + lab + "/nyc3", .region = "nyc3"}};
  return config;
}

int write_concurrently(godwit::ReplicatedStore& store) {
  std::latch done(kWrites);
  std::atomic<int> failed = 0;
  for (int i = 0; i < kWrites; ++i) {
    // Runs once on the engine's thread, so it must be quick and must not block.
    const auto callback = [&](const godwit::Result<godwit::Receipt>& receipt) {
      if (!receipt) ++failed;
      done.count_down();
    };
    const auto begun = store.put_async("key-" + std::to_string(i), "body", {}, callback);
    if (!begun) callback(std::unexpected(begun.error()));  // the store is overloaded or closed
  }
  done.wait();
  return failed;
}

void write_in_pieces(godwit::ReplicatedStore& store) {
  std::size_t left = kLarge;
  const auto source = [&](std::span<std::byte> into) -> godwit::Result<std::size_t> {
    const std::size_t count = std::min(into.size(), left);
    std::ranges::fill(into.first(count), std::byte{'x'});
    left -= count;
    return count;  // returning 0 ends the body
  };
  (void)store.put("large", source).value();
}

godwit::Bytes read_in_pieces(godwit::ReplicatedStore& store) {
  godwit::Bytes total = 0;
  const auto sink = [&](std::span<const std::byte> piece) -> godwit::Result<void> {
    total += piece.size();  // runs on the calling thread
    return {};
  };
  (void)store.get("large", sink).value();
  return total;
}

int run(const std::string& lab) {
  const auto store = godwit::ReplicatedStore::open(make_config(lab)).value();
  const int failed = write_concurrently(*store);
  write_in_pieces(*store);
  const godwit::Bytes total = read_in_pieces(*store);
  std::printf("%d of %d failed; %llu bytes\n", failed, kWrites,
              static_cast<unsigned long long>(total));
  return failed == 0 && total == kLarge ? 0 : 1;
}

}  // namespace

int main() { return run_in_scratch_directory(run); }
