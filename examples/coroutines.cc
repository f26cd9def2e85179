// Awaits godwit's calls from plain C++20 coroutines, on an event loop of 20 lines. Any coroutine
// library can take the place of `Loop` and `Detached`. For Asio, see coroutine_server.cc.
#include <condition_variable>
#include <coroutine>
#include <deque>
#include <exception>
#include <iostream>
#include <mutex>
#include <stop_token>
#include <string>

#include "godwit/async.h"
#include "godwit/replicated_store.h"
#include "scratch_directory.h"

namespace {

class Loop {
 public:
  void post(godwit::Continuation next) {
    const std::scoped_lock lock(mutex_);
    queue_.push_back(std::move(next));
    filled_.notify_one();
  }
  void run_one() {
    std::unique_lock lock(mutex_);
    filled_.wait(lock, [this] { return !queue_.empty(); });
    godwit::Continuation next = std::move(queue_.front());
    queue_.pop_front();
    lock.unlock();
    next();
  }

 private:
  std::mutex mutex_;
  std::condition_variable filled_;
  std::deque<godwit::Continuation> queue_;
};

/// A coroutine that starts at once, and that nobody awaits.
struct Detached {
  struct promise_type {
    Detached get_return_object() { return {}; }
    std::suspend_never initial_suspend() { return {}; }
    std::suspend_never final_suspend() noexcept { return {}; }
    void return_void() {}
    void unhandled_exception() { std::terminate(); }
  };
};

struct Counts {
  int stored = 0;
  int cancelled = 0;
  int ended = 0;
};

Detached save(Loop& loop, godwit::ReplicatedStore& store, std::string key, std::stop_token stop,
              Counts& counts) {
  const godwit::Scheduler on_loop = [&](godwit::Continuation next) { loop.post(std::move(next)); };
  const auto receipt =
      co_await godwit::async_on(on_loop, [&] { return store.put(key, "1"); }, stop);
  // The coroutine continues on the loop's thread, so the counts need no lock.
  if (receipt) ++counts.stored;
  if (!receipt && receipt.error().code() == godwit::Code::cancelled) ++counts.cancelled;
  ++counts.ended;
}

int run(const std::string& lab) {
  godwit::ReplicationConfig config;
  config.name = "orders";
  config.data_dir = lab + "/data";
  config.primary = {.name = "sgp1", .url = "rocksdb://" + lab + "/sgp1", .region = "sgp1"};
  config.targets = {{.name = "nyc3", .url = "rocksdb://" + lab + "/nyc3", .region = "nyc3"}};
  Loop loop;
  const auto store = godwit::ReplicatedStore::open(config).value();

  Counts counts;
  for (int i = 0; i < 100; ++i) save(loop, *store, "order-" + std::to_string(i), {}, counts);
  std::stop_source change_of_mind;
  save(loop, *store, "mistake", change_of_mind.get_token(), counts);
  change_of_mind.request_stop();
  while (counts.ended < 101) loop.run_one();

  std::cout << counts.stored << " stored and " << counts.cancelled << " cancelled, on one thread\n";
  return counts.stored == 100 && counts.cancelled == 1 ? 0 : 1;
}

}  // namespace

int main() { return run_in_scratch_directory(run); }
