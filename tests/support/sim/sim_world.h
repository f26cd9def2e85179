#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "support/sim/sim_disk.h"
#include "world/world.h"

namespace godwit {

/// A simulated clock, scheduler and random source: two runs with the same seed are identical. When
/// all tasks are idle, time jumps to the next timer. Blocking work runs as an ordinary event.
///
/// Uses one thread, no real clock and no system calls. The disk is in memory (sim_disk.h).
class SimWorld final : public World {
 public:
  explicit SimWorld(std::uint64_t seed);
  SimWorld(SimWorld&&) = delete;
  ~SimWorld() override;

  static constexpr std::uint64_t kMaxSimEvents = 50'000'000;
  /// Runs `main` to completion. Returns false on deadlock (no runnable task and no timer) or after
  /// `max_events` events, which indicates a busy loop.
  [[nodiscard]] bool run(asio::awaitable<void> main, std::uint64_t max_events = kMaxSimEvents);
  /// Returns a hash of all events so far: their order, their times and the random numbers drawn.
  [[nodiscard]] std::uint64_t trace() const;

  /// Sets the wall clock's offset, which may be negative. The monotonic clock is unaffected.
  void set_wall_clock(Duration ahead);

  [[nodiscard]] WallTime wall_now() override;
  [[nodiscard]] MonoTime mono_now() override;
  [[nodiscard]] std::uint64_t random() override;
  void fill_secure_random(std::span<std::byte> into) override;
  [[nodiscard]] asio::any_io_executor executor() override;
  [[nodiscard]] Task<void> sleep_until(MonoTime deadline, CancelToken cancel) override;
  void post_blocking(std::move_only_function<void()> work) override;
  [[nodiscard]] SimDisk& disk() override;
  [[nodiscard]] std::optional<std::string> environment(const std::string& name) override;
  void mark(std::string_view path) override { ++marks_[std::string(path)]; }
  /// Returns how often each rare code path, as named in calls to `mark`, was taken.
  [[nodiscard]] const std::map<std::string, std::uint64_t>& marks() const { return marks_; }

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
  std::map<std::string, std::uint64_t> marks_;
};

}  // namespace godwit
