#include "coordination/etcd.h"

#include <fmt/format.h>

#include <algorithm>
#include <nlohmann/json.hpp>
#include <optional>
#include <string_view>
#include <utility>

#include "base/checksum.h"
#include "base/integer.h"

namespace godwit::etcd {
namespace {

using nlohmann::json;

constexpr Bytes kMaxResponseSize = 64 * kMiB;
/// Maximum buffered size of a watch response.
constexpr Bytes kMaxWatchEventSize = 16 * kMiB;

/// The gRPC status codes that the gateway includes in its responses.
enum class Status : std::uint8_t {
  invalid_argument = 3,
  not_found = 5,
  permission_denied = 7,
  failed_precondition = 9,
  unauthenticated = 16
};

/// Reads an integer field. The gateway encodes 64-bit numbers as strings and omits zeros.
std::int64_t number(const json& object, const char* name) {
  const auto found = object.find(name);
  if (found == object.end()) return 0;
  if (found->is_number_integer()) return found->get<std::int64_t>();
  if (!found->is_string()) return 0;
  return parse_integer<std::int64_t>(found->get_ref<const std::string&>()).value_or(0);
}

std::string text(const json& object, const char* name) {
  const auto found = object.find(name);
  return found != object.end() && found->is_string() ? found->get<std::string>() : "";
}

std::string decoded(const json& object, const char* name) {
  return from_base64(text(object, name)).value_or("");
}

/// Returns the gateway's key range for all keys with `prefix`.
json range_of(const std::string& prefix) {
  return {{"key", to_base64(as_bytes(prefix))},
          {"range_end", to_base64(as_bytes(prefix_upper_bound(prefix)))}};
}

/// An error response from etcd.
struct ErrorResponse {
  unsigned http = 0;
  Status status{};
  std::string message;  ///< etcd's error message

  [[nodiscard]] bool mentions(std::string_view phrase) const { return message.contains(phrase); }
  /// Returns true if the auth token is invalid. Tokens expire after minutes, and when users change.
  [[nodiscard]] bool is_token_invalid() const {
    return status == Status::unauthenticated || mentions("invalid auth token") ||
           mentions("revision of auth store is old");
  }
};

ErrorResponse parse_error(unsigned http, const std::string& body) {
  const json parsed = json::parse(body, nullptr, false);
  ErrorResponse failure{.http = http,
                        .status = static_cast<Status>(number(parsed, "code")),
                        .message = text(parsed, "error")};
  if (failure.message.empty()) failure.message = "status " + std::to_string(http);
  return failure;
}

Error error_of(const ErrorResponse& failure) {
  const std::string& message = failure.message;
  if (failure.mentions("user name is empty")) {
    return Error(Code::permission_denied, message)
        .with_hint("etcd requires authentication: set a user and a password in the config");
  }
  if (failure.mentions("authentication failed")) {
    return Error(Code::permission_denied, message).with_hint("check the user and password of etcd");
  }
  switch (failure.status) {
    case Status::permission_denied:
    case Status::unauthenticated: return {Code::permission_denied, message};
    case Status::not_found: return {Code::not_found, message};
    case Status::invalid_argument: return {Code::invalid_argument, message};
    case Status::failed_precondition: return {Code::precondition_failed, message};
  }
  constexpr unsigned kNotFound = 404;
  if (failure.http == kNotFound) {
    return Error(Code::unsupported, message).with_hint("etcd 3.4 or later is required");
  }
  return {Code::unavailable, message};
}

/// Returns true if a line of a watch response reports a change.
Result<bool> reports_change(std::string_view line) {
  const json parsed = json::parse(line, nullptr, false);
  const auto result = parsed.find("result");
  if (result == parsed.end()) return fail(Code::unavailable, "etcd closed the watch");
  if (number(*result, "compact_revision") != 0) {
    return fail(Code::precondition_failed, "etcd has compacted this revision");
  }
  const auto ended = result->find("canceled");
  if (ended != result->end() && *ended == true) {
    return fail(Code::unavailable, "etcd cancelled the watch: " + text(*result, "cancel_reason"));
  }
  return result->contains("events");
}

/// Returns the longest common prefix of `keys` that ends in '/'.
std::string folder_of(const std::vector<std::string>& keys) {
  std::string folder = keys.front();
  for (const std::string& key : keys) {
    const auto [end, ignored] = std::ranges::mismatch(folder, key);
    folder.erase(end, folder.end());
  }
  return folder.substr(0, folder.rfind('/') + 1);
}

class GatewayClient final : public Client {
 public:
  GatewayClient(http::Transport& transport, Options options, std::vector<http::Endpoint> endpoints)
      : transport_(transport), options_(std::move(options)), endpoints_(std::move(endpoints)) {}

