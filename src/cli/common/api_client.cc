#include "cli/common/api_client.h"

#include <fmt/format.h>
#include <utility>

#include "base/reason.h"
#include "http/calls.h"
#include "http/url.h"
#include "world/disk.h"

namespace godwit::cli {
namespace {

constexpr Bytes kMaxResponseSize = 64 * kMiB;
constexpr Bytes kMaxTokenSize = 64 * kKiB;

/// Returns the enumerator up to `last` with this name, or `fallback`.
template <class E>
E enum_from_name(const std::string& name, E last, E fallback) {
  for (int i = 0; i <= static_cast<int>(last); ++i) {
    if (to_string(static_cast<E>(i)) == name) return static_cast<E>(i);
  }
  return fallback;
}

/// Converts an error response to an Error.
Error error_of(const Program& program, unsigned status, const ApiClient::Json& reply) {
  if (!reply.is_object()) {
    if (status == 503) return {Code::unavailable, "the daemon cannot serve requests (HTTP 503)"};
    Error error(Code::corrupted, fmt::format("HTTP {} without a godwit error body", status));
    return std::move(error).with_hint(
        fmt::format("check that --api points to a {} daemon", program.name));
  }
  const auto text = [&reply](const char* name) { return reply.value(name, ""); };
  Error error(enum_from_name(text("code"), Code::internal, Code::internal), text("message"));
  // The keys of older versions, upload parts and settings mean nothing to a user.
  const std::string key = text("key");
  // Replace the API's hint about the Authorization header with one for CLI users.
  const bool no_token = status == 401;
  return std::move(error)
      .with(received_reason(text("reason")))
      .with(reply.value("retry", false) ? Retry::later : Retry::never)
      .with(enum_from_name(text("outcome"), Outcome::unknown, Outcome::not_applied))
      .with_hint(no_token ? fmt::format("set {} or use --token-file", program.variable("TOKEN"))
                          : text("hint"))
      .at({.region = text("region"),
           .store = text("store"),
           .operation = text("operation"),
           .key = key.starts_with(".godwit/") ? "" : key});
}

Result<std::string> find_token(World& world, const Program& program, const std::string& file) {
  if (file.empty()) return world.environment(program.variable("TOKEN")).value_or("");
  GODWIT_TRY(auto token, read_secret_if_there(world.disk(), file, kMaxTokenSize));
  if (!token) return fail(Code::invalid_argument, file + " does not exist");
  return std::string(http::first_token(*token));
}

}  // namespace

Result<std::string> api_url(const config::ApiConfig& api) {
  auto parsed = config::parse_listen(api.listen);
  if (!parsed) return fail(std::move(parsed).error().with_context("'listen' of [api]"));
  config::ListenAt at = *std::move(parsed);
  if (at.address.empty() || at.address == "0.0.0.0") at.address = "127.0.0.1";
  if (at.address == "::") at.address = "::1";
  const bool is_v6 = at.address.contains(':');
  return fmt::format("{}://{}:{}", api.certificate_file.empty() ? "http" : "https",
                     is_v6 ? fmt::format("[{}]", at.address) : at.address, at.port);
}

std::string url_encode(const std::string& text) {
  return http::uri_encode(text, http::Slash::encode);
}

Result<ApiClient> ApiClient::make(Invocation& session, const ApiOptions& options,
                                  const LocalDaemon& local) {
  ApiClient client(session);
  const Program& program = session.program();
  std::string api = options.api;
  if (api.empty()) api = session.world().environment(program.variable("API")).value_or("");
  if (api.empty()) api = local.url;
  GODWIT_TRY(client.url_, http::parse_url(api));
  if (client.url_.target == "/") client.url_.target.clear();
  GODWIT_TRY(client.token_,
             find_token(session.world(), program, session.absolute(options.token_file)));
  const std::string& host = client.url_.endpoint.host;
  client.is_local_ =
      api == local.url || host == "localhost" || host == "127.0.0.1" || host == "::1";
  // Never send the local daemon's token to another address.
  if (client.token_.empty() && api == local.url) client.token_ = local.token;
  if (api == local.url && local.nodes.size() > 1) {
    client.other_address_ += fmt::format(", or --node {}", fmt::join(local.nodes, "|"));
  }
  return client;
}

Task<http::Response> ApiClient::send(const ServiceCall& call) {
  std::string text;
  try {
    if (!call.body.is_null()) text = call.body.dump();
  } catch (const Json::type_error&) {
    co_return fail(Code::invalid_argument, "an argument is not valid UTF-8");
  }
  ViewBody body(as_bytes(text));
  http::Request request{.method = call.method,
                        .endpoint = url_.endpoint,
                        .target = url_.target + call.path,
                        .headers = call.headers,
                        .body = call.content,
                        .body_size = call.content_size,
                        .proxying = http::Proxying::never};
  if (!call.body.is_null()) {
    request.body = &body;
    request.body_size = text.size();
    request.headers.set("Content-Type", "application/json");
  }
  if (!token_.empty()) request.headers.set("Authorization", "Bearer " + token_);
  static const http::TlsOptions kMayHaveExpired{.verify = http::VerifyPeer::except_dates};
  if (call.renews_certificate && is_local_) request.tls = &kMayHaveExpired;
  Context context = session_->context();
  if (timeout_) context = context.with_timeout(*timeout_);
  auto response = co_await session_->client().send(context, request);
  if (response || response.error().code() != Code::unavailable) co_return response;
  co_return fail(std::move(response).error().with_hint(fmt::format(
      "check that `{} run` is running, or use {}", session_->program().name, other_address_)));
}

Task<http::Response> ApiClient::open_response(const ServiceCall& call) {
  session_->output().failed_request_id.clear();
  GODWIT_CO_TRY(http::Response response, co_await send(call));
  if (response.status < 300) co_return response;
  GODWIT_CO_TRY(const std::string text, co_await read_all(*response.body, kMaxResponseSize));
  const Json reply = Json::parse(text, nullptr, false);
  if (!reply.is_object()) co_return fail(error_of(session_->program(), response.status, reply));
  session_->output().failed_request_id = reply.value("request_id", "");
  co_return fail(error_of(session_->program(), response.status, reply.value("error", Json())));
}

Task<ApiClient::Json> ApiClient::call(const ServiceCall& call) {
  GODWIT_CO_TRY(http::Response response, co_await open_response(call));
  GODWIT_CO_TRY(const std::string text, co_await read_all(*response.body, kMaxResponseSize));
  if (text.empty()) co_return Json();
  Json json = Json::parse(text, nullptr, false);
  if (json.is_discarded()) co_return fail(Code::corrupted, "the daemon's response is not JSON");
  co_return json;
}

Task<ApiClient::Json> ApiClient::get(std::string path) {
  const ServiceCall request{.path = std::move(path)};
  co_return co_await call(request);
}

Task<http::Headers> ApiClient::head(const std::string& path) {
  const ServiceCall call{.method = "HEAD", .path = path};
  GODWIT_CO_TRY(http::Response response, co_await send(call));
  if (response.status < 300) co_return std::move(response.headers);
  // A response to HEAD has no body, so repeat the request as a GET to obtain the error.
  GODWIT_CO_CHECK(co_await open_response({.path = path}));
  co_return fail(Code::unavailable, fmt::format("HTTP {} for {}", response.status, path));
}

Task<void> ApiClient::follow(std::string path,
                             const std::function<bool(const std::string&)>& on_event) {
  const ServiceCall events{.path = std::move(path)};
  GODWIT_CO_TRY(http::Response response, co_await open_response(events));
  std::string lines;
  std::string piece(16 * kKiB, '\0');
  for (;;) {
    const MutableByteSpan buffer = std::as_writable_bytes(std::span(piece));
    GODWIT_CO_TRY(const std::size_t count, co_await response.body->read(buffer));
    if (count == 0) co_return fail(Code::unavailable, "the daemon has stopped");
    lines.append(piece, 0, count);
    for (std::size_t end = lines.find('\n'); end != std::string::npos; end = lines.find('\n')) {
      const std::string line = lines.substr(0, end);
      lines.erase(0, end + 1);
      if (line.starts_with("data: ") && !on_event(line.substr(6))) co_return Result<void>();
    }
  }
}

}  // namespace godwit::cli
