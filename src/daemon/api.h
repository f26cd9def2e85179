#pragma once

#include <boost/describe/enum.hpp>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "daemon/json.h"
#include "http/server.h"
#include "world/task.h"

namespace godwit::daemon {

class Service;

/// The result of a route handler.
struct Reply {
  unsigned status = 200;
  Json body;
  http::Headers headers;
  bool sent = false;     ///< the handler has already sent the response
  bool follows = false;  ///< an open-ended stream; never logged as slow
};

/// A request whose path, authorization and arguments have been validated.
struct Call {
  Service& service;
  http::Exchange& exchange;
  std::string id;                            ///< request ID, for logs and errors
  std::map<std::string, std::string> path;   ///< values of the {NAME} placeholders
  std::map<std::string, std::string> query;  ///< decoded; only parameters that the route declares
  Json body;                                 ///< object with only the route's declared fields
  std::string caller = {};                   ///< how the client logged in
  /// If another node forwarded the request: their common group, to which the request is confined.
  std::string via_group = {};

  [[nodiscard]] std::string argument(const std::string& name) const {
    const auto found = query.find(name);
    return found == query.end() ? std::string() : found->second;
  }
};

/// The role that a route requires. Up to `operate`, each role includes the earlier roles.
enum class Access : std::uint8_t {
  open,
  metrics,
  read,
  operate,
  hook  ///< needs the group's webhook secret or the operate token
};
BOOST_DESCRIBE_ENUM(Access, open, metrics, read, operate, hook)

enum class Type : std::uint8_t { text, boolean, count };

/// A query parameter or JSON body field of a route.
struct Argument {
  std::string name;
  Type type = Type::text;
  bool required = false;
  std::string help;
};

/// The kind of request body that a route accepts.
enum class Input : std::uint8_t {
  nothing,
  json,  ///< validated against `Route::fields`
  bytes  ///< read by the handler
};

using Handler = Task<Reply> (*)(Call&);
/// Runs a handler on the nodes that can execute the call. See forwarding.h.
using Placement = Task<Reply> (*)(Call&, Handler);

/// One API operation. Drives dispatch, validation and the OpenAPI document.
struct Route {
  std::string method;
  std::string path;  ///< "/api/v1/groups/{group}"; "{key...}" matches the rest of the path
  Access access = Access::read;
  Handler handler = nullptr;
  Placement placement = nullptr;  ///< null: the route is never forwarded, and has no `at` parameter
  Placement at_all = nullptr;  ///< used instead of `placement` for `at=all`, if the route allows it
  std::string summary;
  std::string response;  ///< `Property::type` (schemas.h) or media type; "" for no body
  unsigned error_status_with_body = 0;  ///< an error status sent with a `response` body, or 0
  std::vector<Argument> query;
  Input input = Input::nothing;
  std::vector<Argument> fields;
};

/// Returns all routes.
[[nodiscard]] const std::vector<Route>& routes();

/// Returns the OpenAPI 3.0 document for all routes, indented.
[[nodiscard]] std::string openapi();

/// Returns the access that the request's token grants. If the API has no tokens, everyone has full
/// access; the API then listens only on loopback.
[[nodiscard]] std::optional<Access> granted_access(const Service& service,
                                                   const http::RequestHead& head);

/// Maps the code of a godwit `Error` to an HTTP status.
[[nodiscard]] unsigned status_of(Code code);
/// Builds the body of every error response: {"error":{"code","message",...},"request_id"}.
[[nodiscard]] Json error_json(const Error& error, const std::string& request_id);
[[nodiscard]] Reply error_reply(const Error& error, const std::string& request_id);

/// Serves one request: routes it, checks authorization and arguments, runs the handler, and logs.
[[nodiscard]] asio::awaitable<void> serve(Service& service, http::Exchange& exchange);

/// Like `serve`, for a request that another node of `group` has authorized. Returns the response.
[[nodiscard]] asio::awaitable<Reply> serve_forwarded(Service& service, http::Exchange& exchange,
                                                     const std::string& group,
                                                     const std::string& caller);

// Each function returns the HTTP API's routes for one subject.
[[nodiscard]] std::vector<Route> system_routes();
[[nodiscard]] std::vector<Route> group_routes();
[[nodiscard]] std::vector<Route> target_routes();
[[nodiscard]] std::vector<Route> review_routes();
[[nodiscard]] std::vector<Route> version_routes();
[[nodiscard]] std::vector<Route> object_routes();
[[nodiscard]] std::vector<Route> bucket_routes();
[[nodiscard]] std::vector<Route> key_routes();
[[nodiscard]] std::vector<Route> job_routes();
[[nodiscard]] std::vector<Route> doctor_routes();
[[nodiscard]] std::vector<Route> console_routes();
[[nodiscard]] std::vector<Route> hook_routes();
[[nodiscard]] std::vector<Route> postgres_routes();

}  // namespace godwit::daemon
