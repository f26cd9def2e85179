#pragma once

#include "daemon/common/event_hub.h"
#include "daemon/resources/served_shard.h"
#include "node/calls/calls.h"
#include "node/calls/combine.h"

namespace godwit {
BOOST_DESCRIBE_ENUM(Severity, ok, advice, warning, problem)
}

// The typed calls with which the service reaches all shards. To add one, write a function whose
// first parameter is a ServedShard, list it in `kShardCalls`, and give its value a `combine`.
// Use only on the main event loop.
namespace godwit::daemon {

class Service;

BOOST_DESCRIBE_ENUM(Writes, all, none)

/// How long a health check and a status wait for a shard's owner.
inline constexpr Duration kHealthTimeout = std::chrono::milliseconds(700);
inline constexpr Duration kStatusTimeout = std::chrono::seconds(3);
inline constexpr std::string_view kShardCallPath = "/.call/";

struct ObjectPage {
  std::vector<ListEntry> entries;
  std::optional<std::string> end;  ///< the last key, if more keys follow
};
struct ObjectCount {
  std::uint64_t objects = 0;
  Bytes bytes = 0;
};
/// The entries of a list, each of which exists in only one shard.
struct Entries {
  std::map<std::string, std::string> texts;  ///< in JSON, by the name that orders the list

  [[nodiscard]] Json json() const;
};
struct Reencryption {
  bool discards_lost = false;
  std::string request_id;
};
struct Reencrypted {
  std::uint64_t changed = 0;
  std::uint64_t outdated = 0;
  std::uint64_t unreadable = 0;
};

void combine(ObjectPage& all, const ObjectPage& part);
void combine(ObjectCount& all, const ObjectCount& part);
void combine(Entries& all, const Entries& part);
void combine(Reencrypted& all, const Reencrypted& part);

/// Returns all of a shard's keys in a group as one bucket. Runs on the group's thread.
[[nodiscard]] objects::Bucket whole_group(node::Session& session, ReadOptions reads);

namespace shard_calls {

// Monitoring.
/// Returns the word of /readyz for each group.
[[nodiscard]] Task<std::map<std::string, std::string>> readiness(ServedShard& shard);
/// Also succeeds for a group that is not open.
[[nodiscard]] Task<Observation> observe(ServedShard& shard, const std::string& group);
[[nodiscard]] Task<GroupStatus> status(ServedShard& shard, const std::string& group);
[[nodiscard]] Task<ReplicationMetrics> metrics(ServedShard& shard, const std::string& group);
/// Returns the saved events above the number `after`, and those of recent writes if wanted.
[[nodiscard]] Task<std::vector<Event>> events(ServedShard& shard, const std::string& group,
                                              std::uint64_t after, Writes writes);
/// Returns the events above the number `after` that are still in memory, in order.
[[nodiscard]] Task<std::vector<Event>> recent_events(ServedShard& shard, const std::string& group,
                                                     std::uint64_t after);
[[nodiscard]] Task<std::vector<StoreProbe>> probe(ServedShard& shard, const std::string& group);

// Lists.
[[nodiscard]] Task<ObjectPage> list(ServedShard& shard, const std::string& group,
                                    const objects::PageQuery& query, const ReadOptions& options);
[[nodiscard]] Task<ObjectCount> usage(ServedShard& shard, const std::string& group,
                                      const std::string& prefix, const std::string& request_id);
[[nodiscard]] Task<Entries> uploads(ServedShard& shard, const std::string& group,
                                    const std::string& prefix, const std::string& request_id);
[[nodiscard]] Task<Entries> buckets(ServedShard& shard, const std::string& request_id);
[[nodiscard]] Task<ReviewPage> review(ServedShard& shard, const std::string& group,
                                      const ReviewQuery& query);

// Jobs; see `Jobs`.
[[nodiscard]] Task<std::uint64_t> last_job(ServedShard& shard);
[[nodiscard]] Task<JobView> start_job(ServedShard& shard, const JobRequest& request);
[[nodiscard]] Task<JobView> job(ServedShard& shard, std::uint64_t number);
[[nodiscard]] Task<std::vector<JobView>> jobs(ServedShard& shard);
[[nodiscard]] Task<void> cancel_job(ServedShard& shard, std::uint64_t number);

// Other changes.
[[nodiscard]] Task<MoveReport> move_primary(ServedShard& shard, const std::string& group,
                                            const MoveOptions& options);
/// Queues those of `changes` that belong to the shard. See `ChangeDetector::offer`.
[[nodiscard]] Task<void> offer(ServedShard& shard, const std::string& group,
                               std::vector<Change> changes);
/// See `Registry::reencrypt`. Refuses while another node could not read the result.
[[nodiscard]] Task<Reencrypted> reencrypt(ServedShard& shard, const Reencryption& request);

}  // namespace shard_calls

inline constexpr std::tuple kShardCalls{
    node::CallType<shard_calls::readiness>{"readiness", node::CallKind::repeatable},
    node::CallType<shard_calls::observe>{"observe", node::CallKind::repeatable},
    node::CallType<shard_calls::status>{"status", node::CallKind::repeatable},
    node::CallType<shard_calls::metrics>{"metrics", node::CallKind::repeatable},
    node::CallType<shard_calls::events>{"events", node::CallKind::repeatable},
    node::CallType<shard_calls::recent_events>{"recent_events", node::CallKind::repeatable},
    node::CallType<shard_calls::probe>{"probe", node::CallKind::repeatable},
    node::CallType<shard_calls::list>{"list", node::CallKind::repeatable},
    node::CallType<shard_calls::usage>{"usage", node::CallKind::repeatable},
    node::CallType<shard_calls::uploads>{"uploads", node::CallKind::repeatable},
    node::CallType<shard_calls::buckets>{"buckets", node::CallKind::repeatable},
    node::CallType<shard_calls::review>{"review", node::CallKind::repeatable},
    node::CallType<shard_calls::last_job>{"last_job", node::CallKind::repeatable},
    node::CallType<shard_calls::start_job>{"start_job", node::CallKind::write},
    node::CallType<shard_calls::job>{"job", node::CallKind::repeatable},
    node::CallType<shard_calls::jobs>{"jobs", node::CallKind::repeatable},
    node::CallType<shard_calls::cancel_job>{"cancel_job", node::CallKind::write},
    node::CallType<shard_calls::move_primary>{"move_primary", node::CallKind::write},
    node::CallType<shard_calls::offer>{"offer", node::CallKind::write},
    node::CallType<shard_calls::reencrypt>{"reencrypt", node::CallKind::write}};

/// Makes the calls of `kShardCalls`. A call to a fixed shard is a plain function call. Other calls
/// are encoded, and go through a tunnel to the owner. Arguments must outlive the tasks.
/// Errors: those of the function and of `TunnelClient::open`; unsupported if the owner's release
/// has other types.
class ShardCalls {
 public:
  explicit ShardCalls(Service& service);

