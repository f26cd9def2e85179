#pragma once

#include <functional>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>

#include "cli/session.h"

namespace godwit::cli {

/// The daemon's address and the credentials for calling it.
struct ServiceOptions {
  std::string api;         ///< defaults to $GODWIT_API, then to the config
  std::string token_file;  ///< defaults to $GODWIT_TOKEN, then to the config
  std::string group;       ///< empty: the daemon's only group
};

/// Selects the events that `ServiceClient::follow` streams.
enum class EventFilter : std::uint8_t {
  all,
  no_writes  ///< omits the per-write `write_replicated` events
};

/// A request to the daemon's API.
struct ServiceCall {
  std::string method = "GET";
  std::string path;
  nlohmann::ordered_json body;  ///< JSON body; null if there is none
  http::Headers headers = {};
  Body* content = nullptr;  ///< raw body, used instead of `body`
  Bytes content_size = 0;
};

/// Client for the HTTP API of a running daemon. Calls fail with the daemon's error code and hint,
/// or with unavailable if the daemon is unreachable.
class ServiceClient {
 public:
  using Json = nlohmann::ordered_json;

  /// Errors: invalid_argument for a bad URL or token file.
  [[nodiscard]] static Result<ServiceClient> make(Session& session, const ServiceOptions& options);

  /// Sets a timeout for each subsequent call. By default only the command's timeout applies.
  void set_timeout(Duration timeout) { timeout_ = timeout; }

  /// Makes a call and returns the JSON response, or null if the body is empty.
  [[nodiscard]] Task<Json> call(const ServiceCall& call);
  /// Like `call`, for a GET request.
  [[nodiscard]] Task<Json> get(std::string path);
  /// Makes a call and returns the response while its body is still streaming.
  [[nodiscard]] Task<http::Response> open_response(const ServiceCall& call);
  /// Sends a HEAD request and returns the response headers.
  [[nodiscard]] Task<http::Headers> head(const std::string& path);
  /// Returns the status of the selected group, or of all groups if none is selected.
  [[nodiscard]] Task<Json> groups();
  /// Returns the name of the selected group, or of the daemon's only group.
  [[nodiscard]] Task<std::string> group();
  /// Streams events to `on_event` until it returns false. Errors: unavailable if the daemon stops.
  [[nodiscard]] Task<void> follow(EventFilter filter,
                                  const std::function<bool(const std::string&)>& on_event);

 private:
  ServiceClient(Session& session, std::string group)
      : session_(&session), group_(std::move(group)) {}
  [[nodiscard]] Task<http::Response> send(const ServiceCall& call);

  Session* session_;
  std::string group_;
  std::string token_;
  http::Url url_;
  std::optional<Duration> timeout_;
};

/// Percent-encodes a path segment or a query value.
[[nodiscard]] std::string url_encode(const std::string& text);
/// Returns a group's API path with `rest` appended: "/api/v1/groups/NAME/review".
[[nodiscard]] std::string group_path(const std::string& group, const std::string& rest);

}  // namespace godwit::cli
