#include "peers/push_batcher.h"

#include <utility>

#include "world/trace.h"

namespace godwit::peers {
namespace {

/// Limits the memory that a slow node can pin after other targets have acknowledged the writes.
constexpr Bytes kMaxPushBytesInFlight = 256 * kMiB;
constexpr std::size_t kMaxRequestId = 128;
/// Timeout of a shared request.
constexpr Duration kBatchTimeout = std::chrono::seconds(2);

/// Returns the approximate size of `push`, in memory and in a request.
Bytes size_of(const replica::Push& push) {
  constexpr Bytes kOverhead = 2 * kKiB;  // key, versions and metadata
  Bytes size = kOverhead * (1 + (push.history ? push.history->offers.size() : 0)) +
               (push.object ? push.object->body.size() : 0);
  for (const catalog::Version& version : push.entry.record.versions) {
    if (version.content) size += version.content->bulk_size();
  }
  return size;
}

Task<std::vector<PushResult>> send_pushes_in_time(const PushBatcher::Call& call,
                                                  const Context& context,
                                                  const std::vector<replica::Push>& pushes) {
  const Context bounded = context.with_timeout(kBatchTimeout);
  co_return co_await call(bounded, pushes);
}

}  // namespace

PushBatcher::PushBatcher(Call call)
    : call_(std::move(call)), batches_(std::bind_front(send_pushes_in_time, call_)) {}

Task<replica::Holding> PushBatcher::send(const Context& context, const replica::Push& push) {
  // Pushes of several requests share a call, so each push names its own request.
  replica::Push traced = push;
  if (const Trace* const trace = context.trace().get();
      trace != nullptr && trace->is_collecting()) {
    traced.request_id = trace->id().substr(0, kMaxRequestId);
    traced.traceparent = trace->traceparent();
  }
  const Bytes size = size_of(push);
  if (in_flight_ + size > kMaxPushBytesInFlight) {
    co_return fail(Code::limit_exceeded, "too many writes await the node's acknowledgement");
  }
  in_flight_ += size;
  Result<std::optional<PushResult>> shared;
  if (!push.may_copy()) shared = co_await batches_.send(context, traced, size);
  Result<PushResult> result;
  if (!shared) {
    result = std::unexpected(shared.error());
  } else if (*shared) {
    result = **std::move(shared);
  } else {
    result = co_await send_alone(context, traced);
  }
  in_flight_ -= size;
  GODWIT_CO_CHECK(result);
  if (result->error) co_return fail(*std::move(result->error));
  co_return result->holding;
}

Task<PushResult> PushBatcher::send_alone(const Context& context, const replica::Push& push) {
  const std::vector<replica::Push> pushes{push};
  GODWIT_CO_TRY(std::vector<PushResult> results, co_await call_(context, pushes));
  if (results.size() != 1) co_return fail(Code::corrupted, "the node did not respond to the push");
  co_return std::move(results.front());
}

}  // namespace godwit::peers
