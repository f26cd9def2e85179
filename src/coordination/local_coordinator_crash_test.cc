#include <gtest/gtest.h>

#include <algorithm>
#include <limits>
#include <optional>

#include "coordination/local_coordinator.h"
#include "support/run_task.h"
#include "support/sim/sim_world.h"

namespace godwit {
namespace {

/// A machine whose coordinator crashes at a chosen disk call. Tracks the state that the coordinator
/// had acknowledged before the crash.
class Machine {
 public:
  explicit Machine(std::uint64_t seed) : world_(seed) {}

  SimDisk& disk() { return world_.disk(); }
  std::uint32_t promised_epoch() const { return promised_epoch_; }
  std::uint64_t calls() const { return calls_; }

  /// Starts a process that will crash at disk call number `call`.
  void start(std::uint64_t call, Crash kind) {
    coordinator_.reset();
    disk().restart();
    calls_ = 0;
    disk().on_call([this, call, kind] {
      if (++calls_ == call) disk().crash(kind);
    });
    auto opened = run(LocalCoordinator::open(context_, directory_));
    if (opened) coordinator_ = *std::move(opened);
  }
  /// Reads the group state. A state that was read must survive a crash, like an acknowledged write.
  void read() {
    if (!coordinator_) return;
    const auto snapshot = run(coordinator_->read(context_, group_));
    if (!snapshot) return;
    const std::uint32_t epoch = snapshot->state.epoch;
    EXPECT_GE(epoch, promised_epoch_) << "the epoch decreased";
    EXPECT_LE(epoch, attempted_epoch_);
    EXPECT_EQ(epoch, snapshot->revision) << "a mix of two states";
    EXPECT_EQ(epoch, settled_epoch_.value_or(epoch)) << "a lost write took effect later";
    settled_epoch_ = epoch;
    promised_epoch_ = std::max(promised_epoch_, epoch);
  }
  void raise_epoch() {
    if (!coordinator_) return;
    const auto snapshot = run(coordinator_->read(context_, group_));
    if (!snapshot) return;
    GroupSnapshot next = *snapshot;
    attempted_epoch_ = std::max(attempted_epoch_, ++next.state.epoch);
    settled_epoch_.reset();
    if (run(coordinator_->compare_and_swap(context_, group_, next))) {
      promised_epoch_ = std::max(promised_epoch_, next.state.epoch);
    }
  }
  void live() {
    for (int i = 0; i < 3; ++i) {
      raise_epoch();
      read();
    }
  }

 private:
  template <class T>
  Result<T> run(Task<T> task) {
    return test::run_task(world_, std::move(task));
  }

  SimWorld world_;
  Context context_{world_};
  std::string directory_ = "/var/godwit/coordination";
  std::string group_ = "backups";
  std::unique_ptr<LocalCoordinator> coordinator_;
  std::uint64_t calls_ = 0;
  std::uint32_t promised_epoch_ = 0;
  std::uint32_t attempted_epoch_ = 0;
  std::optional<std::uint32_t> settled_epoch_;  // last read, with no write attempted since
};

constexpr auto kNoCrash = std::numeric_limits<std::uint64_t>::max();

/// Crashes a writer at each disk call in turn, then cuts the power at each call of a reader, and
/// checks that a third process still sees all acknowledged state.
void crash_everywhere(Crash first_end) {
  for (std::uint64_t first = 1;; ++first) {
    bool second_ended = false;
    for (std::uint64_t second = 1; !second_ended; ++second) {
      Machine machine(first * 1000 + second);
      machine.start(first, first_end);
      machine.live();
      const bool first_ended = machine.calls() < first;
      machine.start(second, Crash::power);
      machine.read();
      second_ended = machine.calls() < second;
      if (second_ended) machine.disk().crash(Crash::power);
      machine.start(kNoCrash, Crash::power);
      machine.read();
      machine.live();
      EXPECT_GE(machine.promised_epoch(), 3U) << "no process after the crash";
      if (first_ended && second_ended) return;
    }
  }
}

TEST(LocalCoordinatorCrash, leaves_the_old_or_the_new_state_at_any_power_loss) {
  crash_everywhere(Crash::power);
}

TEST(LocalCoordinatorCrash, never_loses_state_that_was_read_after_a_kill) {
  crash_everywhere(Crash::process);
}

TEST(LocalCoordinatorCrash, acknowledges_nothing_that_a_failing_disk_lost) {
  for (std::uint64_t seed = 1; seed <= 300; ++seed) {
    Machine machine(seed);
    DiskFaults& faults = machine.disk().faults("/");
    machine.start(kNoCrash, Crash::power);
    for (int run = 0; run < 4; ++run) {
      faults.write_error = faults.read_error = 0.05;
      faults.sync_error = 0.2;
      faults.no_space = 0.05;
      machine.live();
      machine.disk().crash(run % 2 == 0 ? Crash::power : Crash::process);
      faults = {};
      machine.start(kNoCrash, Crash::power);
      machine.read();
    }
    machine.live();
  }
}

}  // namespace
}  // namespace godwit
