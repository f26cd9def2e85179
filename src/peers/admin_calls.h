#pragma once

#include <functional>
#include <map>
#include <string>

#include "http/calls.h"
#include "http/envelope.h"

/// Carries an operator's request to another node of a group. A request other than a GET has a
/// permit (http/permits.h), which takes three calls: "admin/clock" reads the receiver's clock,
/// "admin/request" delivers the envelope, and the receiver may call "admin/extend" at the sender.
/// Thread safety: engine executor only.
namespace godwit::peers {

struct KnownNodes;

inline constexpr std::string_view kAdminCalls = "admin/";

/// Executes an admin request of another node, and returns the response instead of sending it. The
/// daemon defines the encoding of the envelope's route and of the response.
using AdminHandler = std::function<Task<std::string>(http::EnvelopeExchange& request)>;

/// Makes the admin calls to one node.
class AdminClient {
 public:
  /// `send` fails at once while `is_unresponsive` is true. The arguments must outlive this object.
  AdminClient(World& world, const http::RpcClient& client, const bool& is_unresponsive)
      : world_(world), client_(client), is_unresponsive_(is_unresponsive) {}

  /// Passes a request to the node's AdminHandler. Fails only once the request can no longer start,
  /// unless `context` ends. Errors: those of http::RpcClient::send.
  [[nodiscard]] Task<std::string> send(const Context& context, http::Envelope envelope,
                                       const std::string& body);
  /// Asks the node to extend a permit that it has issued. Errors: unavailable if the node refuses;
  /// those of http::RpcClient.
  [[nodiscard]] Task<void> ask_for(http::PermitExtension extension) const;
  /// Extends a permit that `send` has issued, within the permit of that call's context. Returns
  /// false if no such call awaits its response. Errors: those of `WritePermit::ensure`.
  [[nodiscard]] Task<bool> extend(http::PermitExtension extension);

 private:
  World& world_;
  const http::RpcClient& client_;
  const bool& is_unresponsive_;
  http::PermitIssuer permits_{world_};
  std::map<std::uint64_t, Context> sending_;  ///< by the ID of the permit
};

/// Serves a `call` that begins with `kAdminCalls`. `handler` may be null.
[[nodiscard]] asio::awaitable<void> serve_admin_call(World& world, http::Exchange& link,
                                                     std::string call, KnownNodes nodes,
                                                     AdminHandler handler);

}  // namespace godwit::peers
