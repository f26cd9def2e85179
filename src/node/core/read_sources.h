#pragma once

#include <deque>
#include <memory>
#include <string>
#include <vector>

#include "godwit/operations.h"
#include "node/config/group_config.h"
#include "node/core/hedged_read.h"
#include "node/core/source_log.h"
#include "world/condition.h"
#include "world/signal.h"

namespace godwit::node {

/// A store that a read-only process reads directly.
struct ReadSource {
  std::string name;
  std::string region;
  std::unique_ptr<Store> store;
  std::optional<log::Marker> marker = {};  ///< as last read; only of this group
  Result<void> health = {};                ///< the last failure, until a health check succeeds
  MovingAverage read_time = {};
  std::unique_ptr<log::ReadOnlyReplica> log = {};  ///< null until a marker has been read
  std::optional<LogFacts> facts = {};              ///< absent until `log` has been read
};

/// Learns the roles of a group's stores from their logs, and orders the stores for each read.
/// Never writes. Thread safety: engine thread only.
class ReadSources {
 public:
  using Order = std::vector<ReadSource*>;

  /// All arguments must outlive this object.
  ReadSources(World& world, const GroupConfig& config, LogSink& log);

  /// Adds the store that the config calls `name`. REQUIRES: `start` has not been called.
  void add(const std::string& name, std::unique_ptr<Store> store);
  /// Reads all markers and logs, and keeps reading them in the background until `context` is
  /// cancelled. Errors: invalid_argument if the stores belong to different groups.
  [[nodiscard]] Task<void> start(const Context& context);
  /// Closes the stores. REQUIRES: the context of `start` is cancelled, and no read is in flight.
  [[nodiscard]] Task<void> close();

  /// Returns the stores that may serve a read, best first, and at least one.
  /// Errors: invalid_argument for an unknown `options.from`; unavailable.
  [[nodiscard]] Result<Order> order(const ReadOptions& options);
  [[nodiscard]] bool is_primary(const ReadSource& source) const;
  /// Checks that `source` has had a full copy and has not been emptied, so that the absence of a
  /// key has a meaning. Errors: unavailable; corrupted.
  [[nodiscard]] Result<void> check_complete(ReadSource& source) const;
  /// Moves `source` to the end of each order until its next health check succeeds.
  void report_failure(ReadSource& source, const Error& error);

  /// Returns "" if the config omits the primary.
  [[nodiscard]] std::string primary_region() const;
  /// Returns null if the group has a primary.
  [[nodiscard]] const MeshReader* mesh() const { return mesh_ ? &*mesh_ : nullptr; }
  /// Takes the facts from the log of `source`, as far as that log has been read.
  [[nodiscard]] Result<void> update_facts(ReadSource& source) const;

  [[nodiscard]] const std::string& group() const { return group_; }
  [[nodiscard]] GroupStatus status() const;
  [[nodiscard]] HedgeCounts& hedges() { return hedges_; }

 private:
  [[nodiscard]] Task<void> read_marker(const Context& context, ReadSource& source);
  [[nodiscard]] asio::awaitable<void> check_health(const Context& context, ReadSource& source);
  [[nodiscard]] asio::awaitable<void> check_first(Context context, ReadSource& source);
  [[nodiscard]] asio::awaitable<void> watch(Context context, ReadSource& source);
  [[nodiscard]] const LogFacts* newest_facts() const;
  [[nodiscard]] Standing standing_of(const ReadSource& source) const;

  World& world_;
  const GroupConfig& config_;
  LogSink& log_;
  std::optional<MeshReader> mesh_;
  std::deque<ReadSource> sources_;
  std::string group_;        ///< from the first marker that was read
  Result<void> same_group_;  ///< fails once a marker has named another group
  std::size_t turn_ = 0;     ///< for round-robin among the targets
  HedgeCounts hedges_;
  std::size_t unchecked_ = 0;  ///< stores whose first check has not ended
  ConditionVariable checked_;
  ConditionVariable failed_;
  TaskGroup watches_;
};

}  // namespace godwit::node