  Task<Snapshot> list(const Context& context, const std::string& prefix) override {
    json payload = range_of(prefix);
    GODWIT_CO_TRY(const json response, co_await call(context, "/v3/kv/range", std::move(payload)));
    Snapshot snapshot;
    if (const auto header = response.find("header"); header != response.end()) {
      snapshot.revision = number(*header, "revision");
    }
    const auto keys = response.find("kvs");
    if (keys == response.end()) co_return snapshot;
    for (const json& entry : *keys) {
      snapshot.keys.push_back({.key = decoded(entry, "key"),
                               .value = decoded(entry, "value"),
                               .lease = number(entry, "lease"),
                               .changed = number(entry, "mod_revision")});
    }
    co_return snapshot;
  }

  Task<void> wait(const Context& context, const std::string& prefix,
                  std::int64_t revision) override {
    json range = range_of(prefix);
    range["start_revision"] = std::to_string(revision + 1);
    const json payload{{"create_request", std::move(range)}};
    const std::string body = payload.dump();
    const http::Endpoint endpoint = endpoints_[current_];
    GODWIT_CO_TRY(const http::Response response,
                  co_await send(context, endpoint, "/v3/watch", body));
    std::string buffer;
    std::string chunk(std::size_t{1} << 14, '\0');
    while (buffer.size() < kMaxWatchEventSize) {
      GODWIT_CO_TRY(const std::size_t count,
                    co_await response.body->read(std::as_writable_bytes(std::span(chunk))));
      if (count == 0) co_return fail(Code::unavailable, "etcd closed the watch");
      buffer.append(chunk, 0, count);
      for (std::size_t end = 0; (end = buffer.find('\n')) != std::string::npos;) {
        GODWIT_CO_TRY(const bool is_change,
                      reports_change(std::string_view(buffer).substr(0, end)));
        if (is_change) co_return Result<void>();
        buffer.erase(0, end + 1);
      }
    }
    co_return Result<void>();
  }

  Task<void> replace(const Context& context, const KeyValue& next) override {
    const std::string key = to_base64(as_bytes(next.key));
    const json unchanged{{"key", key},
                         {"target", "MOD"},
                         {"result", "EQUAL"},
                         {"mod_revision", std::to_string(next.changed)}};
    const json put{{"request_put",
                    {{"key", key},
                     {"value", to_base64(as_bytes(next.value))},
                     {"lease", std::to_string(next.lease)}}}};
    json transaction{{"compare", json::array({unchanged})}, {"success", json::array({put})}};
    GODWIT_CO_TRY(const json response,
                  co_await call(context, "/v3/kv/txn", std::move(transaction)));
    const auto succeeded = response.find("succeeded");
    if (succeeded != response.end() && *succeeded == true) co_return Result<void>();
    co_return fail(Code::precondition_failed, next.key + " was modified concurrently");
  }

  Task<std::int64_t> grant(const Context& context, std::chrono::seconds ttl) override {
    json payload{{"TTL", std::to_string(ttl.count())}};
    GODWIT_CO_TRY(const json response,
                  co_await call(context, "/v3/lease/grant", std::move(payload)));
    const std::int64_t lease = number(response, "ID");
    if (lease == 0) co_return fail(Code::unavailable, "etcd did not grant a lease");
    co_return lease;
  }

