#pragma once

#include "library/call_client.h"

namespace godwit::library {

/// Carries one call to the shards that its scope chooses (node/calls/shard_scopes.h).
/// Thread safety: engine thread only.
class ShardedCall {
 public:
  using Send = std::function<Task<std::string>(std::uint32_t, EncodedCall, const CallStreams&)>;

  /// `streams` must outlive this object.
  ShardedCall(World& world, std::uint32_t count, node::CallKind kind, const CallStreams& streams,
              Send send);

  [[nodiscard]] World& world() const { return world_; }
  [[nodiscard]] std::uint32_t count() const { return count_; }
  template <auto function, class... Args>
  [[nodiscard]] Task<node::ValueOf<function>> ask(std::uint32_t shard, const Args&... args) const {
    const CallStreams& streams = joined_.empty() ? streams_ : joined_[shard];
    return node::decoded<node::ValueOf<function>>(
        send_(shard, encode_call<function>(args...), streams));
  }

 private:
  World& world_;
  const std::uint32_t count_;
  const CallStreams& streams_;
  std::vector<CallStreams> joined_;  ///< by shard, for upkeep that emits findings and progress
  const Send send_;
};

}  // namespace godwit::library
