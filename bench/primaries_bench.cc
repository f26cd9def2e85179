// Benchmarks of a multi-primary group of three RocksDB stores on the local disk:
//
//   primaries_bench put DIR            4 KiB puts at one store, and their copies to the other two
//   primaries_bench repair DIR [KEYS]  a restart with KEYS keys, and a store that misses 10,000
//
// DIR must be empty. KEYS defaults to 1,000,000.
#include <algorithm>
#include <array>
#include <cstdio>
#include <semaphore>
#include <string>
#include <thread>

#include "godwit/replicated_store.h"
#include "support/measure.h"

namespace godwit {
namespace {

using Clock = std::chrono::steady_clock;
using test::cpu_seconds;
using test::must;
using test::seconds_since;

constexpr std::array<const char*, 3> kRegions = {"sgp1", "nyc3", "fra1"};
constexpr int kWriters = 256;
constexpr int kPuts = 100'000;
constexpr int kDiffering = 10'000;
constexpr std::size_t kBody = 4096;

std::string key_of(std::uint64_t number) {
  std::array<char, 40> text{};
  std::snprintf(text.data(), text.size(), "photos/%03u/%010llu.jpg",
                static_cast<unsigned>(number * 7919 % 1000),
                static_cast<unsigned long long>(number));
  return text.data();
}

/// Measures the interval from construction to `print`.
class Stretch {
 public:
  void print(const char* what, double count) const {
    const double seconds = seconds_since(begin_);
    std::printf("%-34s %10.0f /s %9.3f s %7.2f cpu-us each %7.1f MiB resident\n", what,
                count / seconds, seconds, (cpu_seconds() - cpu_) / count * 1e6,
                test::resident_mib());
    std::fflush(stdout);
  }

 private:
  Clock::time_point begin_ = Clock::now();
  double cpu_ = cpu_seconds();
};

std::unique_ptr<ReplicatedStore> open_group(const std::string& directory) {
  ReplicationConfig config;
  config.name = "g";
  config.data_dir = directory + "/data";
  config.region = kRegions[0];
  config.topology = Topology::multi_primary;
  for (const std::string region : kRegions) {
    config.replicas.push_back(
        {.name = region, .url = "rocksdb://" + directory + "/" + region, .region = region});
  }
  return must(ReplicatedStore::open(config));
}

/// Writes `count` objects of `size` bytes below `prefix`, with kWriters puts in flight.
void put_all(ReplicatedStore& group, const std::string& prefix, std::uint64_t count,
             std::size_t size) {
  // The callbacks share the semaphore, because the last one may outlive this call.
  const auto free_writers = std::make_shared<std::counting_semaphore<kWriters>>(kWriters);
  for (std::uint64_t i = 0; i < count; ++i) {
    free_writers->acquire();
    must(group.put_async(prefix + key_of(i), std::string(size, 'g'), {},
                         [free_writers](Result<Receipt> written) {
                           must(std::move(written));
                           free_writers->release();
                         }));
  }
  for (int i = 0; i < kWriters; ++i) free_writers->acquire();
}

/// Waits until all stores have been contacted and the replicas are in sync.
void until_equal(ReplicatedStore& group) {
  const auto is_well = [](const TargetStatus& store) {
    return store.caught_up && store.health == Health::healthy;
  };
  while (!std::ranges::all_of(must(group.status()).targets, is_well))
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
}

void measure_puts(const std::string& directory) {
  const auto group = open_group(directory);
  until_equal(*group);
  for (const char* const region : {"nyc3", "fra1"}) must(group->pause(region));
  const Stretch writing;
  put_all(*group, "", kPuts, kBody);
  writing.print("group, replication paused", kPuts);
  const Stretch following;
  for (const char* const region : {"nyc3", "fra1"}) must(group->resume(region));
  until_equal(*group);
  following.print("copies to the other two stores", 2 * kPuts);
  must(group->close());
}

void measure_repair(const std::string& directory, std::uint64_t count) {
  auto group = open_group(directory);
  const Stretch filling;
  put_all(*group, "", count, 1);
  until_equal(*group);
  filling.print("three stores filled", static_cast<double>(count));
  must(group->close());
  group.reset();
  const Stretch opening;
  group = open_group(directory);
  opening.print("opened", 1);
  const Stretch comparing;
  until_equal(*group);
  comparing.print("comparison of equal catalogs", 1);
  must(group->pause("fra1"));
  put_all(*group, "new/", kDiffering, kBody);
  const Stretch repairing;
  must(group->resume("fra1"));
  until_equal(*group);
  repairing.print("repair of 10,000 differences", kDiffering);
  must(group->close());
}

}  // namespace
}  // namespace godwit

int main(int count, char** words) {
  const std::vector<std::string> arguments(words + 1, words + count);
  if (arguments.size() < 2 || (arguments[0] != "put" && arguments[0] != "repair")) {
    std::fprintf(stderr, "usage: primaries_bench put|repair DIR [KEYS]\n");
    return 2;
  }
  const std::uint64_t keys = arguments.size() > 2 ? std::stoull(arguments[2]) : 1'000'000;
  if (arguments[0] == "put") godwit::measure_puts(arguments[1]);
  if (arguments[0] == "repair") godwit::measure_repair(arguments[1], keys);
}
