#include "world/real/real_world.h"

#include <sys/resource.h>

#include <array>
#include <boost/asio/io_context.hpp>
#include <boost/asio/redirect_error.hpp>
#include <boost/asio/signal_set.hpp>
#include <boost/asio/steady_timer.hpp>
#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <exception>

#include "world/real/blocking_pool.h"
#include "world/real/event_loop.h"
#include "world/real/real_clock.h"
#include "world/real/real_disk.h"
#include "world/real/system.h"

namespace godwit {
namespace {

/// A last resort against exhausting the system. Each `Bulkhead` has a much lower limit of its own.
constexpr std::size_t kMaxDedicatedThreads = 4096;

}  // namespace

struct RealWorld::Impl {
  explicit Impl(const RealWorldOptions& options)
      : loop(options.loop),
        own(1),
        io(loop ? loop->io() : own),
        signals(io),
        hangups(io),
        blocking(options.blocking_threads),
        dedicated(kMaxDedicatedThreads) {}

  /// Calls `action` for each signal in `set`. `action` must outlive the run.
  static void wait_for_signal(asio::signal_set& set, std::function<void()>& action) {
    set.async_wait([&set, &action](const boost::system::error_code& error, int) {
      if (error) return;
      action();
      wait_for_signal(set, action);
    });
  }

  std::shared_ptr<EventLoop> loop;
  asio::io_context own;
  asio::io_context& io;
  asio::signal_set signals;
  asio::signal_set hangups;
  RealDisk disk;
  std::array<std::uint64_t, 32> random_numbers{};  ///< fetched together, to save system calls
  std::size_t random_left = 0;
  std::function<void()> interrupted;
  std::function<void()> hung_up;
  // The pools are declared last, because queued work may use the other members.
  BlockingPool blocking;
  BlockingPool dedicated;
  std::optional<BlockingPool> io_threads;  ///< created by the first job
};

RealWorld::RealWorld(const RealWorldOptions& options) : impl_(std::make_unique<Impl>(options)) {
  // A write to a closed connection must fail with EPIPE instead of killing the process.
  std::signal(SIGPIPE, SIG_IGN);
}

RealWorld::~RealWorld() = default;

void RealWorld::run(asio::awaitable<void> main) {
  std::exception_ptr bug;
  bool ended = false;
  asio::co_spawn(impl_->io, std::move(main), [&](std::exception_ptr thrown) {
    bug = std::move(thrown);
    ended = true;
    impl_->signals.cancel();
    impl_->hangups.cancel();
    impl_->io.stop();
  });
  impl_->io.restart();
  const auto alive = asio::make_work_guard(impl_->io);
  while (!ended) impl_->io.run();
  if (bug) std::rethrow_exception(bug);
}

void RealWorld::on_interrupt(std::function<void()> action) {
  impl_->interrupted = std::move(action);
  impl_->signals.add(SIGINT);
  impl_->signals.add(SIGTERM);
  Impl::wait_for_signal(impl_->signals, impl_->interrupted);
}

void RealWorld::on_hangup(std::function<void()> action) {
  impl_->hung_up = std::move(action);
  impl_->hangups.add(SIGHUP);
  Impl::wait_for_signal(impl_->hangups, impl_->hung_up);
}

WallTime RealWorld::wall_now() { return system_time(); }

MonoTime RealWorld::mono_now() { return real_mono_now(); }

// Clients see these numbers in upload and request IDs, so the numbers must be unpredictable.
std::uint64_t RealWorld::random() {
  if (impl_->random_left == 0) {
    fill_secure_random(std::as_writable_bytes(std::span(impl_->random_numbers)));
    impl_->random_left = impl_->random_numbers.size();
  }
  return impl_->random_numbers.at(--impl_->random_left);
}

void RealWorld::fill_secure_random(std::span<std::byte> into) { fill_from_system_random(into); }

asio::any_io_executor RealWorld::executor() { return impl_->io.get_executor(); }

Task<void> RealWorld::sleep_until(MonoTime deadline, CancelToken cancel) {
  asio::steady_timer timer(impl_->io,
                           std::chrono::steady_clock::time_point(deadline.time_since_epoch()));
  const CancelRegistration registration = cancel.on_cancel([&timer] { timer.cancel(); });
  if (cancel.cancelled()) co_return cancellation();
  boost::system::error_code error;
  co_await timer.async_wait(asio::redirect_error(asio::use_awaitable, error));
  if (error) co_return cancellation();
  co_return Result<void>();
}

void RealWorld::post_blocking(std::move_only_function<void()> work) {
  impl_->blocking.post(std::move(work));
}

void RealWorld::post_dedicated(std::move_only_function<void()> work) {
  impl_->dedicated.post(std::move(work));
}

void RealWorld::post_io(std::move_only_function<void()> work) {
  if (!impl_->io_threads) impl_->io_threads.emplace(RealThread::hardware_threads());
  impl_->io_threads->post(std::move(work));
}

Disk& RealWorld::disk() { return impl_->disk; }

std::size_t RealWorld::max_open_files() {
  rlimit limit{};
  return ::getrlimit(RLIMIT_NOFILE, &limit) == 0 ? limit.rlim_cur : 0;
}

std::optional<std::string> RealWorld::environment(const std::string& name) {
  const char* value = std::getenv(name.c_str());
  return value == nullptr ? std::nullopt : std::optional<std::string>(value);
}

}  // namespace godwit
