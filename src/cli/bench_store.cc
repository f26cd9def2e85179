#include <fmt/format.h>

#include <memory>

#include "cli/common/command.h"
#include "cli/store_doctor.h"
#include "world/signal.h"

namespace godwit::cli {
namespace {

/// The measurements for one kind of operation.
struct Phase {
  const char* name;
  std::vector<Duration> latencies;
  Duration elapsed{};
  std::size_t failed = 0;
};

enum class BenchOperation : std::uint8_t { put, get };

class Bench {
 public:
  Bench(Session& session, Store& store, std::string prefix, Bytes size)
      : session_(session), store_(store), prefix_(std::move(prefix)), body_(size, 'g') {}

  asio::awaitable<Phase> run(BenchOperation operation, const BenchArguments& a) {
    Phase phase{operation == BenchOperation::put ? "put" : "get", {}, {}, 0};
    next_ = 0;
    const MonoTime start = session_.world().mono_now();
    TaskGroup group(session_.world().executor());
    for (std::size_t i = 0; i < a.concurrency; ++i) {
      group.spawn(work(operation, a.objects, phase));
    }
    co_await group.join();
    phase.elapsed = session_.world().mono_now() - start;
    co_return phase;
  }

  Task<void> clean_up() {
    ListOptions options;
    options.prefix = prefix_;
    const std::unique_ptr<Listing> listing = store_.list(options);
    const Context cleanup(session_.world());  // not cancelled by Ctrl-C
    for (;;) {
      GODWIT_CO_TRY(const std::vector<ListEntry> page, co_await listing->next(cleanup));
      if (page.empty()) co_return Result<void>();
      for (std::size_t at = 0; at < page.size();) {
        std::vector<std::string> keys;
        while (at < page.size() && keys.size() < store_.capabilities().max_removes) {
          keys.push_back(page[at++].key);
        }
        GODWIT_CO_CHECK(co_await store_.remove(cleanup, keys));
      }
    }
  }

 private:
  asio::awaitable<void> work(BenchOperation operation, std::size_t objects, Phase& phase) {
    while (next_ < objects && session_.context().check()) {
      const std::string key = prefix_ + std::to_string(next_++);
      const MonoTime start = session_.world().mono_now();
      const Result<void> done = co_await perform(operation, key);
      if (done) {
        phase.latencies.push_back(session_.world().mono_now() - start);
      } else if (phase.failed++ == 0) {
        session_.output().error(done.error());
      }
    }
  }

  Task<void> perform(BenchOperation operation, const std::string& key) {
    if (operation == BenchOperation::put) {
      ViewBody body(as_bytes(body_));
      const Upload upload{&body, body_.size()};
      const PutOptions options;
      GODWIT_CO_CHECK(co_await store_.put(session_.context(), key, upload, options));
      co_return Result<void>();
    }
    const GetOptions options;
    GODWIT_CO_TRY(GetResult got, co_await store_.get(session_.context(), key, options));
    GODWIT_CO_CHECK(co_await read_all(*got.body, got.info.size));
    co_return Result<void>();
  }

  Session& session_;
  Store& store_;
  std::string prefix_;
  std::string body_;
  std::size_t next_ = 0;
};

double milliseconds(Duration duration) {
  return std::chrono::duration<double, std::milli>(duration).count();
}

std::string report(Phase& phase, Bytes size) {
  std::ranges::sort(phase.latencies);
  const std::size_t count = phase.latencies.size();
  const auto quantile = [&phase, count](double share) {
    const auto index = static_cast<std::size_t>(share * static_cast<double>(count));
    return count == 0 ? 0.0 : milliseconds(phase.latencies[std::min(index, count - 1)]);
  };
  const double seconds = std::max(std::chrono::duration<double>(phase.elapsed).count(), 1e-9);
  const double rate = static_cast<double>(count) / seconds;
  return fmt::format("{:<4} {:8.0f} obj/s  {:>12}/s  p50 {:7.2f} ms  p99 {:7.2f} ms  {} failed",
                     phase.name, rate,
                     format_bytes(static_cast<Bytes>(rate * static_cast<double>(size))),
                     quantile(0.5), quantile(0.99), phase.failed);
}

}  // namespace

Task<int> run_bench(Session& session, const std::string& location, const BenchArguments& a) {
  GODWIT_CO_TRY(const std::unique_ptr<Store> store, session.open_tree(location, Role::target));
  GODWIT_CO_TRY(const Bytes size, parse_bytes(a.size));
  // Use a random prefix, so that existing objects are never touched.
  const std::string prefix = fmt::format("godwit-bench-{}/", session.world().random());
  Bench bench(session, *store, prefix, size);
  std::size_t failed = 0;
  for (const BenchOperation operation : {BenchOperation::put, BenchOperation::get}) {
    Phase phase = co_await bench.run(operation, a);
    session.output().line(report(phase, size));
    failed += phase.failed;
  }
  GODWIT_CO_CHECK(co_await bench.clean_up());
  GODWIT_CO_CHECK(session.context().check());
  co_return failed > 0 ? kPartial : kDone;
}

}  // namespace godwit::cli
