#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "peers/wire.h"

namespace godwit::peers {

/// Sends pushes to one node. Small pushes that start in the same turn of the event loop share one
/// request; these are the writes that shared a catalog commit. A push never waits for an earlier
/// request, so batching adds no round trip. Thread safety: engine executor only.
class PushBatcher {
 public:
  /// Makes one `push` call, and returns one result per push.
  using Call = std::function<Task<std::vector<PushResult>>(const Context&,
                                                           const std::vector<replica::Push>&)>;
  explicit PushBatcher(Call call) : call_(std::move(call)) {}

  /// Sends `push` and returns the node's response. If a shared request fails or is slow, each of
  /// its pushes is sent again alone, so that one blocked key cannot delay other keys for long.
  /// Errors: the node's error for this push; the errors of the call; limit_exceeded if 256 MiB of
  /// pushes are in flight.
  [[nodiscard]] Task<replica::Holding> send(const Context& context, const replica::Push& push);

 private:
  struct Batch;

  [[nodiscard]] asio::awaitable<std::optional<PushResult>> send_shared(const Context& context,
                                                                       const replica::Push& push);
  [[nodiscard]] Task<PushResult> send_alone(const Context& context, const replica::Push& push);

  Call call_;
  std::shared_ptr<Batch> open_;  ///< the batch that still accepts pushes, or null
  Bytes in_flight_ = 0;
};

}  // namespace godwit::peers
