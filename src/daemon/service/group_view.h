#pragma once

#include "daemon/monitoring/history.h"
#include "daemon/monitoring/incidents.h"
#include "daemon/monitoring/problem_tracker.h"
#include "daemon/resources/groups.h"
#include "node/calls/combine.h"

namespace godwit::daemon {

class Dispatcher;
class Service;

/// The condition of all shards of a group in this region, at one moment.
struct GroupView {
  std::vector<Result<Observation>> shards;
  /// Absent unless some shard is open. Claims nothing that a silent shard could contradict.
  std::optional<GroupStatus> status = {};
  std::vector<Attention> problems = {};        ///< each once, most severe first
  Json last_drill = {};                        ///< of the worst shard
  bool is_complete = true;                     ///< every shard has reported its status
  std::vector<IncidentReport> incidents = {};  ///< oldest first
};

/// Appends the problems of `more` whose kind and subject are new.
void add_new_problems(std::vector<Attention>& all, std::vector<Attention> more);
/// Combines the shards' observations. Adds the problems that no single shard can see: shards that
/// do not respond, shards with different primaries, and `absent_nodes`, which cannot take shards.
[[nodiscard]] GroupView view_of(const GroupConfig& config, std::vector<Result<Observation>> shards,
                                const std::vector<std::string>& absent_nodes);
/// Asks all shards of a configured group, and waits for at most `kStatusTimeout`. Use only on the
/// main event loop. Errors: those of `node::Host::call` for a fixed shard.
[[nodiscard]] Task<GroupView> observe_group(Service& service, const Dispatcher& calls);

/// Follows one group over time, whichever nodes own its shards. Use only on the main event loop,
/// except for `events`.
class GroupWatch {
 public:
  GroupWatch(Service& service, std::string name) : service_(service), name_(std::move(name)) {}

  /// Adds a sample to the console's charts, and emits the events about problems.
  [[nodiscard]] asio::awaitable<void> sample(const Context& context);
  [[nodiscard]] const History& history() const { return history_; }
  [[nodiscard]] node::EventMerger& events() { return events_; }

 private:
  Service& service_;
  const std::string name_;
  History history_;
  ProblemTracker tracker_;
  std::map<std::size_t, std::vector<Attention>> last_problems_;  ///< by shard
  node::EventMerger events_;
};

}  // namespace godwit::daemon
