#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "sim/core.h"
#include "sim/network.h"
#include "store/registry.h"
#include "support/sim/sim_world.h"

namespace godwit::swarm {

/// Lasting stores, and a series of programs that use the library on them. One program runs at a
/// time, with the default timeouts. Await `finish` before destroying this object.
class Programs {
 public:
  struct Options {
    std::string machine = "disk";                  ///< begins the name of each `data_dir`
    std::vector<std::string> stores = {"a", "b"};  ///< the first is the configured primary
    Mode mode = Mode::async;
    OnInsufficientAcks on_insufficient_acks = OnInsufficientAcks::fail;
    DivergedWrites diverged_writes = DivergedWrites::replay;
    Detection detection = {};
    double late = 0;        ///< fraction of store writes that get no response but take effect later
    Duration round_trip{};  ///< to all stores but the first
    Duration clock_skew{};  ///< maximum difference between the clocks of two programs
    LogSink* log = &null_log();
    std::optional<Code> put_error = {};  ///< if set, every store fails every PUT with this code
    sim::LogTuning tuning = {};
  };
  enum class Disk : std::uint8_t { empty, kept };

  /// With `other`, the programs use the stores of `other`, and can run next to its programs.
  Programs(SimWorld& world, Options options, const Programs* other = nullptr);
  Programs(Programs&&) = delete;
  ~Programs();

  /// Starts the next program. Errors: those of opening the group.
  [[nodiscard]] Task<void> start(Disk disk = Disk::empty);
  /// Waits up to `drain_for` for the reachable stores, and closes the program, even a killed one.
  [[nodiscard]] Task<void> close(Duration drain_for = std::chrono::minutes(2));
  /// Kills the program, or else the next one, just before it sends its request number `request`.
  void kill_at(std::size_t request) { kill_at_ = request; }
  /// Cuts the program off from its stores and catalogs, and cancels its calls.
  void kill();
  [[nodiscard]] bool is_killed() const;
  /// Suspends the program for `duration`, as SIGSTOP does.
  void freeze(Duration duration);
  /// Makes exactly these stores unreachable.
  void set_down(std::set<std::string> stores);
  /// Waits for the late writes.
  [[nodiscard]] asio::awaitable<void> finish();

  // The calls of the running program. An empty value stands for a deleted or absent key.
  [[nodiscard]] Task<void> write(std::string key, std::string value);
  [[nodiscard]] Task<std::string> read(std::string key);
  [[nodiscard]] Task<std::set<std::string>> list();
  [[nodiscard]] Task<MoveReport> fail_over();
  [[nodiscard]] sim::SimGroup& group();
  [[nodiscard]] const GroupState& state() { return *group().state(); }

  [[nodiscard]] Options& options() { return options_; }
  /// Returns a store for direct access.
  [[nodiscard]] Store& store(const std::string& name) { return *stores_.at(name); }
  /// Returns the objects below `prefix` in a store. Omits godwit's objects if `prefix` is empty.
  [[nodiscard]] Task<std::map<std::string, std::string>> contents(std::string name,
                                                                  std::string prefix = "");
  /// Returns the number of requests of the latest program, including the pages of listings.
  [[nodiscard]] std::size_t requests() const { return requests_; }

 private:
  struct Process;

  [[nodiscard]] Task<void> open();
  [[nodiscard]] std::unique_ptr<Store> reach(const std::string& name);
  [[nodiscard]] Context call();
  [[nodiscard]] bool is_drained();

  SimWorld& world_;
  Options options_;
  StoreRegistry registry_;
  sim::Network network_{world_};  ///< a program calls no other node
  TaskGroup landings_{world_.executor()};
  std::map<std::string, std::unique_ptr<Store>> stores_;
  std::set<std::string> down_;
  std::map<std::string, bool> away_;  ///< a store is down, or the program has been killed
  std::unique_ptr<Process> process_;
  std::size_t disks_ = 0;
  std::size_t requests_ = 0;
  std::size_t kill_at_ = 0;
};

}  // namespace godwit::swarm
