#pragma once

#include "daemon/service/api.h"
#include "daemon/service/forwarding.h"
#include "daemon/service/node_calls.h"

// Makes the calls of the table: first to the shards of a row's scope, and from each shard to the
// nodes of its scope. Arguments must outlive the tasks. Use only on the main event loop.
namespace godwit::daemon {

/// How long a health check and a status wait for a shard's owner.
inline constexpr Duration kHealthTimeout = std::chrono::milliseconds(700);
inline constexpr Duration kStatusTimeout = std::chrono::seconds(3);
inline constexpr std::string_view kShardCallPath = "/.call/";

/// Returns the origin of the calls for `call`. A request with `at` concerns only that node.
[[nodiscard]] CallOrigin origin_of(const Call& call);

/// Carries calls to the shards (node/calls/shard_scopes.h), through a tunnel unless they are fixed.
/// Errors: those of the function and of `TunnelClient::open`; unsupported if an older release
/// cannot serve the call.
class Dispatcher {
 public:
  explicit Dispatcher(Service& service, CallOrigin origin = {}, CancelToken cancel = {});
  /// Makes calls on behalf of a request, in the group that its path names.
  explicit Dispatcher(const Call& call);

  /// Ends all calls `timeout` from now, and does not wait for a missing owner.
  [[nodiscard]] Dispatcher within(Duration timeout) const;

  /// Runs `function` wherever its row says, and returns the combined value.
  template <auto function, class... Args>
  [[nodiscard]] Task<node::ValueOf<function>> run(const Args&... args) const {
    return node::RowOf<shard_calls::kDaemonCalls, function>::Shards::template run<function>(
        *this, args...);
  }
  /// Calls all shards concurrently, and returns their results in order.
  template <auto function, class... Args>
  [[nodiscard]] auto each(const Args&... args) const {
    return node::each_shard<function>(*this, args...);
  }
  template <auto function, class... Args>
  [[nodiscard]] Task<node::ValueOf<function>> ask(std::uint32_t index, const Args&... args) const {
    return node::decoded<node::ValueOf<function>>(
        send(index, shard_calls::kDaemonCalls.encode<function>(args...)));
  }
  /// Runs a function of node_calls.h in another process.
  template <auto function, class... Args>
  [[nodiscard]] Task<node::ValueOf<function>> ask_node(const OtherNode& other,
                                                       const Args&... args) const {
    return node::decoded<node::ValueOf<function>>(
        send(other, node_calls::kNodeCalls.encode<function>(args...)));
  }

  [[nodiscard]] World& world() const { return context_.world(); }
  [[nodiscard]] std::uint32_t count() const;
  [[nodiscard]] const std::string& group() const { return origin_.group; }

 private:
  [[nodiscard]] Task<std::string> send(std::uint32_t index, node::EncodedCall call) const;
  [[nodiscard]] Task<std::string> send(OtherNode other, node::EncodedCall call) const;

  Service& service_;
  CallOrigin origin_;
  Context context_;
  std::shared_ptr<WritePermit> permit_;
  Duration patience_ = peers::kOwnerPatience;
};

/// A `node::RunAtNodes` for the library's `request`. REQUIRES: the request has reached its shard.
[[nodiscard]] Task<std::string> run_for_library(const Call& request, node::EncodedCall call,
                                                std::shared_ptr<WritePermit> permit,
                                                std::stop_token stop);
/// Serves a request below `kShardCallPath`, and returns the body of the response.
/// A request without a shard can make only the calls of node_calls.h.
[[nodiscard]] asio::awaitable<std::string> answer_shard_call(const Call& request);
/// Like `answer_shard_call`, but sends the response.
[[nodiscard]] asio::awaitable<void> respond_to_call(const Call& request);

}  // namespace godwit::daemon
