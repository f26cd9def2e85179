#pragma once

#include <boost/asio/post.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <functional>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "world/condition.h"

namespace godwit::peers {

/// Lets the small requests that start in the same turn of the event loop share one call to a node.
/// These are the writes or the copies that shared a catalog commit. A request never waits for an
/// earlier call, so batching adds no round trip. Thread safety: engine executor only.
template <class Request, class Response>
class Batcher {
 public:
  /// Maximum total size of the requests that share a call.
  static constexpr Bytes kMaxSize = 256 * kKiB;
  /// Makes one call, and returns one response per request.
  using Call =
      std::function<Task<std::vector<Response>>(const Context&, const std::vector<Request>&)>;
  explicit Batcher(Call call) : call_(std::move(call)) {}

  /// Adds `request` to a batch, whose first caller makes the call. Returns nullopt if the request
  /// must be sent alone, because no other request joined the batch or the call did not succeed.
  /// Errors: cancelled or timed_out if `context` ends.
  [[nodiscard]] Task<std::optional<Response>> send(const Context& context, const Request& request,
                                                   Bytes size) {
    if (!open_ || open_->size + size > kMaxSize) open_ = std::make_shared<Batch>();
    const std::shared_ptr<Batch> batch = open_;
    const std::size_t index = batch->requests.size();
    batch->requests.push_back(request);
    batch->size += size;
    if (index == 0) {
      // Let the tasks that are ready to run add their requests.
      co_await asio::post(context.world().executor(), asio::use_awaitable);
      if (open_ == batch) open_.reset();
      if (batch->requests.size() > 1) {
        auto all = co_await call_(context, batch->requests);
        if (all && all->size() == batch->requests.size()) batch->responses = *std::move(all);
      }
      batch->has_ended = true;
      batch->ended.notify_all();
    }
    const auto has_ended = [&batch] { return batch->has_ended; };
    GODWIT_CO_CHECK(co_await batch->ended.wait_until(context, has_ended));
    if (batch->responses.empty()) co_return std::nullopt;
    co_return std::move(batch->responses[index]);
  }

 private:
  struct Batch {
    std::vector<Request> requests;
    Bytes size = 0;
    std::vector<Response> responses;  ///< empty unless the call succeeded
    bool has_ended = false;
    ConditionVariable ended;
  };

  Call call_;
  std::shared_ptr<Batch> open_;  ///< the batch that still accepts requests, or null
};

}  // namespace godwit::peers
