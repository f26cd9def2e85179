#include "coordination/etcd.h"

#include <algorithm>
#include <charconv>
#include <nlohmann/json.hpp>
#include <optional>
#include <string_view>
#include <utility>

#include "base/checksum.h"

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
  const auto& text = found->get_ref<const std::string&>();
  std::int64_t value = 0;
  std::from_chars(text.data(), text.data() + text.size(), value);
  return value;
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
struct Refusal {
  unsigned http = 0;
  Status status{};
  std::string words;  ///< etcd's error message

  [[nodiscard]] bool says(std::string_view what) const { return words.contains(what); }
  /// Returns true if the auth token is invalid. Tokens expire after minutes, and when users change.
  [[nodiscard]] bool is_about_token() const {
    return status == Status::unauthenticated || says("invalid auth token") ||
           says("revision of auth store is old");
  }
};

Refusal read_refusal(unsigned http, const std::string& body) {
  const json told = json::parse(body, nullptr, false);
  Refusal refusal{.http = http,
                  .status = static_cast<Status>(number(told, "code")),
                  .words = text(told, "error")};
  if (refusal.words.empty()) refusal.words = "status " + std::to_string(http);
  return refusal;
}

Error error_of(const Refusal& refusal) {
  const std::string& words = refusal.words;
  if (refusal.says("user name is empty")) {
    return Error(Code::permission_denied, words)
        .with_hint("etcd requires authentication: set a user and a password in the config");
  }
  if (refusal.says("authentication failed")) {
    return Error(Code::permission_denied, words).with_hint("check the user and password of etcd");
  }
  switch (refusal.status) {
    case Status::permission_denied:
    case Status::unauthenticated: return {Code::permission_denied, words};
    case Status::not_found: return {Code::not_found, words};
    case Status::invalid_argument: return {Code::invalid_argument, words};
    case Status::failed_precondition: return {Code::precondition_failed, words};
  }
  constexpr unsigned kNotFound = 404;
  if (refusal.http == kNotFound) {
    return Error(Code::unsupported, words).with_hint("etcd 3.4 or later is required");
  }
  return {Code::unavailable, words};
}

class GatewayClient final : public Client {
 public:
  GatewayClient(http::Transport& transport, Options options, std::vector<http::Endpoint> endpoints)
      : transport_(transport), options_(std::move(options)), endpoints_(std::move(endpoints)) {}

  Task<Snapshot> list(const Context& context, const std::string& prefix) override;
  Task<void> wait(const Context& context, const std::string& prefix,
                  std::int64_t revision) override;
  Task<void> replace(const Context& context, const KeyValue& next) override;
  Task<std::int64_t> grant(const Context& context, std::chrono::seconds ttl) override;
  Task<void> renew(const Context& context, std::int64_t lease) override;
  Task<Lease> look(const Context& context, std::int64_t lease) override;
  Task<void> revoke(const Context& context, std::int64_t lease) override;
  Task<void> check_revoke(const Context& context, std::int64_t lease) override;

 private:
  /// Sends a request to the endpoint that responded last, failing over to the other endpoints.
  [[nodiscard]] Task<json> ask(const Context& context, std::string path, json question);
  /// Sends a request, logging in if necessary. The response body may still be streaming.
  [[nodiscard]] Task<http::Response> send(const Context& context, const http::Endpoint& endpoint,
                                          const std::string& path, const std::string& question);
  [[nodiscard]] Task<http::Response> post(const Context& context, const http::Endpoint& endpoint,
                                          const std::string& path, const std::string& question);
  /// Returns the user's first role, or the placeholder "ROLE" if etcd does not reveal it.
  [[nodiscard]] asio::awaitable<std::string> role(const Context& context);
  [[nodiscard]] Task<void> log_in(const Context& context, const http::Endpoint& endpoint);

  http::Transport& transport_;
  const Options options_;
  const std::vector<http::Endpoint> endpoints_;
  std::size_t current_ = 0;  ///< the endpoint to try first
  std::string token_;        ///< empty if not logged in
  bool has_no_users_ = false;
};

