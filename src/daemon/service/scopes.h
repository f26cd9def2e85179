#pragma once

#include "daemon/service/api.h"

// Takes a request to the shards that it concerns. These routes return one shard's response, and
// routes that combine values use dispatcher.h instead. Use only on the main event loop.
namespace godwit::daemon {

/// Carries `ApiRequest::caller` to a shard's owner.
inline constexpr const char* kCallerHeader = "X-Godwit-Caller";

/// Executes an authorized request.
[[nodiscard]] Task<Reply> run_in_scope(Call& call, const Route& route);
/// Executes `call` in a fixed shard, or else through a tunnel at the shard's owner.
[[nodiscard]] Task<Reply> in_shard(Call call, const Route& route, std::uint32_t index);
/// Executes `call` in all shards concurrently. Every failure is returned as an error reply.
[[nodiscard]] asio::awaitable<std::vector<Reply>> replies_of_all_shards(Call& call,
                                                                        const Route& route);

// Values of `Route::scope`.
[[nodiscard]] Task<Reply> in_shard_of_bucket(Call& call, const Route& route);
[[nodiscard]] Task<Reply> in_shard_of_key(Call& call, const Route& route);
/// Shard 0 holds the access keys.
[[nodiscard]] Task<Reply> in_first_shard(Call& call, const Route& route);
/// Returns the worst response. A change that fails in some shards stays in effect in the others.
[[nodiscard]] Task<Reply> in_every_shard(Call& call, const Route& route);
/// Keeps a request about this process here, even if this node has no shard.
[[nodiscard]] Task<Reply> in_this_process(Call& call, const Route& route);

}  // namespace godwit::daemon
