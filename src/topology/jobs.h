#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "godwit/verification.h"
#include "topology/multi_primary.h"

namespace godwit::topology {

/// Keys of which callers want to know when all stores have them: ReplicationManager::replicate. The
/// feed brings them like all others; a job only watches.
/// Concurrency: engine executor. Await `stop` before the stores are closed.
class Jobs {
 public:
  /// Jobs that are remembered. The oldest of those that have ended are forgotten first.
  static constexpr std::size_t kMost = 10'000;

  /// `stores` outlives this.
  Jobs(World& world, MultiPrimary& stores)
      : world_(world), stores_(stores), tasks_(world.executor()) {}

  /// Imports the key durably, and yields the number of the job. Failure: not_found where the
  /// primary has no such object; its own; precondition_failed where another node serves it;
  /// limit_exceeded.
  [[nodiscard]] Task<std::uint64_t> begin(const Context& context, const std::string& key,
                                          Priority priority);
  /// Failure: not_found for one that is forgotten.
  [[nodiscard]] Result<JobStatus> status(std::uint64_t number) const;
  /// Returns when each target has ended it. Failure: that of a target; timed_out, cancelled: then
  /// it goes on by itself.
  [[nodiscard]] Task<JobStatus> wait(const Context& context, std::uint64_t number) const;
  [[nodiscard]] asio::awaitable<void> stop();

 private:
  /// What one target is to get.
  struct Part {
    JobStatus& job;
    TargetJob& state;
    replica::Peer& source;
    replica::Peer& target;
    catalog::Offer known;
    Priority priority = {};
  };
  [[nodiscard]] Result<void> make_room();
  [[nodiscard]] asio::awaitable<void> watch(Part part);
  [[nodiscard]] Task<bool> has_arrived(const Context& context, Part& part, std::uint32_t& failures);

  World& world_;
  MultiPrimary& stores_;
  std::map<std::uint64_t, JobStatus> jobs_;
  std::uint64_t last_ = 0;
  CancelSource stopped_;
  TaskGroup tasks_;
};

}  // namespace godwit::topology
