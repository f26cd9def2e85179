#pragma once

#include <string>
#include <vector>

#include "daemon/common/route.h"

namespace godwit::daemon {

class ServedShard;
class Service;
struct Route;

/// A request, with the daemon that serves it.
struct Call : ApiRequest {
  Service& service;
  /// The shard in which a route with a scope runs. For other routes, any shard that can forward the
  /// request to another region, or null.
  std::shared_ptr<ServedShard> shard = {};
  /// If another node forwarded the request: their common group, to which the request is confined.
  std::string via_group = {};
};

using Handler = Task<Reply> (*)(Call&);
/// Runs a handler on the nodes that can execute the call. See forwarding.h.
using Placement = Task<Reply> (*)(Call&, Handler);
/// Runs a route in the shards that the call concerns. See scopes.h.
using Scope = Task<Reply> (*)(Call&, const Route&);

/// One API operation: the fields of `RouteInfo`, with the handler and its placement.
struct Route {
  std::string method;
  std::string path;
  Access access = Access::read;
  Handler handler = nullptr;
  Scope scope = nullptr;  ///< null: the handler runs once, and reaches shards by `Dispatcher`
  Placement placement = nullptr;  ///< null: the route is never forwarded, and has no `at` parameter
  Placement at_all = nullptr;  ///< used instead of `placement` for `at=all`, if the route allows it
  std::string summary;
  std::string response;
  unsigned error_status_with_body = 0;
  std::vector<Argument> query;
  Input input = Input::nothing;
  std::vector<Argument> fields;
};

/// Returns all routes.
[[nodiscard]] const std::vector<Route>& routes();
/// Returns the description of each of `routes`, in the same order.
[[nodiscard]] const std::vector<RouteInfo>& route_infos();

/// Returns the OpenAPI 3.0 document for all routes, indented.
[[nodiscard]] std::string openapi();

/// Serves a request that another node of `group` has authorized. Returns the encoded response.
[[nodiscard]] asio::awaitable<std::string> serve_forwarded(Service& service, std::uint32_t shard,
                                                           http::Exchange& exchange,
                                                           const std::string& group,
                                                           const std::string& caller);
/// Writes such a request, which has ended with `status`, to the logs.
void log_forwarded(const Call& call, const std::string& operation, unsigned status, MonoTime began);

/// Serves a request that a node of this region has authorized, and sent to an open shard.
[[nodiscard]] asio::awaitable<void> serve_tunnelled(Service& service, std::uint32_t shard,
                                                    http::Exchange& exchange);

/// Logs that an operator's `call` has changed a group or one of its targets.
void log_action(Call& call);

// Each function returns the HTTP API's routes for one subject.
[[nodiscard]] std::vector<Route> system_routes();
[[nodiscard]] std::vector<Route> trace_routes();
[[nodiscard]] std::vector<Route> group_routes();
[[nodiscard]] std::vector<Route> target_routes();
[[nodiscard]] std::vector<Route> review_routes();
[[nodiscard]] std::vector<Route> version_routes();
[[nodiscard]] std::vector<Route> audit_routes();
[[nodiscard]] std::vector<Route> object_routes();
[[nodiscard]] std::vector<Route> library_routes();
[[nodiscard]] std::vector<Route> upload_routes();
[[nodiscard]] std::vector<Route> bucket_routes();
[[nodiscard]] std::vector<Route> key_routes();
[[nodiscard]] std::vector<Route> job_routes();
[[nodiscard]] std::vector<Route> doctor_routes();
[[nodiscard]] std::vector<Route> login_routes();
[[nodiscard]] std::vector<Route> console_routes();
[[nodiscard]] std::vector<Route> hook_routes();

}  // namespace godwit::daemon
