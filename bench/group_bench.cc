// Measures the overhead of a group over a bare store. PRIMARY and TARGET are URLs of empty stores,
// and DIR is an empty directory.
//
// `group_bench put PRIMARY TARGET DIR [PUTS]` makes PUTS (4,000) durable puts of 4 KiB, four times
// with the same number of writers: directly to PRIMARY, through a group with TARGET paused, through
// the group with TARGET active, and directly again.
//
// `group_bench lag PRIMARY TARGET DIR [RATE [KIB [large]]]` makes RATE (150) puts of KIB (64) per
// second and a tenth as many deletes, and measures the time from acknowledgement to arrival at
// TARGET. With `large`, a 512 MiB object is replicated concurrently.
//
// `group_bench turns PRIMARY DIR` runs a group without targets for gateway.py. For each number N on
// standard input, it makes N puts of 4 KiB and prints a line in the format of s3_load.
#include <array>
#include <atomic>
#include <condition_variable>
#include <cstdio>
#include <filesystem>
#include <iostream>
#include <mutex>
#include <semaphore>
#include <thread>
#include <unordered_map>

#include "godwit/replicated_store.h"
#include "http/client.h"
#include "kv/rocks_engine.h"
#include "store/file/file_store.h"
#include "store/layers/layers.h"
#include "store/registry.h"
#include "store/rocksdb/rocks_store.h"
#include "store/s3/s3_store.h"
#include "support/measure.h"
#include "world/real/real_world.h"
#include "world/signal.h"

namespace godwit {
namespace {

using Clock = std::chrono::steady_clock;
using test::cpu_seconds;
using test::Latencies;
using test::must;
using test::seconds_since;

constexpr int kWriters = 16;
constexpr std::size_t kSmall = 4096;

int all_puts = 4000;  // puts per run; set at startup

std::string key_of(int number) {
  std::array<char, 32> text{};
  std::snprintf(text.data(), text.size(), "%02d/%08d", number % 64, number);
  return text.data();
}

struct Measured {
  double per_second = 0;
  double p50 = 0;
  double p99 = 0;
  double cpu = 0;
};

Measured print(const char* what, Clock::time_point begin, double cpu, const Latencies& latencies,
               const Measured* bare) {
  Measured now{.per_second = all_puts / seconds_since(begin),
               .p50 = latencies.milliseconds(0.5),
               .p99 = latencies.milliseconds(0.99),
               .cpu = (cpu_seconds() - cpu) / all_puts * 1e3};
  std::printf("%-26s %8.0f puts/s  p50 %6.2f  p99 %6.2f ms  %.3f cpu-ms each", what, now.per_second,
              now.p50, now.p99, now.cpu);
  if (bare != nullptr) {
    std::printf("   %.2f x the rate, %.2f x p50, %.2f x p99", now.per_second / bare->per_second,
                now.p50 / bare->p50, now.p99 / bare->p99);
  }
  std::printf("\n");
  std::fflush(stdout);
  return now;
}

// The bare store.

struct Bare {
  World& world;
  Store& store;
  std::string prefix;
  int next = 0;
  Latencies latencies;
};

asio::awaitable<void> put_bare(Bare& bare) {
  const std::string bytes(kSmall, 'b');
  const Context context(bare.world);
  while (bare.next < all_puts) {
    const std::string key = bare.prefix + key_of(bare.next++);
    ViewBody body(as_bytes(bytes));
    const Upload upload{.body = &body, .size = bytes.size()};
    const PutOptions options;
    const auto begin = Clock::now();
    must(co_await bare.store.put(context, key, upload, options));
    bare.latencies.add(Clock::now() - begin);
  }
}

/// Measures puts to the bare store, and compares the result with `before` if given.
asio::awaitable<void> put_all_bare(World& world, std::string url, std::string prefix,
                                   const Measured* before, Measured& measured) {
  auto client = http::make_client(world, {});
  kv::RocksEngine engine;
  StoreRegistry registry;
  registry.add(s3::s3_scheme(*client));
  registry.add(file::file_scheme());
  registry.add(rocks::rocksdb_scheme(engine));
  StoreSpec spec = must(parse_store_url(url, std::filesystem::current_path().string()));
  if (spec.scheme != "s3") spec.options["missing"] = "empty";
  const LayerOptions layers;
  const auto store = with_layers(must(registry.open(world, spec)), layers);
  Bare bare{.world = world, .store = *store, .prefix = std::move(prefix)};
  const auto begin = Clock::now();
  const double cpu = cpu_seconds();
  {
    TaskGroup group(world.executor());
    for (int i = 0; i < kWriters; ++i) group.spawn(put_bare(bare));
    co_await group.join();
  }
  measured = print("store only", begin, cpu, bare.latencies, before);
  must(co_await store->close());
  must(co_await client->close());
}

// Through a group.

std::unique_ptr<ReplicatedStore> open_group(const std::array<std::string, 3>& places) {
  ReplicationConfig config;
  config.name = "bench";
  config.data_dir = places[2] + "/data";
  config.primary = {.name = "primary", .url = places[0], .region = "here"};
  config.targets = {{.name = "target", .url = places[1], .region = "there"}};
  return must(ReplicatedStore::open(config));
}

void wait_until_caught_up(ReplicatedStore& store) {
  while (!must(store.status()).targets.front().caught_up) {
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
  }
}

/// Concurrent writers, each of which starts its next put from the previous put's callback.
class Chains {
 public:
  Chains(ReplicatedStore& store, std::string prefix) : store_(store), prefix_(std::move(prefix)) {}