  Task<void> renew(const Context& context, std::int64_t lease) override {
    json payload{{"ID", std::to_string(lease)}};
    GODWIT_CO_TRY(const json response,
                  co_await call(context, "/v3/lease/keepalive", std::move(payload)));
    // The response is a one-line stream, in which an error replaces the `result` field.
    const auto result = response.find("result");
    if (result == response.end()) co_return fail(Code::unavailable, "etcd did not renew the lease");
    if (number(*result, "TTL") <= 0) co_return fail(Code::not_found, "the lease has expired");
    co_return Result<void>();
  }

  Task<Lease> time_to_live(const Context& context, std::int64_t lease) override {
    json payload{{"ID", std::to_string(lease)}};
    GODWIT_CO_TRY(const json response,
                  co_await call(context, "/v3/lease/timetolive", std::move(payload)));
    // The TTL is omitted (0) if less than a second remains, and is -1 for an expired lease.
    const std::int64_t remaining = number(response, "TTL");
    if (remaining < 0) co_return fail(Code::not_found, "the session has expired");
    co_return Lease{.left = std::chrono::seconds(remaining),
                    .granted = std::chrono::seconds(number(response, "grantedTTL"))};
  }

  Task<void> revoke(const Context& context, std::int64_t lease) override {
    json payload{{"ID", std::to_string(lease)}};
    GODWIT_CO_CHECK(co_await call(context, "/v3/lease/revoke", std::move(payload)));
    co_return Result<void>();
  }

  Task<void> check_revoke(const Context& context, std::int64_t lease) override {
    json payload{{"ID", std::to_string(lease)}, {"keys", true}};
    GODWIT_CO_TRY(const json session,
                  co_await call(context, "/v3/lease/timetolive", std::move(payload)));
    const auto attached = session.find("keys");
    if (attached == session.end() || !attached->is_array() || attached->empty())
      co_return Result<void>();
    std::vector<std::string> keys;
    json puts = json::array();
    for (const json& key : *attached) {
      keys.push_back(from_base64(key.is_string() ? key.get<std::string>() : "").value_or(""));
      puts.push_back({{"request_put", {{"key", key}}}});
    }
    // Test write permission without writing: etcd checks it even if the txn's condition is false.
    const json always_false{{"key", attached->front()},
                            {"target", "CREATE"},
                            {"result", "LESS"},
                            {"create_revision", "0"}};
    json transaction{{"compare", json::array({always_false})}, {"success", std::move(puts)}};
    const Result<json> response = co_await call(context, "/v3/kv/txn", std::move(transaction));
    if (response) co_return Result<void>();
    if (response.error().code() != Code::permission_denied) co_return fail(Error(response.error()));
    const std::string own_role = co_await role(context);
    co_return fail(
        Error(response.error())
            .with_hint(fmt::format("etcdctl role grant-permission {} --prefix readwrite {}",
                                   own_role, folder_of(keys))));
  }

 private:
  /// Sends a request to the endpoint that responded last, failing over to the other endpoints.
  Task<json> call(const Context& context, std::string path, json payload) {
    const std::string body = payload.dump();
    std::optional<Error> error;
    // Try once more than there are endpoints, because a pooled connection may have been closed.
    for (std::size_t attempt = 0; attempt <= endpoints_.size(); ++attempt) {
      GODWIT_CO_CHECK(context.check());
      const std::size_t index = current_;
      const http::Endpoint& endpoint = endpoints_[index];
      const Context limited = context.with_timeout(options_.timeout);
      Result<http::Response> response = co_await send(limited, endpoint, path, body);
      Result<std::string> content = std::string();
      if (response) content = co_await read_all(*response->body, kMaxResponseSize);
      if (response && content) {
        json parsed = json::parse(*content, nullptr, false);
        if (parsed.is_object()) co_return parsed;
        co_return fail(Error(Code::corrupted, "the endpoint is not an etcd server")
                           .at({.store = endpoint.to_string()}));
      }
      error = response ? content.error() : response.error();
      if (error->code() != Code::unavailable && error->code() != Code::timed_out) break;
      // An etcd that has lost its data hangs on requests with an old token, so log in again.
      if (error->code() == Code::timed_out) token_.clear();
      if (current_ == index) current_ = (index + 1) % endpoints_.size();
    }
    if (error->code() != Code::timed_out) co_return fail(*std::move(error));
    co_return fail(Error(Code::unavailable, error->message()).caused_by(*error).at(error->where()));
  }

