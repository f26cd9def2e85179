#pragma once

#include <functional>
#include <vector>

#include "peers/batcher.h"
#include "peers/wire.h"

namespace godwit::peers {

/// Sends pushes to one node, small ones in batches. Thread safety: engine executor only.
class PushBatcher {
 public:
  /// Makes one `push` call, and returns one result per push.
  using Call = std::function<Task<std::vector<PushResult>>(const Context&,
                                                           const std::vector<replica::Push>&)>;
  explicit PushBatcher(Call call);

  /// Sends `push` and returns the node's response. If a shared request fails or is slow, each of
  /// its pushes is sent again alone, so that one blocked key cannot delay other keys for long.
  /// Errors: the node's error for this push; the errors of the call; limit_exceeded if 256 MiB of
  /// pushes are in flight.
  [[nodiscard]] Task<replica::Holding> send(const Context& context, const replica::Push& push);

 private:
  [[nodiscard]] Task<PushResult> send_alone(const Context& context, const replica::Push& push);

  Call call_;
  Batcher<replica::Push, PushResult> batches_;
  Bytes in_flight_ = 0;
};

}  // namespace godwit::peers
