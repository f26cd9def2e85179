// Measures C++ library calls as the baseline for bench/python.py.
//
// `calls_bench DIR FILE` prints, in microseconds, the time of a blocking `head` in the fastest
// round and the CPU time per asynchronous `get` with 5,000 in flight. It then prints the upload and
// download rates for FILE in MB/s.
#include <algorithm>
#include <chrono>
#include <cstdio>
#include <filesystem>
#include <latch>
#include <limits>
#include <string>

#include "godwit/replicated_store.h"
#include "support/measure.h"

namespace {

using godwit::test::must;
using godwit::test::seconds_since;
using Clock = std::chrono::steady_clock;

constexpr int kCalls = 500;  // calls per round
constexpr int kCallRounds = 100;
constexpr int kAtOnce = 5'000;
constexpr int kRounds = 5;

/// Returns the CPU seconds per asynchronous get.
double cpu_of_callbacks(godwit::ReplicatedStore& store) {
  const double begin = godwit::test::cpu_seconds();
  for (int round = 0; round < kRounds; ++round) {
    std::latch left(kAtOnce);
    for (int i = 0; i < kAtOnce; ++i) {
      must(store.get_async("k", {}, [&left](const auto&) { left.count_down(); }));
    }
    left.wait();
  }
  return (godwit::test::cpu_seconds() - begin) / (kRounds * kAtOnce);
}

struct File {
  File(const std::string& path, const char* mode) : file(std::fopen(path.c_str(), mode)) {}
  File(File&&) = delete;
  ~File() { (void)std::fclose(file); }
  std::FILE* file;
};

}  // namespace

int main(int argc, char** argv) {
  if (argc != 3) return 2;
  const std::string directory = argv[1];
  const std::string path = argv[2];
  godwit::ReplicationConfig config;
  config.name = "bench";
  config.data_dir = directory + "/data";
  config.primary = {.url = "file://" + directory + "/p", .region = "r"};
  config.targets = {{.name = "t", .url = "memory:t", .region = "r"}};
  const auto store = must(godwit::ReplicatedStore::open(config));
  must(store->pause("t"));
  must(store->put("k", "body"));

  double least = std::numeric_limits<double>::max();
  for (int round = 0; round < kCallRounds; ++round) {
    const auto begin = Clock::now();
    for (int i = 0; i < kCalls; ++i) must(store->head("k"));
    least = std::min(least, seconds_since(begin));
  }
  std::printf("%f\n", least / kCalls * 1e6);

  std::printf("%f\n", cpu_of_callbacks(*store) * 1e6);

  const double megabytes = static_cast<double>(std::filesystem::file_size(path)) / 1e6;
  {
    const File from(path, "rb");
    const auto begin = Clock::now();
    const auto read = [&](std::span<std::byte> into) -> godwit::Result<std::size_t> {
      return std::fread(into.data(), 1, into.size(), from.file);
    };
    must(store->put("large", read, std::filesystem::file_size(path)));
    std::printf("%f\n", megabytes / seconds_since(begin));
  }
  const File into(directory + "/back", "wb");
  const auto begin = Clock::now();
  const auto write = [&](std::span<const std::byte> piece) -> godwit::Result<void> {
    (void)std::fwrite(piece.data(), 1, piece.size(), into.file);
    return {};
  };
  must(store->get("large", write));
  std::printf("%f\n", megabytes / seconds_since(begin));
  return 0;
}