Task<http::Response> GatewayClient::post(const Context& context, const http::Endpoint& endpoint,
                                         const std::string& path, const std::string& question) {
  ViewBody body(as_bytes(question));
  http::Request request{.method = "POST",
                        .endpoint = endpoint,
                        .target = path,
                        .body = &body,
                        .body_size = question.size(),
                        .tls = &options_.tls,
                        .proxying = http::Proxying::never};
  if (!token_.empty()) request.headers.set("Authorization", token_);
  co_return co_await transport_.send(context, request);
}

Task<void> GatewayClient::log_in(const Context& context, const http::Endpoint& endpoint) {
  token_.clear();
  const json who{{"name", options_.user}, {"password", options_.password}};
  const std::string question = who.dump();
  GODWIT_CO_TRY(const http::Response answer,
                co_await post(context, endpoint, "/v3/auth/authenticate", question));
  GODWIT_CO_TRY(const std::string body, co_await read_all(*answer.body, kMiB));
  if (answer.status == 200) {
    token_ = text(json::parse(body, nullptr, false), "token");
    co_return Result<void>();
  }
  const Refusal refusal = read_refusal(answer.status, body);
  if (!refusal.says("authentication is not enabled")) {
    co_return fail(error_of(refusal).at({.store = endpoint.to_string()}));
  }
  has_no_users_ = true;
  co_return Result<void>();
}

Task<http::Response> GatewayClient::send(const Context& context, const http::Endpoint& endpoint,
                                         const std::string& path, const std::string& question) {
  const bool has_user = !options_.user.empty();
  for (bool is_last = !has_user;; is_last = true) {
    if (has_user && !has_no_users_ && token_.empty()) {
      GODWIT_CO_CHECK(co_await log_in(context, endpoint));
    }
    GODWIT_CO_TRY(http::Response answer, co_await post(context, endpoint, path, question));
    if (answer.status == 200) co_return answer;
    GODWIT_CO_TRY(const std::string body, co_await read_all(*answer.body, kMiB));
    const Refusal refusal = read_refusal(answer.status, body);
    // Authentication may have been enabled since the last login.
    const bool logs_in = refusal.is_about_token() || refusal.says("user name is empty");
    if (is_last || !logs_in) co_return fail(error_of(refusal).at({.store = endpoint.to_string()}));
    token_.clear();
    has_no_users_ = false;
  }
}

Task<json> GatewayClient::ask(const Context& context, std::string path, json question) {
  const std::string body = question.dump();
  std::optional<Error> error;
  // Try once more than there are endpoints, because a pooled connection may have been closed.
  for (std::size_t tries = 0; tries <= endpoints_.size(); ++tries) {
    GODWIT_CO_CHECK(context.check());
    const std::size_t asked = current_;
    const http::Endpoint& endpoint = endpoints_[asked];
    const Context limited = context.with_timeout(options_.timeout);
    Result<http::Response> answer = co_await send(limited, endpoint, path, body);
    Result<std::string> told = std::string();
    if (answer) told = co_await read_all(*answer->body, kMaxResponseSize);
    if (answer && told) {
      json parsed = json::parse(*told, nullptr, false);
      if (parsed.is_object()) co_return parsed;
      co_return fail(Error(Code::corrupted, "the endpoint is not an etcd server")
                         .at({.store = endpoint.to_string()}));
    }
    error = answer ? told.error() : answer.error();
    if (error->code() != Code::unavailable && error->code() != Code::timed_out) break;
    // An etcd that has lost its data hangs on requests with an old token, so log in again.
    if (error->code() == Code::timed_out) token_.clear();
    if (current_ == asked) current_ = (asked + 1) % endpoints_.size();
  }
  if (error->code() != Code::timed_out) co_return fail(*std::move(error));
  co_return fail(Error(Code::unavailable, error->message()).at(error->where()));
}

