#pragma once

#include <string>
#include <vector>

#include "daemon/common/route.h"

namespace godwit::pg {

class Service;

/// One API operation.
struct Route {
  Task<daemon::Reply> (*handler)(Service&, daemon::ApiRequest&) = nullptr;
  daemon::RouteInfo info;
};

[[nodiscard]] const std::vector<Route>& routes();
/// Returns the `info` of each of `routes`, in the same order.
[[nodiscard]] const std::vector<daemon::RouteInfo>& route_infos();
/// Returns the OpenAPI 3.0 document for all routes, indented.
[[nodiscard]] std::string openapi();

}  // namespace godwit::pg
