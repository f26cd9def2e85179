#pragma once

#include "gateway/calls/call.h"
#include "http/calls.h"
#include "http/envelope.h"
#include "objects/registry.h"
#include "store/shard.h"

namespace godwit::gateway {

/// The calls that one shard's gateway makes to the other shards of its region (decision 69).
/// Errors: those of the other shard, and of `http::RpcClient`. Use only on the event loop thread.
class OtherShards {
 public:
  /// Opens the source of the copy that `exchange` requests. The headers go into the response.
  using OpenSourceFor = std::function<S3Task<OpenSource>(
      http::EnvelopeExchange& exchange, std::optional<ByteRange> range, http::Headers& headers)>;

  /// Returns the name of the group without which the shards cannot work together.
  [[nodiscard]] static const std::string& needed_group(const objects::Config& config) {
    return config.keys_in.empty() ? config.new_buckets_in : config.keys_in;
  }

  /// `transport` takes the port of a request as the index of a shard. The references must outlive
  /// this object. REQUIRES: `needed_group` is open.
  OtherShards(Shard own, http::Transport& transport, Registry& registry, OpenSourceFor open);

  /// Returns true if `bucket` belongs to this gateway's shard.
  [[nodiscard]] bool is_own(const std::string& bucket) const {
    return shard_of(bucket) == own_.index;
  }
  /// Adds the names and creation times of the other shards' buckets, and sorts all by name.
  [[nodiscard]] Task<void> add_buckets(std::vector<BucketInfo>& buckets) const;
  /// Executes `open_copy_source` at the shard of `bucket`, which checks the signature again.
  [[nodiscard]] S3Task<OpenSource> open_source(const Call& call, const std::string& bucket,
                                               std::optional<ByteRange> range) const;
  /// Serves a call of another shard.
  [[nodiscard]] asio::awaitable<void> answer(http::Exchange& exchange);

 private:
  [[nodiscard]] std::uint32_t shard_of(const std::string& bucket) const {
    return registry_.config().shard_of(bucket, own_.count);
  }
  [[nodiscard]] Task<std::string> ask(Context context, std::uint32_t shard, std::string call,
                                      std::string arguments) const;
  [[nodiscard]] Task<group::RecordChanges> key_changes(const Context& context,
                                                       const group::RecordQuery& query) const;
  [[nodiscard]] Task<std::string> answer_keys(const std::string& arguments, CancelToken stopping);
  [[nodiscard]] Task<std::string> answer_buckets();
  [[nodiscard]] Task<void> answer_source(http::Exchange& link, const std::string& arguments);

  const Shard own_;
  http::Transport& transport_;
  Registry& registry_;
  const objects::Group& group_;
  const OpenSourceFor open_;
};

}  // namespace godwit::gateway
