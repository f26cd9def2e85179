#pragma once

#include <functional>
#include <optional>
#include <string>

#include "cli/common/invocation.h"
#include "config/common/config.h"

namespace godwit::cli {

/// The user's choice of a daemon and a token.
struct ApiOptions {
  std::string api;         ///< defaults to the program's variable API, then to the config
  std::string token_file;  ///< defaults to the program's variable TOKEN, then to the config
};

/// The daemon that the config on this machine describes.
struct LocalDaemon {
  std::string url;
  std::string token;                    ///< never printed
  std::vector<std::string> nodes = {};  ///< the nodes that `--node` could have chosen
};

/// Returns the API's URL, using loopback for a wildcard listen address.
[[nodiscard]] Result<std::string> api_url(const config::ApiConfig& api);
/// Percent-encodes a path segment or a query value.
[[nodiscard]] std::string url_encode(const std::string& text);

/// A request to the daemon's API.
struct ServiceCall {
  std::string method = "GET";
  std::string path;
  nlohmann::ordered_json body;  ///< JSON body; null if there is none
  http::Headers headers = {};
  Body* content = nullptr;  ///< raw body, used instead of `body`
  Bytes content_size = 0;
  /// The call makes the daemon load its certificate, so this machine's daemon may have an expired
  /// one.
  bool renews_certificate = false;
};

/// Client for the HTTP API of a running daemon. Calls fail with the daemon's error code and hint,
/// or with unavailable if the daemon is unreachable.
class ApiClient {
 public:
  using Json = nlohmann::ordered_json;

  /// Errors: invalid_argument for a bad URL or token file.
  [[nodiscard]] static Result<ApiClient> make(Invocation& session, const ApiOptions& options,
                                              const LocalDaemon& local);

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
  /// Streams the events at `path` to `on_event` until it returns false. Errors: unavailable if the
  /// daemon stops.
  [[nodiscard]] Task<void> follow(std::string path,
                                  const std::function<bool(const std::string&)>& on_event);

 private:
  explicit ApiClient(Invocation& session) : session_(&session) {}
  [[nodiscard]] Task<http::Response> send(const ServiceCall& call);

  Invocation* session_;
  std::string token_;
  std::string other_address_ = "--api for another address";  ///< suggested if the daemon is down
  http::Url url_;
  bool is_local_ = false;  ///< the daemon runs on this machine
  std::optional<Duration> timeout_;
};

}  // namespace godwit::cli