  /// Blocks until all puts have completed.
  void run() {
    for (int i = 0; i < kWriters; ++i) put_next();
    for (int i = 0; i < kWriters; ++i) ended_.acquire();
  }
  [[nodiscard]] const Latencies& latencies() const { return latencies_; }

 private:
  void put_next() {
    const int number = next_++;
    if (number >= all_puts) {
      ended_.release();
      return;
    }
    const auto begin = Clock::now();
    must(store_.put_async(prefix_ + key_of(number), bytes_, {},
                          [this, begin](Result<Receipt> receipt) {
                            must(std::move(receipt));
                            latencies_.add(Clock::now() - begin);
                            put_next();
                          }));
  }

  ReplicatedStore& store_;
  const std::string prefix_;
  const std::string bytes_ = std::string(kSmall, 'g');
  std::atomic<int> next_ = 0;
  Latencies latencies_;  // accessed on the engine's thread
  std::counting_semaphore<> ended_{0};
};

void put_through(ReplicatedStore& store, const char* what, const std::string& prefix,
                 const Measured& bare) {
  Chains chains(store, prefix);
  const auto begin = Clock::now();
  const double cpu = cpu_seconds();
  chains.run();
  print(what, begin, cpu, chains.latencies(), &bare);
}

Measured put_bare_into(const std::string& place, const std::string& prefix,
                       const Measured* before) {
  Measured bare;
  RealWorld world;
  world.run(put_all_bare(world, place, prefix, before, bare));
  return bare;
}

/// Waits for the store's background work to finish after the last put.
void rest() { std::this_thread::sleep_for(std::chrono::seconds(2)); }

void measure_puts(const std::array<std::string, 3>& places) {
  const Measured bare = put_bare_into(places[0], "bare/", nullptr);
  const auto store = open_group(places);
  wait_until_caught_up(*store);
  must(store->pause("target"));
  rest();
  put_through(*store, "group, target paused", "paused/", bare);
  must(store->resume("target"));
  wait_until_caught_up(*store);
  rest();
  put_through(*store, "group, target live", "live/", bare);
  wait_until_caught_up(*store);
  must(store->close(std::chrono::seconds(0)));
  rest();
  // Measure the bare store again, because the added objects may have slowed it down.
  (void)put_bare_into(places[0], "again/", &bare);
}

void put_in_turns(const std::string& primary, const std::string& directory) {
  ReplicationConfig config;
  config.name = "bench";
  config.data_dir = directory + "/data";
  config.primary = {.name = "primary", .url = primary, .region = "here"};
  const auto store = must(ReplicatedStore::open(config));
  for (int turn = 0; std::cin >> all_puts; ++turn) {
    Chains chains(*store, std::to_string(turn) + "/");
    const auto begin = Clock::now();
    chains.run();
    std::printf("%d %.6f %.6f %.6f %zu\n", all_puts, seconds_since(begin),
                chains.latencies().milliseconds(0.5) / 1e3,
                chains.latencies().milliseconds(0.99) / 1e3,
                static_cast<std::size_t>(all_puts) * kSmall);
    std::fflush(stdout);
  }
  must(store->close(std::chrono::seconds(0)));
}

/// Records when writes were acknowledged, and the time from then until their arrival.
class Arrivals {
 public:
  void acknowledged(const std::string& key) {
    const std::lock_guard lock(mutex_);
    written_[key] = Clock::now();
  }
  void arrived(const std::string& key) {
    const std::lock_guard lock(mutex_);
    const auto found = written_.find(key);
    if (found == written_.end()) return;
    latencies_.add(Clock::now() - found->second);
    written_.erase(found);
    ++count_;
  }
  void print(const char* what) const {
    std::printf("%-26s %d arrived, lag p50 %.1f  p99 %.1f  max %.1f ms\n", what, count_,
                latencies_.milliseconds(0.5), latencies_.milliseconds(0.99),
                latencies_.milliseconds(0.999999));
  }

