#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "config/common/config.h"
#include "daemon/common/route.h"

// Parsing and validation of untrusted API input. Does no I/O.
namespace godwit::daemon {

/// A request path and its decoded query.
struct RequestTarget {
  std::string path;  ///< still encoded; `match` decodes the placeholder values
  std::map<std::string, std::string> query;
};
/// Splits a request target. Errors: invalid_argument for a bad escape or a duplicate parameter.
[[nodiscard]] Result<RequestTarget> parse_target(std::string_view target);

/// Matches `path` against a route pattern. Returns the placeholder values, or nullopt if it does
/// not match. Errors: invalid_argument for a bad escape.
[[nodiscard]] Result<std::optional<std::map<std::string, std::string>>> match(
    std::string_view pattern, std::string_view path);

/// The result of `find_route`.
struct RouteMatch {
  std::optional<std::size_t> index;         ///< of the route; absent if none matches
  std::map<std::string, std::string> path;  ///< the placeholder values
  std::string other_methods;  ///< methods that the path allows, if the request used another
};
/// Returns the first route that matches. Errors: those of `match`.
[[nodiscard]] Result<RouteMatch> find_route(const std::vector<RouteInfo>& routes,
                                            const std::string& method, const std::string& path);

/// Validates query parameters. Errors: invalid_argument naming the parameter that is unknown (with
/// a suggestion), missing or of the wrong type.
[[nodiscard]] Result<void> check_query(const std::map<std::string, std::string>& query,
                                       const std::vector<Argument>& declared);
/// Parses a JSON body and validates it like `check_query`. An empty body counts as `{}`.
[[nodiscard]] Result<Json> parse_fields(std::string_view body,
                                        const std::vector<Argument>& declared);

/// Returns the access that the token in an Authorization header grants, or nullopt.
[[nodiscard]] std::optional<Access> access_of(std::string_view authorization,
                                              const config::ApiConfig& api);

/// Returns the candidate secrets in a webhook request: a bearer token, a bare Authorization header
/// (MinIO), a Basic password (SNS), or the `secret` query parameter.
[[nodiscard]] std::vector<std::string> candidate_secrets(
    std::string_view authorization, const std::map<std::string, std::string>& query);
/// Masks the `secret` parameter of a request target, for logging.
[[nodiscard]] std::string without_secret(std::string_view target);

/// Parses an ISO 8601 time ("2026-11-21T05:31:10.123Z", "2026-11-21 07:31+02:00", "2026-11-21"; UTC
/// by default) or an age ("2h", "2h ago"). Rounds up to the end of the millisecond, so that a
/// version's displayed time selects that version. Errors: invalid_argument, also for a future time.
[[nodiscard]] Result<WallTime> parse_past_time(std::string_view text, WallTime now);

/// Returns true if a Host header is localhost or a loopback address.
[[nodiscard]] bool is_loopback_host(std::string_view authority);

}  // namespace godwit::daemon
