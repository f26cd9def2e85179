#pragma once

#include <functional>
#include <memory>

#include "godwit/event_loop.h"
#include "world/dedicated_threads.h"
#include "world/world.h"

namespace godwit {

struct RealWorldOptions {
  /// Maximum number of threads for blocking work (compression, DNS), started on demand. Stores and
  /// catalogs have additional threads of their own (see `Bulkhead`).
  std::size_t blocking_threads = 8;
  /// An event loop thread to run on, which other `RealWorld` objects may share. If null, the thread
  /// that calls `run` runs the event loop.
  std::shared_ptr<EventLoop> loop;
};

/// The production implementation of `World`: real clocks, randomness and disk, one event loop
/// thread, and a bounded thread pool for blocking work.
///
/// The pool's queue has no limit of its own. Callers bound it, with one entry per operation in
/// flight.
class RealWorld final : public World, public DedicatedThreads {
 public:
  explicit RealWorld(const RealWorldOptions& options = {});
  RealWorld(RealWorld&&) = delete;
  ~RealWorld() override;

  /// Runs `main` to completion on the calling thread. Requires that `RealWorldOptions::loop` is
  /// null.
  void run(asio::awaitable<void> main);
  /// Calls `action` on the event loop thread at each SIGINT or SIGTERM while `run` is running.
  void on_interrupt(std::function<void()> action);
  /// Like `on_interrupt`, for SIGHUP.
  void on_hangup(std::function<void()> action);

  [[nodiscard]] WallTime wall_now() override;
  [[nodiscard]] MonoTime mono_now() override;
  [[nodiscard]] std::uint64_t random() override;
  void fill_secure_random(std::span<std::byte> into) override;
  [[nodiscard]] asio::any_io_executor executor() override;
  [[nodiscard]] Task<void> sleep_until(MonoTime deadline, CancelToken cancel) override;
  void post_blocking(std::move_only_function<void()> work) override;
  void post_dedicated(std::move_only_function<void()> work) override;
  void post_io(std::move_only_function<void()> work) override;
  [[nodiscard]] Disk& disk() override;
  [[nodiscard]] std::optional<std::string> environment(const std::string& name) override;
  [[nodiscard]] std::size_t max_open_files() override;

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace godwit
