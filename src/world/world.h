#pragma once

#include <boost/asio/any_io_executor.hpp>
#include <boost/asio/associated_executor.hpp>
#include <boost/asio/async_result.hpp>
#include <boost/asio/awaitable.hpp>
#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include "world/cancel.h"
#include "world/task.h"
#include "world/time.h"

namespace godwit {

class Disk;

/// The interface to all sources of nondeterminism: time, randomness, threads, disk, environment.
///
/// The engine reaches these only through a World, so the same code runs in production
/// (`world/real/`) and in a seeded simulation (`tests/support/sim/`). The network has its own
/// interface, `http::Transport`. Each World has one executor: the event loop thread, or "engine
/// executor". Code runs there serially and needs no locks. Only `run_blocking` work runs on other
/// threads.
class World {
 public:
  virtual ~World() = default;

  [[nodiscard]] virtual WallTime wall_now() = 0;
  [[nodiscard]] virtual MonoTime mono_now() = 0;
  /// Returns 64 uniformly random bits, derived from the seed in a simulation.
  [[nodiscard]] virtual std::uint64_t random() = 0;
  /// Fills `into` with cryptographically secure random bytes, for example for key salts. Derived
  /// from the seed in a simulation.
  virtual void fill_secure_random(std::span<std::byte> into) = 0;
  [[nodiscard]] virtual asio::any_io_executor executor() = 0;
  /// Sleeps until `deadline`. Fails early with Code::cancelled.
  [[nodiscard]] virtual Task<void> sleep_until(MonoTime deadline, CancelToken cancel) = 0;
  /// Queues `work` on the bounded blocking pool, in FIFO order.
  virtual void post_blocking(std::move_only_function<void()> work) = 0;
  [[nodiscard]] virtual Disk& disk() = 0;
  [[nodiscard]] virtual std::optional<std::string> environment(const std::string& name) = 0;
  /// Returns how many files and connections the process may have open.
  [[nodiscard]] virtual std::size_t max_open_files() { return SIZE_MAX; }
  /// Records that the named rare code path was taken. Simulations count these calls as coverage.
  virtual void mark(std::string_view /*path*/) {}
};

/// Runs `work` on the blocking thread pool and returns its result. Does not block the event loop.
/// Cancellation does not interrupt `work`, so keep the work short.
template <class F>
[[nodiscard]] asio::awaitable<std::invoke_result_t<F&>> run_blocking(World& world, F work) {
  using R = std::invoke_result_t<F&>;
  auto start = [](auto handler, World* where, F job) {
    auto executor = asio::get_associated_executor(handler, where->executor());
    auto guard = asio::make_work_guard(executor);
    where->post_blocking([job = std::optional<F>(std::move(job)), handler = std::move(handler),
                          guard = std::move(guard)]() mutable {
      auto result = (*job)();
      // Destroy the job's captures before the caller resumes.
      job.reset();
      asio::post(guard.get_executor(),
                 [handler = std::move(handler), result = std::move(result)]() mutable {
                   std::move(handler)(std::move(result));
                 });
    });
  };
  co_return co_await asio::async_initiate<decltype(asio::use_awaitable), void(R)>(
      std::move(start), asio::use_awaitable, &world, std::move(work));
}

}  // namespace godwit
