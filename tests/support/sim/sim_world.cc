#include "support/sim/sim_world.h"

#include <boost/asio/io_context.hpp>
#include <exception>
#include <map>
#include <random>
#include <utility>

#include "support/sim/sim_disk.h"
#include "world/signal.h"

namespace godwit {
namespace {

/// The simulated wall clock starts at 2026-01-01.
constexpr WallTime kEpoch{std::chrono::sys_days{std::chrono::year(2026) / 1 / 1}};

}  // namespace

struct SimWorld::Impl {
  explicit Impl(std::uint64_t seed)
      : generator(seed), disk([this] { return draw(); }, [this] { return wall(); }) {}

  std::uint64_t draw() {
    const std::uint64_t drawn = generator();
    add_to_trace(drawn);
    return drawn;
  }
  [[nodiscard]] WallTime wall() const { return kEpoch + ahead + now.time_since_epoch(); }

  /// Runs at most `limit` ready handlers, because handlers can loop forever without time advancing.
  std::uint64_t run_ready(std::uint64_t limit) {
    io.restart();
    std::uint64_t done = 0;
    while (done < limit && io.poll_one() > 0) ++done;
    return done;
  }

  void add_to_trace(std::uint64_t value) {
    // An FNV-1a hash step, applied to a 64-bit word instead of a byte.
    trace = (trace ^ value) * 0x100000001b3ULL;
  }

  asio::io_context io{1};
  MonoTime now{};
  Duration ahead{};
  std::mt19937_64 generator;
  /// Timers, ordered by due time and then by arrival.
  std::map<std::pair<MonoTime, std::uint64_t>, std::move_only_function<void()>> due;
  std::uint64_t arrived = 0;
  std::uint64_t trace = 0xcbf29ce484222325ULL;
  SimDisk disk;
};

SimWorld::SimWorld(std::uint64_t seed) : impl_(std::make_unique<Impl>(seed)) {}
SimWorld::~SimWorld() = default;

bool SimWorld::run(asio::awaitable<void> main, std::uint64_t max_events) {
  std::exception_ptr bug;
  bool ended = false;
  asio::co_spawn(impl_->io, std::move(main), [&](std::exception_ptr thrown) {
    bug = std::move(thrown);
    ended = true;
  });
  for (std::uint64_t events = 0; !ended && events < max_events;) {
    const std::uint64_t done = impl_->run_ready(max_events - events);
    events += done;
    impl_->add_to_trace(done);
    if (done > 0 || ended) continue;
    if (impl_->due.empty()) break;
    auto next = impl_->due.extract(impl_->due.begin());
    impl_->now = std::max(impl_->now, next.key().first);
    impl_->add_to_trace(static_cast<std::uint64_t>(impl_->now.time_since_epoch().count()));
    next.mapped()();
  }
  if (bug) std::rethrow_exception(bug);
  return ended;
}

std::uint64_t SimWorld::trace() const { return impl_->trace; }
void SimWorld::set_wall_clock(Duration ahead) { impl_->ahead = ahead; }
WallTime SimWorld::wall_now() { return impl_->wall(); }
MonoTime SimWorld::mono_now() { return impl_->now; }

std::uint64_t SimWorld::random() { return impl_->draw(); }

void SimWorld::fill_secure_random(std::span<std::byte> into) {
  for (std::byte& b : into) b = static_cast<std::byte>(impl_->draw());
}

asio::any_io_executor SimWorld::executor() { return impl_->io.get_executor(); }

Task<void> SimWorld::sleep_until(MonoTime deadline, CancelToken cancel) {
  if (cancel.cancelled()) co_return cancellation();
  Signal woken(executor());
  const auto timer_key = std::pair(deadline, impl_->arrived++);
  impl_->due.emplace(timer_key, [&woken] { woken.notify_all(); });
  bool cancelled = false;
  const CancelRegistration registration = cancel.on_cancel([&] {
    cancelled = true;
    impl_->due.erase(timer_key);
    woken.notify_all();
  });
  co_await woken.wait();
  if (cancelled) co_return cancellation();
  co_return Result<void>();
}

// A random delay lets later work overtake earlier work.
void SimWorld::post_blocking(std::move_only_function<void()> work) {
  const Duration longest = impl_->disk.longest_delay();
  if (longest == Duration::zero()) {
    asio::post(impl_->io, std::move(work));
    return;
  }
  const Duration delay(impl_->draw() % static_cast<std::uint64_t>(longest.count()));
  impl_->due.emplace(std::pair(impl_->now + delay, impl_->arrived++), std::move(work));
}

SimDisk& SimWorld::disk() { return impl_->disk; }

std::optional<std::string> SimWorld::environment(const std::string&) { return std::nullopt; }

}  // namespace godwit
