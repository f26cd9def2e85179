#pragma once

#include <boost/describe/enum.hpp>
#include <map>
#include <string>
#include <vector>

#include "daemon/common/json.h"
#include "http/server.h"
#include "world/task.h"

namespace godwit::daemon {

/// The result of a route handler.
struct Reply {
  unsigned status = 200;
  Json body;
  http::Headers headers;
  bool sent = false;     ///< the handler has already sent the response
  bool follows = false;  ///< an open-ended stream; never logged as slow
};

/// A request whose path, authorization and arguments have been validated.
struct ApiRequest {
  http::Exchange& exchange;
  std::string id;                            ///< request ID, for logs and errors
  std::map<std::string, std::string> path;   ///< values of the {NAME} placeholders
  std::map<std::string, std::string> query;  ///< decoded; only parameters that the route declares
  Json body;                                 ///< object with only the route's declared fields
  std::string caller = {};                   ///< how the client logged in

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

/// An API operation without its handler. Drives routing, validation and the OpenAPI document.
struct RouteInfo {
  std::string method;
  std::string path;  ///< "/api/v1/groups/{group}"; "{key...}" matches the rest of the path
  Access access = Access::read;
  std::string summary;
  std::string response;  ///< `Property::type` (schema.h) or media type; "" for no body
  unsigned error_status_with_body = 0;  ///< an error status sent with a `response` body, or 0
  std::vector<Argument> query;
  Input input = Input::nothing;
  std::vector<Argument> fields;
};

/// Maps the code of a godwit `Error` to an HTTP status.
[[nodiscard]] unsigned status_of(Code code);
/// Builds the body of every error response: {"error":{"code","message",...},"request_id"}.
[[nodiscard]] Json error_json(const Error& error, const std::string& request_id);
[[nodiscard]] Reply error_reply(const Error& error, const std::string& request_id);

/// Sends `text` with the media type `type` as the response.
[[nodiscard]] Task<Reply> send_text(ApiRequest& request, const char* type, std::string text);

}  // namespace godwit::daemon
