#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "world/body.h"
#include "world/context.h"

namespace godwit::http {
class Exchange;
}

namespace godwit::group {

enum class RequestKind : std::uint8_t {
  download,  ///< a read of an object, which the read preference may direct to a local store
  read,
  write,
};

/// A client's request. Only the front ends of the two nodes know the encoding of the head and of
/// the response.
struct WholeRequest {
  RequestKind kind = RequestKind::read;
  std::string head;
  Body& body;
  std::optional<Bytes> size;  ///< of `body`, if known
  /// `body` can be read only once, so the request first waits until the receiver has accepted it.
  bool is_streamed = false;
  std::function<Task<void>(Body& response)> receive;
};

/// Carries a request of several steps to the front end of the primary's node, so that the steps
/// cost one round trip together. Thread safety: engine executor only.
class RequestChannel {
 public:
  /// Executes a forwarded request, whose body and response pass through `link`. The contexts of all
  /// writes must have `permit`. To decline the request, returns without a response or an effect.
  using Handler = std::function<asio::awaitable<void>(http::Exchange& link, std::string head,
                                                      std::shared_ptr<WritePermit> permit)>;

  virtual ~RequestChannel() = default;

  /// Returns true if a request of `kind` needs the primary, which serves on another node.
  [[nodiscard]] virtual bool should_forward(RequestKind kind) const = 0;
  /// Returns true if this node's store can now serve a request with ReadOptions::may_be_local.
  [[nodiscard]] virtual bool has_local_store(RequestKind kind) const = 0;
  /// Sends `request` once, and never waits for a primary. Fails with Outcome::not_applied if the
  /// request has had no effect. Any other failure is reported only when no more write can start.
  [[nodiscard]] virtual Task<void> forward(const Context& context, const WholeRequest& request) = 0;
  /// Sets the handler for the requests of other nodes. Null declines all requests.
  virtual void set_handler(Handler handler) = 0;
};

}  // namespace godwit::group
