#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "godwit/verification.h"
#include "group/group.h"
#include "world/condition.h"

namespace godwit::repair {

/// Tracks the jobs of ReplicationManager::replicate. Normal background replication copies a job's
/// key; the job only observes the progress.
/// Thread safety: engine executor only. Await `stop` before closing the stores.
class Jobs {
 public:
  /// Maximum number of jobs kept. The oldest finished job is evicted first.
  static constexpr std::size_t kMaxJobs = 10'000;

  /// `stores` must outlive this object.
  Jobs(World& world, group::Group& stores)
      : world_(world), stores_(stores), tasks_(world.executor()) {}

  /// Records the primary's object `key` in the catalog, starts a job and returns its number.
  /// Errors: not_found if the primary has no such object; the primary's errors; precondition_failed
  /// if another node serves the primary; limit_exceeded.
  [[nodiscard]] Task<std::uint64_t> begin(const Context& context, const std::string& key,
                                          Priority priority);
  /// Returns a job's status. Errors: not_found if the job was evicted.
  [[nodiscard]] Result<JobStatus> status(std::uint64_t number) const;
  /// Waits until the job has finished at every target.
  /// Errors: a target's error; timed_out or cancelled, in which case the job continues.
  [[nodiscard]] Task<JobStatus> wait(const Context& context, std::uint64_t number);
  [[nodiscard]] asio::awaitable<void> stop();

 private:
  /// The part of a job that concerns one target.
  struct Delivery {
    JobStatus& job;
    TargetJob& state;
    replica::Peer& source;
    replica::Peer& target;
    catalog::FeedEntry entry;
    Priority priority = {};
  };
  [[nodiscard]] Result<void> evict_if_full();
  [[nodiscard]] asio::awaitable<void> watch(Delivery delivery);
  [[nodiscard]] Task<bool> has_arrived(const Context& context, Delivery& delivery,
                                       std::uint32_t& failures);

  World& world_;
  group::Group& stores_;
  std::map<std::uint64_t, JobStatus> jobs_;
  std::uint64_t last_number_ = 0;
  ConditionVariable job_ended_;
  CancelSource stopped_;
  TaskGroup tasks_;
};

}  // namespace godwit::repair