Task<Snapshot> GatewayClient::list(const Context& context, const std::string& prefix) {
  json question = range_of(prefix);
  GODWIT_CO_TRY(const json answer, co_await ask(context, "/v3/kv/range", std::move(question)));
  Snapshot snapshot;
  if (const auto header = answer.find("header"); header != answer.end()) {
    snapshot.revision = number(*header, "revision");
  }
  const auto keys = answer.find("kvs");
  if (keys == answer.end()) co_return snapshot;
  for (const json& each : *keys) {
    snapshot.keys.push_back({.key = decoded(each, "key"),
                             .value = decoded(each, "value"),
                             .lease = number(each, "lease"),
                             .changed = number(each, "mod_revision")});
  }
  co_return snapshot;
}

/// Returns true if a line of a watch response reports a change.
Result<bool> reports_change(std::string_view line) {
  const json told = json::parse(line, nullptr, false);
  const auto result = told.find("result");
  if (result == told.end()) return fail(Code::unavailable, "etcd closed the watch");
  if (number(*result, "compact_revision") != 0) {
    return fail(Code::precondition_failed, "etcd has compacted this revision");
  }
  const auto ended = result->find("canceled");
  if (ended != result->end() && *ended == true) {
    return fail(Code::unavailable, "etcd cancelled the watch: " + text(*result, "cancel_reason"));
  }
  return result->contains("events");
}

Task<void> GatewayClient::wait(const Context& context, const std::string& prefix,
                               std::int64_t revision) {
  json range = range_of(prefix);
  range["start_revision"] = std::to_string(revision + 1);
  const json question{{"create_request", std::move(range)}};
  const std::string body = question.dump();
  const http::Endpoint endpoint = endpoints_[current_];
  GODWIT_CO_TRY(const http::Response answer, co_await send(context, endpoint, "/v3/watch", body));
  std::string news;
  std::string piece(std::size_t{1} << 14, '\0');
  while (news.size() < kMaxWatchEventSize) {
    GODWIT_CO_TRY(const std::size_t count,
                  co_await answer.body->read(std::as_writable_bytes(std::span(piece))));
    if (count == 0) co_return fail(Code::unavailable, "etcd closed the watch");
    news.append(piece, 0, count);
    for (std::size_t end = 0; (end = news.find('\n')) != std::string::npos;) {
      GODWIT_CO_TRY(const bool is_change, reports_change(std::string_view(news).substr(0, end)));
      if (is_change) co_return Result<void>();
      news.erase(0, end + 1);
    }
  }
  co_return Result<void>();
}

Task<void> GatewayClient::replace(const Context& context, const KeyValue& next) {
  const std::string key = to_base64(as_bytes(next.key));
  const json unchanged{{"key", key},
                       {"target", "MOD"},
                       {"result", "EQUAL"},
                       {"mod_revision", std::to_string(next.changed)}};
  const json put{{"request_put", {{"key", key}, {"value", to_base64(as_bytes(next.value))}}}};
  json transaction{{"compare", json::array({unchanged})}, {"success", json::array({put})}};
  GODWIT_CO_TRY(const json answer, co_await ask(context, "/v3/kv/txn", std::move(transaction)));
  const auto succeeded = answer.find("succeeded");
  if (succeeded != answer.end() && *succeeded == true) co_return Result<void>();
  co_return fail(Code::precondition_failed, next.key + " was modified concurrently");
}

Task<std::int64_t> GatewayClient::grant(const Context& context, std::chrono::seconds ttl) {
  json question{{"TTL", std::to_string(ttl.count())}};
  GODWIT_CO_TRY(const json answer, co_await ask(context, "/v3/lease/grant", std::move(question)));
  const std::int64_t lease = number(answer, "ID");
  if (lease == 0) co_return fail(Code::unavailable, "etcd did not grant a lease");
  co_return lease;
}