 private:
  std::mutex mutex_;
  std::unordered_map<std::string, Clock::time_point> written_;
  Latencies latencies_;
  int count_ = 0;
};

void measure_lag(const std::array<std::string, 3>& places, double rate, Bytes size,
                 const std::string& how) {
  constexpr double kSeconds = 20;
  const auto store = open_group(places);
  wait_until_caught_up(*store);
  Arrivals puts;
  Arrivals removals;
  const auto handler = must(store->on_event([&](const Event& event) {
    if (event.type != EventType::write_replicated) return;
    (event.key.starts_with("gone/") ? removals : puts).arrived(event.key);
  }));
  const std::string bytes(size, 'l');
  constexpr int kBefore = 200;
  for (int i = 0; i < kBefore; ++i) must(store->put("gone/" + key_of(i), "x"));
  wait_until_caught_up(*store);
  if (how == "large") must(store->put("large", std::string(512 * kMiB, 'L')));
  const auto begin = Clock::now();
  const int count = static_cast<int>(rate * kSeconds);
  for (int i = 0; i < count; ++i) {
    std::this_thread::sleep_until(begin + std::chrono::duration<double>(i / rate));
    const std::string key = "put/" + key_of(i);
    must(store->put_async(key, bytes, {}, [&puts, key](Result<Receipt> receipt) {
      must(std::move(receipt));
      puts.acknowledged(key);
    }));
    if (i % 10 != 0 || i / 10 >= kBefore) continue;
    const std::string old = "gone/" + key_of(i / 10);
    must(store->remove_async(old, {}, [&removals, old](Result<Receipt> receipt) {
      must(std::move(receipt));
      removals.acknowledged(old);
    }));
  }
  if (how == "large" && store->head("large", {.from = "target"})) {
    std::printf("the large object arrived too early: use a slower link to the target\n");
  }
  std::this_thread::sleep_for(std::chrono::seconds(1));  // let the last calls complete
  wait_until_caught_up(*store);
  store->remove_handler(handler);
  puts.print(("puts of " + std::to_string(size / kKiB) + " KiB").c_str());
  removals.print("removals");
  must(store->close(std::chrono::seconds(0)));
}

}  // namespace
}  // namespace godwit

int main(int count, char** words) {
  const std::vector<std::string> arguments(words + 1, words + count);
  if (arguments.size() == 3 && arguments[0] == "turns") {
    godwit::put_in_turns(arguments[1], arguments[2]);
    return 0;
  }
  if (arguments.size() < 4) {
    std::fprintf(stderr,
                 "usage: group_bench put|lag PRIMARY TARGET DIR [PUTS | RATE [KIB [large]]]\n"
                 "       group_bench turns PRIMARY DIR\n");
    return 2;
  }
  const std::array<std::string, 3> places{arguments[1], arguments[2], arguments[3]};
  const auto number = [&](std::size_t at, int otherwise) {
    return arguments.size() > at ? std::stoi(arguments[at]) : otherwise;
  };
  if (arguments[0] == "put") {
    godwit::all_puts = number(4, godwit::all_puts);
    godwit::measure_puts(places);
  } else {
    const godwit::Bytes size = static_cast<godwit::Bytes>(number(5, 64)) * godwit::kKiB;
    godwit::measure_lag(places, number(4, 150), size, arguments.size() > 6 ? arguments[6] : "");
  }
}
