#pragma once

#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "daemon/service/api.h"
#include "node/session/session.h"

// Lets any node execute any admin request. The node that the client called authenticates the client
// and sends the request over the group's node link. The receiver runs the route's handler, never
// forwards the request again, and logs it under the client's identity. See decision 0055.
// Use only on the main event loop.
namespace godwit::daemon {

/// Another node, identified by a store that it serves.
struct NodeRef {
  std::string group;
  std::string store;

  /// Returns the value of the `at` parameter that selects this node.
  [[nodiscard]] std::string text() const { return group + "/" + store; }
};

/// Another process.
struct OtherNode {
  std::string name;   ///< of a store in `group`, or else of an entry in [nodes]
  std::string group;  ///< whose link leads to the node; may be empty

  bool operator==(const OtherNode&) const = default;
};

/// Returns the path of `call`, with its current query.
[[nodiscard]] std::string target_of(const Call& call);
/// Returns the name of this node's first store in `group`, which must exist.
[[nodiscard]] std::string own_store(Service& service, const std::string& group);
/// Returns the name under which another node of `group` logs this node's `caller`.
[[nodiscard]] std::string caller_via(const std::string& caller, const GroupConfig& group);
/// Returns the first store of each other node.
[[nodiscard]] std::vector<std::string> other_nodes_of(const GroupConfig& group);
/// Returns the other nodes of the call's group, or of all groups if the call names none. If any
/// region has several nodes, returns all others in [nodes], because a standby node has no group.
[[nodiscard]] std::vector<OtherNode> other_nodes(const Call& call);

/// Calls `OtherNodes::send` on the group's thread. With a `timeout` of 0, the receiver applies the
/// operation's own timeout, and the link detects a silent node.
[[nodiscard]] Task<std::string> send_to_node(node::Session& session, const std::string& store,
                                             const http::Envelope& envelope,
                                             const std::string& body,
                                             const std::shared_ptr<WritePermit>& permit,
                                             Duration timeout, const std::stop_token& stop);
/// Executes `call` on the node that serves `store`, or here if no other node does.
[[nodiscard]] Task<Reply> at_store(Call& call, Handler handler, std::string store);

// Values of `Route::placement`.
[[nodiscard]] Task<Reply> at_this_node(Call& call, Handler handler);
/// In a group without a primary, executes the call here.
[[nodiscard]] Task<Reply> at_primary(Call& call, Handler handler);
/// Executes the call on the node of the path's {target}.
[[nodiscard]] Task<Reply> at_target(Call& call, Handler handler);

/// Executes `call` where its `at` parameter or the route's placement says.
[[nodiscard]] Task<Reply> dispatch(Call& call, const Route& route);
/// Makes a shard's groups accept forwarded requests. Errors: those of `node::Host::call`.
[[nodiscard]] Task<void> accept_forwarded(Service& service, ServedShard& shard);

}  // namespace godwit::daemon
