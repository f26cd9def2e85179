#pragma once

#include <optional>
#include <string>

#include "daemon/common/api_service.h"

namespace godwit::daemon {

/// Serves one request: routes it, checks authorization and arguments, runs the handler, and logs.
[[nodiscard]] asio::awaitable<void> serve(ApiService& service, http::Exchange& exchange);

/// Returns the client's X-Request-Id if it is safe to log, otherwise a new ID.
[[nodiscard]] std::string request_id_of(ApiService& service, const http::RequestHead& head);
/// Returns the access that the request's token grants. If the API has no tokens, everyone has full
/// access; the API then listens only on loopback.
[[nodiscard]] std::optional<Access> granted_access(const ApiService& service,
                                                   const http::RequestHead& head);
/// Validates the query, and reads a JSON body into `request.body`. Errors: invalid_argument.
[[nodiscard]] Task<void> read_arguments(ApiRequest& request, const RouteInfo& route);
/// Returns the response for the result of a handler.
[[nodiscard]] Reply reply_of(Result<Reply> result, const std::string& id);
/// Sends `reply`, unless the handler has responded. Takes its headers.
[[nodiscard]] asio::awaitable<void> send_reply(http::Exchange& exchange, Reply& reply,
                                               const std::string& id);

// The responses of the routes that all daemons have.
[[nodiscard]] Reply alive_reply();
[[nodiscard]] Task<Reply> reload_reply(ApiService& service, const ApiRequest& request);
[[nodiscard]] Reply reload_reply(const ReloadReport& report, ReloadMode mode);
[[nodiscard]] ReloadMode reload_mode_of(const ApiRequest& request);
/// Sends the events that pass `filter` as server-sent events, until the client or the server stops.
[[nodiscard]] Task<Reply> stream_events(ApiService& service, ApiRequest& request,
                                        EventFilter filter);
/// Like `stream_events`, for events that the caller collects.
[[nodiscard]] Task<Reply> stream_subscription(World& world, ApiRequest& request,
                                              Subscription& subscription);

}  // namespace godwit::daemon
