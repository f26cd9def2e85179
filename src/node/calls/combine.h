#pragma once

#include <bitset>
#include <functional>
#include <map>
#include <mutex>
#include <tuple>
#include <vector>

#include "node/session/session.h"
#include "world/signal.h"

// Presents the shards and the nodes of a group as one group, for the daemon and for its libraries.
namespace godwit {

// Each function adds one shard's value to that of other shards. A result never overstates: states
// take the worst value, and a value that is unknown in one shard stays unknown.
void combine(GroupStatus& all, const GroupStatus& part);
void combine(ReplicationMetrics& all, const ReplicationMetrics& part);
void combine(MoveReport& all, const MoveReport& part);
void combine(WorkProgress& all, const WorkProgress& part);
void combine(VerifyReport& all, const VerifyReport& part);
void combine(RepairReport& all, const RepairReport& part);
void combine(SyncAllReport& all, const SyncAllReport& part);
void combine(ScanReport& all, const ScanReport& part);
void combine(std::vector<StoreProbe>& all, const std::vector<StoreProbe>& part);
void combine(ReviewPage& all, const ReviewPage& part);
void combine(std::vector<ListEntry>& all, const std::vector<ListEntry>& part);

// Each function adds the reply of the node of `store` to this node's value.
/// Adds only the figures that nodes do not report to each other. Several nodes can have archived
/// the same write, so those counts are lower bounds.
void add_node(GroupStatus& all, const std::string& store, const Result<GroupStatus>& reply);
void add_node(ReviewPage& all, const std::string& store, const Result<ReviewPage>& reply);

}  // namespace godwit

namespace godwit::node {

/// The number of entries in each page of a listing but the last.
inline constexpr std::size_t kListPageSize = 1000;

// These functions cut a combined page to the size that each part was asked for.
void cut_to_page(ReviewPage& page, const ReviewQuery& query);
void cut_to_page(std::vector<ListEntry>& page, const ListRange& range, const ReadOptions& options);

/// The events of any number of shards and nodes. A node is named by a store, and this node by "".
struct EventLogs {
  struct ShardLog {
    std::string node = {};
    std::vector<Event> events = {};
  };
  std::vector<ShardLog> logs = {};
  std::vector<std::string> unreachable = {};

  /// Returns each event with its node, oldest first, and only once for all shards of that node.
  [[nodiscard]] std::vector<std::pair<std::string, Event>> timeline() const;
};
void combine(EventLogs& all, const EventLogs& part);
void add_node(EventLogs& all, const std::string& store, const Result<EventLogs>& reply);

/// Runs `ask` for the shards 0 to `count` - 1 concurrently, and returns the results in that order.
template <class T>
[[nodiscard]] asio::awaitable<std::vector<Result<T>>> ask_each(
    World& world, std::uint32_t count, std::function<Task<T>(std::uint32_t)> ask) {
  std::vector<Result<T>> results(count);
  if (count == 1) {
    results.front() = co_await ask(0);
    co_return results;
  }
  TaskGroup calls(world.executor());
  for (std::uint32_t shard = 0; shard < count; ++shard)
    calls.spawn(store_result(ask(shard), results[shard]));
  co_await calls.join();
  co_return results;
}

/// Returns the first error, or else the combined values. REQUIRES: `parts` is not empty.
template <class T>
[[nodiscard]] Result<T> combined(std::vector<Result<T>> parts) {
  GODWIT_ASSERT(!parts.empty());
  for (Result<T>& part : parts) {
    if (!part) return std::move(part);
    if constexpr (!std::is_void_v<T>) {
      if (&part != &parts.front()) combine(*parts.front(), *part);
    }
  }
  return std::move(parts.front());
}

/// The calls with which `move_primaries` reaches the shards.
struct MovableShards {
  std::uint32_t count = 1;
  std::function<Task<GroupStatus>(std::uint32_t)> status;
  std::function<Task<MoveReport>(std::uint32_t, const MoveOptions&)> move;
};
/// Moves the primaries of all shards to one store. After an error, some shards may have moved, and
/// another call moves the rest. Errors: those of `shards.move`.
[[nodiscard]] Task<MoveReport> move_primaries(World& world, MovableShards shards,
                                              MoveOptions options);

/// A position in the pages of one shard after another. As text, it reads "SHARD:POSITION".
struct ShardCursor {
  Shard shard;
  std::string position = {};

  /// An empty text is the start. Errors: invalid_argument.
  [[nodiscard]] static Result<ShardCursor> parse(std::string_view text, std::uint32_t count);
  /// Returns the text for the page after the shard's own cursor `next`, or "" at the end.
  [[nodiscard]] std::string after(const std::string& next) const;
};

/// Recognises the events with which several shards of a group report one occurrence, such as a
/// failover. Thread-safe.
class EventMerger {
 public:
  /// The reports of one occurrence are at most this far apart.
  static constexpr Duration kWindow = std::chrono::seconds(30);

  /// Returns false if `event` repeats the report of another shard.
  [[nodiscard]] bool is_news(std::uint32_t shard, const Event& event);
  /// Returns the news in the events of all shards, by number.
  [[nodiscard]] std::vector<Event> merge(const std::vector<std::vector<Event>>& by_shard);

 private:
  struct Occurrence {
    WallTime at{};
    std::bitset<Shard::kMaxCount> reporters = {};
  };

  std::mutex mutex_;
  std::map<std::tuple<EventType, std::string, bool>, Occurrence> latest_;
};

}  // namespace godwit::node
