#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <utility>

#include "objects/lifecycle.h"
#include "objects/registry.h"
#include "objects/uploads.h"

namespace godwit::objects {

/// Schedules the lifecycle passes of all buckets, and the sweeps of tag records (decision 52).
/// A group with a primary is processed only on the primary's node. The buckets of a group take
/// turns page by page, so a large bucket does not hold up the other buckets.
/// Thread safety: event loop thread only, except for the constructor.
class Expiry {
 public:
  /// Expirations by bucket and by the name of the LifecycleSubject::Kind.
  using Counts = std::map<std::pair<std::string, std::string>, std::uint64_t>;
  /// Receives each expired subject of a bucket, with its version or upload ID and the rule's ID.
  using Observer = std::function<void(const std::string& bucket, const LifecycleSubject&,
                                      const std::string& id, const std::string& rule)>;

  /// All arguments must outlive this object.
  Expiry(World& world, Registry& registry, Uploads& uploads, LogSink& log, Counts& counts)
      : world_(world), registry_(registry), uploads_(uploads), log_(log), counts_(counts) {}

  /// Starts the background tasks. Call once, and await `join` before destruction.
  void start(Observer observer);
  /// Waits for the background tasks, which end when the registry is cancelled.
  [[nodiscard]] asio::awaitable<void> join() { return tasks_.join(); }

 private:
  struct Schedule;
  using Schedules = std::map<std::string, Schedule>;  ///< by bucket

  [[nodiscard]] asio::awaitable<void> run_rules(std::string group_name);
  void update(const std::string& group_name, Schedules& schedules) const;
  [[nodiscard]] Task<void> begin_pass(const Group& group, const std::string& bucket_name,
                                      Schedule& schedule);
  void end_pass(const Group& group, const std::string& bucket_name, Schedule& schedule,
                const Result<void>& result);
  [[nodiscard]] asio::awaitable<void> run_tag_sweeps(std::string group_name);
  [[nodiscard]] Duration check_interval() const;

  World& world_;
  Registry& registry_;
  Uploads& uploads_;
  LogSink& log_;
  Counts& counts_;
  Observer observer_;
  Duration day_ = std::chrono::days(1);
  TaskGroup tasks_{world_.executor()};
};

}  // namespace godwit::objects
