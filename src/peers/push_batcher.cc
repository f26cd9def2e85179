#include "peers/push_batcher.h"

#include <boost/asio/post.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <utility>

#include "world/condition.h"

namespace godwit::peers {
namespace {

/// Maximum total size of the pushes that share a request.
constexpr Bytes kMaxBatchSize = 256 * kKiB;
/// Limits the memory that a slow node can pin after other targets have acknowledged the writes.
constexpr Bytes kMaxPushBytesInFlight = 256 * kMiB;
/// Timeout of a shared request.
constexpr Duration kBatchTimeout = std::chrono::seconds(2);

/// Returns the approximate size of `push`, in memory and in a request.
Bytes size_of(const replica::Push& push) {
  constexpr Bytes kOverhead = 2 * kKiB;  // key, versions and metadata
  Bytes size = kOverhead * (1 + (push.history ? push.history->offers.size() : 0)) +
               (push.object ? push.object->body.size() : 0);
  for (const catalog::Version& version : push.entry.record.versions) {
    if (version.content) size += version.content->value.size() + version.content->attributes.size();
  }
  return size;
}

}  // namespace

struct PushBatcher::Batch {
  std::vector<replica::Push> pushes;
  Bytes size = 0;
  std::vector<PushResult> results;  ///< empty unless the shared request succeeded
  bool has_ended = false;
  ConditionVariable ended;
};

Task<replica::Holding> PushBatcher::send(const Context& context, const replica::Push& push) {
  const Bytes size = size_of(push);
  if (in_flight_ + size > kMaxPushBytesInFlight) {
    co_return fail(Code::limit_exceeded, "too many writes await the node's acknowledgement");
  }
  in_flight_ += size;
  std::optional<PushResult> shared;
  if (!push.may_copy()) shared = co_await send_shared(context, push);
  Result<PushResult> result;
  if (shared) {
    result = *std::move(shared);
  } else {
    result = co_await send_alone(context, push);
  }
  in_flight_ -= size;
  GODWIT_CO_CHECK(result);
  if (result->error) co_return fail(*std::move(result->error));
  co_return result->holding;
}

/// Adds `push` to a batch, whose first caller sends the request. Returns nullopt if the push must
/// be sent alone, because no other push joined the batch or the request did not succeed.
asio::awaitable<std::optional<PushResult>> PushBatcher::send_shared(const Context& context,
                                                                    const replica::Push& push) {
  if (!open_ || open_->size + size_of(push) > kMaxBatchSize) open_ = std::make_shared<Batch>();
  const std::shared_ptr<Batch> batch = open_;
  const std::size_t index = batch->pushes.size();
  batch->pushes.push_back(push);
  batch->size += size_of(push);
  if (index == 0) {
    // Let the tasks that are ready to run add their pushes.
    co_await asio::post(context.world().executor(), asio::use_awaitable);
    if (open_ == batch) open_.reset();
    if (batch->pushes.size() > 1) {
      const Context bounded = context.with_timeout(kBatchTimeout);
      auto results = co_await call_(bounded, batch->pushes);
      if (results && results->size() == batch->pushes.size()) batch->results = *std::move(results);
    }
    batch->has_ended = true;
    batch->ended.notify_all();
  }
  const auto has_ended = [&batch] { return batch->has_ended; };
  const Result<void> waited = co_await batch->ended.wait_until(context, has_ended);
  if (!waited) co_return PushResult{.error = waited.error()};
  if (batch->results.empty()) co_return std::nullopt;
  co_return batch->results[index];
}

Task<PushResult> PushBatcher::send_alone(const Context& context, const replica::Push& push) {
  const std::vector<replica::Push> pushes{push};
  GODWIT_CO_TRY(std::vector<PushResult> results, co_await call_(context, pushes));
  if (results.size() != 1) co_return fail(Code::corrupted, "the node did not respond to the push");
  co_return std::move(results.front());
}

}  // namespace godwit::peers