  /// Sends a request, logging in if necessary. The response body may still be streaming.
  Task<http::Response> send(const Context& context, const http::Endpoint& endpoint,
                            const std::string& path, const std::string& payload) {
    const bool has_user = !options_.user.empty();
    for (bool is_last = !has_user;; is_last = true) {
      if (has_user && !is_auth_disabled_ && token_.empty()) {
        GODWIT_CO_CHECK(co_await log_in(context, endpoint));
      }
      GODWIT_CO_TRY(http::Response response, co_await post(context, endpoint, path, payload));
      if (response.status == 200) co_return response;
      GODWIT_CO_TRY(const std::string body, co_await read_all(*response.body, kMiB));
      const ErrorResponse failure = parse_error(response.status, body);
      // Authentication may have been enabled since the last login.
      const bool needs_login = failure.is_token_invalid() || failure.mentions("user name is empty");
      if (is_last || !needs_login)
        co_return fail(error_of(failure).at({.store = endpoint.to_string()}));
      token_.clear();
      is_auth_disabled_ = false;
    }
  }

  Task<http::Response> post(const Context& context, const http::Endpoint& endpoint,
                            const std::string& path, const std::string& payload) {
    ViewBody body(as_bytes(payload));
    http::Request request{.method = "POST",
                          .endpoint = endpoint,
                          .target = path,
                          .body = &body,
                          .body_size = payload.size(),
                          .tls = &options_.tls,
                          .proxying = http::Proxying::never};
    if (!token_.empty()) request.headers.set("Authorization", token_);
    co_return co_await transport_.send(context, request);
  }

  Task<void> log_in(const Context& context, const http::Endpoint& endpoint) {
    token_.clear();
    const json credentials{{"name", options_.user}, {"password", options_.password}};
    const std::string payload = credentials.dump();
    GODWIT_CO_TRY(const http::Response response,
                  co_await post(context, endpoint, "/v3/auth/authenticate", payload));
    GODWIT_CO_TRY(const std::string body, co_await read_all(*response.body, kMiB));
    if (response.status == 200) {
      token_ = text(json::parse(body, nullptr, false), "token");
      co_return Result<void>();
    }
    const ErrorResponse failure = parse_error(response.status, body);
    if (!failure.mentions("authentication is not enabled")) {
      co_return fail(error_of(failure).at({.store = endpoint.to_string()}));
    }
    is_auth_disabled_ = true;
    co_return Result<void>();
  }

  /// Returns the user's first role, or the placeholder "ROLE" if etcd does not reveal it.
  asio::awaitable<std::string> role(const Context& context) {
    json payload{{"name", options_.user}};
    const Result<json> user = co_await call(context, "/v3/auth/user/get", std::move(payload));
    if (!user) co_return "ROLE";
    const auto roles = user->find("roles");
    const bool has_role = roles != user->end() && roles->is_array() && !roles->empty();
    co_return has_role && roles->front().is_string() ? roles->front().get<std::string>() : "ROLE";
  }

  http::Transport& transport_;
  const Options options_;
  const std::vector<http::Endpoint> endpoints_;
  std::size_t current_ = 0;  ///< the endpoint to try first
  std::string token_;        ///< empty if not logged in
  bool is_auth_disabled_ = false;
};

}  // namespace

Result<std::unique_ptr<Client>> Client::make(http::Transport& transport, Options options) {
  std::vector<http::Endpoint> endpoints;
  for (const std::string& text : options.endpoints) {
    GODWIT_TRY(const http::Url url, http::parse_url(text));
    endpoints.push_back(url.endpoint);
  }
  if (endpoints.empty()) return fail(Code::invalid_argument, "no etcd endpoint is configured");
  return std::make_unique<GatewayClient>(transport, std::move(options), std::move(endpoints));
}

}  // namespace godwit::etcd
