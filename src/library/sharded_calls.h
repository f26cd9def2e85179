#pragma once

#include "library/call_client.h"
#include "node/calls/combine.h"

namespace godwit::library {

/// Runs one call of node/calls/calls.h on a group with shards. A call about a key goes to that
/// key's shard. Other calls go to all shards, and their results are combined. A change that fails
/// in some shards stays in effect in the others. Thread safety: engine thread only.
class ShardedCall {
 public:
  using Send = std::function<Task<std::string>(std::uint32_t, EncodedCall, const CallStreams&)>;

  /// `streams` must outlive this object.
  ShardedCall(World& world, std::uint32_t count, const CallStreams& streams, Send send)
      : world_(world), shards_{.count = count}, streams_(streams), send_(std::move(send)) {}

  /// `args` must outlive the task. Errors: those of the first shard that fails.
  template <auto function, class... Args>
  [[nodiscard]] Task<node::ValueOf<function>> run(const Args&... args) const {
    using namespace node::calls;
    if constexpr (kIsOneOf<function, put, node::calls::remove, get, head, node::versions,
                           node::import_change, begin_job, job_status, await_job>) {
      return ask<function>(shards_.index_of(key_in(args...)), streams_, args...);
    } else if constexpr (kIsOneOf<function, status, metrics, node::probe, node::scan,
                                  node::set_workers, node::set_alerts, node::pause, node::resume,
                                  node::pause_failover, node::resume_failover>) {
      return gather<function>(args...);
    } else if constexpr (kIsOneOf<function, verify, node::calls::sync>) {
      return compare<function>(args...);
    } else {
      return spread(Tag<function>(), args...);
    }
  }

 private:
  template <auto function>
  struct Tag {};
  template <auto function, auto... others>
  static constexpr bool kIsOneOf = (std::same_as<Tag<function>, Tag<others>> || ...);

  static std::string_view key_in(const std::string& key, const auto&... /*rest*/) { return key; }
  static std::string_view key_in(const node::JobTicket& job, const auto&... /*rest*/) {
    return job.key;
  }

  template <auto function, class... Args>
  Task<node::ValueOf<function>> ask(std::uint32_t shard, const CallStreams& streams,
                                    const Args&... args) const {
    GODWIT_CO_TRY(const std::string answer,
                  co_await send_(shard, encode_call<function>(args...), streams));
    co_return node::codec::decode<node::ValueOf<function>>(answer);
  }
  template <auto function, class... Args>
  auto each(const Args&... args) const {
    return node::ask_each<node::ValueOf<function>>(
        world_, shards_.count, [this, &args...](std::uint32_t shard) {
          return this->ask<function>(shard, streams_, args...);
        });
  }
  template <auto function, class... Args>
  Task<node::ValueOf<function>> gather(const Args&... args) const {
    co_return node::combined(co_await each<function>(args...));
  }
  /// Like `gather`, for a call that emits findings and progress.
  template <auto function, class... Args>
  Task<node::ValueOf<function>> compare(const Args&... args) const {
    const std::vector<CallStreams> streams = joined_streams();
    const auto one = [&](std::uint32_t shard) {
      return this->ask<function>(shard, streams[shard], args...);
    };
    co_return node::combined(
        co_await node::ask_each<node::ValueOf<function>>(world_, shards_.count, one));
  }
  [[nodiscard]] std::vector<CallStreams> joined_streams() const;

  // The calls with a rule of their own.
  Task<std::vector<ListEntry>> spread(Tag<node::calls::list>, const ListRange& range,
                                      const ReadOptions& options) const;
  Task<ReviewPage> spread(Tag<node::review>, const ReviewQuery& query) const;
  Task<void> spread(Tag<node::calls::resolve>, const std::string& id, ReviewAction action) const;
  Task<RestoreReport> spread(Tag<node::calls::restore>, RestoreOptions options) const;
  Task<RepairReport> spread(Tag<node::calls::repair>, const std::string& target,
                            RepairOptions options) const;
  Task<MoveReport> spread(Tag<node::move_primary>, const MoveOptions& options) const;
  Task<std::vector<Event>> spread(Tag<node::calls::events>, std::uint64_t after) const;

  World& world_;
  const Shard shards_;
  const CallStreams& streams_;
  const Send send_;
};

}  // namespace godwit::library
