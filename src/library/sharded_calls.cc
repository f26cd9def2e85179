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

std::vector<CallStreams> ShardedCall::joined_streams() const {
  const auto joined = std::make_shared<JoinedUpdates>(streams_.emit, shards_.count);
  std::vector<CallStreams> streams(shards_.count, streams_);
  for (std::uint32_t shard = 0; shard < shards_.count; ++shard)
    streams[shard].emit = std::bind_front(&JoinedUpdates::emit, joined, shard);
  return streams;
}

Task<std::vector<ListEntry>> ShardedCall::spread(Tag<node::calls::list>, const ListRange& range,
                                                 const ReadOptions& options) const {
  if (range.prefix.contains('/'))
    co_return co_await ask<node::calls::list>(shards_.index_of(range.prefix), streams_, range,
                                              options);
  GODWIT_CO_TRY(auto entries, co_await gather<node::calls::list>(range, options));
  entries.resize(std::min(entries.size(), node::kListPageSize));
  co_return entries;
}

Task<ReviewPage> ShardedCall::spread(Tag<node::review>, const ReviewQuery& query) const {
  GODWIT_CO_TRY(ReviewPage page, co_await gather<node::review>(query));
  page.items.resize(std::min(page.items.size(), query.most));
  co_return page;
}

/// An item's ID does not reveal its shard.
Task<void> ShardedCall::spread(Tag<node::calls::resolve>, const std::string& id,
                               ReviewAction action) const {
  const auto results = co_await each<node::calls::resolve>(id, action);
  co_return *std::ranges::min_element(results, {}, [](const Result<void>& result) {
    return std::pair(!result, !result && result.error().code() == Code::not_found);
  });
}

Task<RestoreReport> ShardedCall::spread(Tag<node::calls::restore>, RestoreOptions options) const {
  if (!options.is_prefix || options.key.contains('/'))
    co_return co_await ask<node::calls::restore>(shards_.index_of(options.key), streams_, options);
  GODWIT_CO_TRY(const auto cursor, node::ShardCursor::parse(options.start_after, shards_.count));
  options.start_after = cursor.position;
  GODWIT_CO_TRY(RestoreReport report,
                co_await ask<node::calls::restore>(cursor.shard.index, streams_, options));
  report.next = cursor.after(report.next);
  co_return report;
}

Task<RepairReport> ShardedCall::spread(Tag<node::calls::repair>, const std::string& target,
                                       RepairOptions options) const {
  if (options.max_delete && !options.prefix.contains('/')) *options.max_delete /= shards_.count;
  co_return co_await compare<node::calls::repair>(target, options);
}

Task<MoveReport> ShardedCall::spread(Tag<node::move_primary>, const MoveOptions& options) const {
  const auto status = [this](std::uint32_t shard) {
    return ask<node::calls::status>(shard, streams_);
  };
  const auto move = [this](std::uint32_t shard, const MoveOptions& to) {
    return ask<node::move_primary>(shard, streams_, to);
  };
  return node::move_primaries(world_, {shards_.count, status, move}, options);
}

Task<std::vector<Event>> ShardedCall::spread(Tag<node::calls::events>, std::uint64_t after) const {
  std::vector<std::vector<Event>> by_shard;
  for (auto parts = co_await each<node::calls::events>(after); auto& part : parts) {
    GODWIT_CO_TRY(by_shard.emplace_back(), std::move(part));
  }
  co_return node::EventMerger().merge(by_shard);
}

}  // namespace godwit::library