  /// Ends all calls `timeout` from now, and does not wait for a missing owner.
  [[nodiscard]] ShardCalls within(Duration timeout, CancelToken cancel = {}) const;
  /// Selects the shards that can hold keys with this prefix.
  [[nodiscard]] ShardCalls below(std::string_view prefix) const;
  [[nodiscard]] std::uint32_t count() const { return count_; }

  template <auto function, class... Args>
  [[nodiscard]] Task<node::ValueOf<function>> ask(std::uint32_t index, const Args&... args) const {
    if (ServedShard* const shard = fixed(index)) co_return co_await function(*shard, args...);
    const auto& type = std::get<node::CallType<function>>(kShardCalls);
    GODWIT_CO_TRY(const std::string answer,
                  co_await send(index, type.info(), type.encode(args...)));
    co_return node::codec::decode<node::ValueOf<function>>(answer);
  }
  /// Calls the selected shards concurrently, and returns their results in order.
  template <auto function, class... Args>
  [[nodiscard]] auto each(const Args&... args) const {
    return node::ask_each<node::ValueOf<function>>(
        context_.world(), count_,
        [this, &args...](std::uint32_t i) { return this->ask<function>(first_ + i, args...); });
  }
  /// Returns the combined value of the selected shards, or the first error.
  template <auto function, class... Args>
  [[nodiscard]] Task<node::ValueOf<function>> gather(const Args&... args) const {
    co_return node::combined(co_await each<function>(args...));
  }

 private:
  [[nodiscard]] ServedShard* fixed(std::uint32_t index) const;
  [[nodiscard]] Task<std::string> send(std::uint32_t index, node::CallInfo call,
                                       std::string arguments) const;

  Service& service_;
  Context context_;
  Duration patience_ = peers::kOwnerPatience;
  std::uint32_t first_ = 0;
  std::uint32_t count_;
};

/// Serves a request below `kShardCallPath`.
[[nodiscard]] asio::awaitable<void> answer_shard_call(ServedShard& shard, http::Exchange& exchange);

}  // namespace godwit::daemon