Task<void> GatewayClient::renew(const Context& context, std::int64_t lease) {
  json question{{"ID", std::to_string(lease)}};
  GODWIT_CO_TRY(const json answer,
                co_await ask(context, "/v3/lease/keepalive", std::move(question)));
  // The response is a one-line stream, in which an error replaces the `result` field.
  const auto result = answer.find("result");
  if (result == answer.end()) co_return fail(Code::unavailable, "etcd did not renew the lease");
  if (number(*result, "TTL") <= 0) co_return fail(Code::not_found, "the lease has expired");
  co_return Result<void>();
}

Task<Lease> GatewayClient::look(const Context& context, std::int64_t lease) {
  json question{{"ID", std::to_string(lease)}};
  GODWIT_CO_TRY(const json answer,
                co_await ask(context, "/v3/lease/timetolive", std::move(question)));
  // The TTL is omitted (0) if less than a second remains, and is -1 for an expired lease.
  const std::int64_t left = number(answer, "TTL");
  if (left < 0) co_return fail(Code::not_found, "the session has expired");
  co_return Lease{.left = std::chrono::seconds(left),
                  .granted = std::chrono::seconds(number(answer, "grantedTTL"))};
}

Task<void> GatewayClient::revoke(const Context& context, std::int64_t lease) {
  json question{{"ID", std::to_string(lease)}};
  GODWIT_CO_CHECK(co_await ask(context, "/v3/lease/revoke", std::move(question)));
  co_return Result<void>();
}

asio::awaitable<std::string> GatewayClient::role(const Context& context) {
  json who{{"name", options_.user}};
  const Result<json> user = co_await ask(context, "/v3/auth/user/get", std::move(who));
  if (!user) co_return "ROLE";
  const auto roles = user->find("roles");
  const bool has_one = roles != user->end() && roles->is_array() && !roles->empty();
  co_return has_one && roles->front().is_string() ? roles->front().get<std::string>() : "ROLE";
}

/// Returns the longest common prefix of `keys` that ends in '/'.
std::string folder_of(const std::vector<std::string>& keys) {
  std::string folder = keys.front();
  for (const std::string& each : keys) {
    const auto [end, ignored] = std::ranges::mismatch(folder, each);
    folder.erase(end, folder.end());
  }
  return folder.substr(0, folder.rfind('/') + 1);
}

Task<void> GatewayClient::check_revoke(const Context& context, std::int64_t lease) {
  json question{{"ID", std::to_string(lease)}, {"keys", true}};
  GODWIT_CO_TRY(const json session,
                co_await ask(context, "/v3/lease/timetolive", std::move(question)));
  const auto told = session.find("keys");
  if (told == session.end() || !told->is_array() || told->empty()) co_return Result<void>();
  std::vector<std::string> keys;
  json puts = json::array();
  for (const json& each : *told) {
    keys.push_back(from_base64(each.is_string() ? each.get<std::string>() : "").value_or(""));
    puts.push_back({{"request_put", {{"key", each}}}});
  }
  // etcd checks permissions before it evaluates the condition, which is always false.
  const json never{
      {"key", told->front()}, {"target", "CREATE"}, {"result", "LESS"}, {"create_revision", "0"}};
  json transaction{{"compare", json::array({never})}, {"success", std::move(puts)}};
  const Result<json> answer = co_await ask(context, "/v3/kv/txn", std::move(transaction));
  if (answer) co_return Result<void>();
  if (answer.error().code() != Code::permission_denied) co_return fail(Error(answer.error()));
  const std::string own_role = co_await role(context);
  co_return fail(Error(answer.error())
                     .with_hint("etcdctl role grant-permission " + own_role +
                                " --prefix readwrite " + folder_of(keys)));
}

}  // namespace

Result<std::unique_ptr<Client>> Client::make(http::Transport& transport, Options options) {
  std::vector<http::Endpoint> endpoints;
  for (const std::string& each : options.endpoints) {
    GODWIT_TRY(const http::Url url, http::parse_url(each));
    endpoints.push_back(url.endpoint);
  }
  if (endpoints.empty()) return fail(Code::invalid_argument, "no etcd endpoint is configured");
  return std::make_unique<GatewayClient>(transport, std::move(options), std::move(endpoints));
}

}  // namespace godwit::etcd
