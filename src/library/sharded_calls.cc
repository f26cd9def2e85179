#include "library/sharded_calls.h"

#include "world/admission_queue.h"

namespace godwit::library {
namespace {

/// Passes the updates of all shards to one sink, one at a time and with their total progress.
struct JoinedUpdates {
  JoinedUpdates(node::UpdateSink to, std::uint32_t count) : sink(std::move(to)), progress(count) {}

  Task<void> emit(std::uint32_t shard, const Context& context, node::CallUpdate update) {
    GODWIT_CO_CHECK(co_await turn.enter(context));
    if (update.progress) {
      progress[shard] = *update.progress;
      update.progress = *node::combined(progress);
    }
    const Result<void> emitted = co_await sink(context, std::move(update));
    turn.leave();
    co_return emitted;
  }

  const node::UpdateSink sink;
  std::vector<Result<WorkProgress>> progress;
  AdmissionQueue turn{1};
};

}  // namespace

ShardedCall::ShardedCall(World& world, std::uint32_t count, node::CallKind kind,
                         const CallStreams& streams, Send send)
    : world_(world), count_(count), streams_(streams), send_(std::move(send)) {
  if (kind != node::CallKind::upkeep || !streams.emit) return;
  const auto updates = std::make_shared<JoinedUpdates>(streams.emit, count);
  for (std::uint32_t shard = 0; shard < count; ++shard)
    joined_.emplace_back(streams).emit = std::bind_front(&JoinedUpdates::emit, updates, shard);
}

}  // namespace godwit::library
