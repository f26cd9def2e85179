#pragma once

#include <map>
#include <string>
#include <utility>

#include "support/sim/sim_disk.h"
#include "world/world.h"

namespace godwit::sim {

/// Returns true with probability `share`.
[[nodiscard]] inline bool happens(World& world, double share) {
  return static_cast<double>(world.random() >> 11U) * 0x1p-53 < share;
}
/// Returns a random duration shorter than `longest`.
[[nodiscard]] inline Duration up_to(World& world, Duration longest) {
  return Duration(world.random() % static_cast<std::uint64_t>(longest.count()));
}

/// The simulated world as one machine sees it. The machine has its own clocks, and its process can
/// be frozen, as by SIGSTOP or a paused virtual machine. A MonoTime or a Context of this world has
/// no meaning in another world.
class NodeWorld final : public World {
 public:
  using Environment = std::map<std::string, std::string>;

  explicit NodeWorld(World& shared, Environment environment = {})
      : shared_(shared), environment_(std::move(environment)) {}

  /// Who uses a disk. An observer meets no fault, and can use the disk while its machine is down.
  enum class User : std::uint8_t { process, observer };
  /// Gives the machine a disk of its own, which must outlive this object's use.
  void mount(SimDisk& disk, User user) {
    disk_ = &disk;
    user_ = user;
  }

  /// Sets the error of the wall clock, which may be negative.
  void set_clock_error(Duration error) { clock_error_ = error; }
  /// Gives the monotonic clock a new, random origin. REQUIRES: no process runs on the machine.
  void reboot() { uptime_offset_ = up_to(shared_, std::chrono::hours(1)); }

  /// Suspends every task of the process at its current sleep. The clocks keep running.
  void freeze_for(Duration duration) { frozen_until_ = shared_.mono_now() + duration; }
  [[nodiscard]] bool is_frozen() const { return shared_.mono_now() < frozen_until_; }
  /// Waits until the process runs. The tasks of a frozen process resume in random order.
  [[nodiscard]] asio::awaitable<void> until_running() {
    if (!is_frozen()) co_return;
    const MonoTime resumed = frozen_until_ + up_to(shared_, std::chrono::milliseconds(1));
    (co_await shared_.sleep_until(resumed, CancelToken())).value();
  }

  WallTime wall_now() override { return shared_.wall_now() + clock_error_; }
  MonoTime mono_now() override { return shared_.mono_now() + uptime_offset_; }
  Task<void> sleep_until(MonoTime deadline, CancelToken cancel) override {
    Result<void> slept = co_await shared_.sleep_until(deadline - uptime_offset_, std::move(cancel));
    if (is_frozen()) co_await until_running();
    co_return slept;
  }

  std::uint64_t random() override { return shared_.random(); }
  void fill_secure_random(std::span<std::byte> into) override { shared_.fill_secure_random(into); }
  asio::any_io_executor executor() override { return shared_.executor(); }
  void post_blocking(std::move_only_function<void()> work) override {
    if (user_ == User::process) return shared_.post_blocking(std::move(work));
    shared_.post_blocking([disk = disk_, work = std::move(work)]() mutable {
      const SimDisk::Undisturbed observer(*disk);
      work();
    });
  }
  Disk& disk() override { return disk_ != nullptr ? *disk_ : shared_.disk(); }
  std::optional<std::string> environment(const std::string& name) override {
    const auto found = environment_.find(name);
    if (found == environment_.end()) return std::nullopt;
    return found->second;
  }
  void mark(std::string_view path) override { shared_.mark(path); }

 private:
  World& shared_;
  const Environment environment_;
  SimDisk* disk_ = nullptr;  ///< null: the shared disk
  User user_ = User::process;
  Duration clock_error_{};
  Duration uptime_offset_{};
  MonoTime frozen_until_{};  ///< on the shared clock
};

}  // namespace godwit::sim
