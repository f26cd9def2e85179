#include "cli/service_client.h"

#include <fmt/format.h>

#include <utility>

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
Error error_of(unsigned status, const ServiceClient::Json& reply) {
  if (!reply.is_object()) {
    if (status == 503) return {Code::unavailable, "the daemon cannot serve requests (HTTP 503)"};
    Error error(Code::corrupted, fmt::format("HTTP {} without a godwit error body", status));
    return std::move(error).with_hint("check that --api points to a godwit daemon");
  }
  const auto text = [&reply](const char* name) { return reply.value(name, ""); };
  Error error(enum_from_name(text("code"), Code::internal, Code::internal), text("message"));
  // Replace the API's hint about the Authorization header with one for CLI users.
  const bool no_token = status == 401;
  return std::move(error)
      .with(reply.value("retry", false) ? Retry::later : Retry::never)
      .with(enum_from_name(text("outcome"), Outcome::unknown, Outcome::not_applied))
      .with_hint(no_token ? "set GODWIT_TOKEN or use --token-file" : text("hint"))
      .at({.region = text("region"),
           .store = text("store"),
           .operation = text("operation"),
           .key = text("key")});
}

Result<std::string> find_token(World& world, const std::string& file) {
  if (file.empty()) return world.environment("GODWIT_TOKEN").value_or("");
  GODWIT_TRY(auto token, read_secret_if_there(world.disk(), file, kMaxTokenSize));
  if (!token) return fail(Code::invalid_argument, file + " does not exist");
  return std::string(http::first_token(*token));
}

/// Returns the token that the config, or the daemon's `data_dir`, has for this machine's daemon.
std::string local_token(World& world, const Config& config) {
  if (config.generated_token_file.empty()) return std::string(http::first_token(config.token));
  // Another user cannot read `data_dir`. The daemon's 401 response then says that a token is
  // needed.
  const auto generated = read_file(world.disk(), config.generated_token_file, kMaxTokenSize);
  return std::string(http::first_token(generated.value_or(config.token)));
}

}  // namespace

std::string url_encode(const std::string& text) {
  return http::uri_encode(text, http::Slash::encode);
}

std::string group_path(const std::string& group, const std::string& rest) {
  return fmt::format("/api/v1/groups/{}{}", url_encode(group), rest);
}

Result<ServiceClient> ServiceClient::make(Session& session, const ServiceOptions& options) {
  ServiceClient client(session, options.group);
  std::string api = options.api;
  if (api.empty()) api = session.world().environment("GODWIT_API").value_or("");
  if (api.empty()) api = session.config().api;
  GODWIT_TRY(client.url_, http::parse_url(api));
  if (client.url_.target == "/") client.url_.target.clear();
  GODWIT_TRY(client.token_, find_token(session.world(), session.absolute(options.token_file)));
  // Never send the local daemon's token to another address.
  if (client.token_.empty() && api == session.config().api) {
    client.token_ = local_token(session.world(), session.config());
  }
  return client;
}

Task<http::Response> ServiceClient::send(const ServiceCall& call) {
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
  Context context = session_->context();
  if (timeout_) context = context.with_timeout(*timeout_);
  auto response = co_await session_->client().send(context, request);
  if (response || response.error().code() != Code::unavailable) co_return response;
  co_return fail(std::move(response).error().with_hint(
      "check that `godwit run` is running, or use --api for another address"));
}

Task<http::Response> ServiceClient::open_response(const ServiceCall& call) {
  session_->output().failed_request_id.clear();
  GODWIT_CO_TRY(http::Response response, co_await send(call));
  if (response.status < 300) co_return response;
  GODWIT_CO_TRY(const std::string text, co_await read_all(*response.body, kMaxResponseSize));
  const Json reply = Json::parse(text, nullptr, false);
  if (!reply.is_object()) co_return fail(error_of(response.status, reply));
  session_->output().failed_request_id = reply.value("request_id", "");
  co_return fail(error_of(response.status, reply.value("error", Json())));
}

Task<ServiceClient::Json> ServiceClient::call(const ServiceCall& call) {
  GODWIT_CO_TRY(http::Response response, co_await open_response(call));
  GODWIT_CO_TRY(const std::string text, co_await read_all(*response.body, kMaxResponseSize));
  if (text.empty()) co_return Json();
  Json json = Json::parse(text, nullptr, false);
  if (json.is_discarded()) co_return fail(Code::corrupted, "the daemon's response is not JSON");
  co_return json;
}

Task<ServiceClient::Json> ServiceClient::get(std::string path) {
  const ServiceCall request{.path = std::move(path)};
  co_return co_await call(request);
}

Task<http::Headers> ServiceClient::head(const std::string& path) {
  const ServiceCall call{.method = "HEAD", .path = path};
  GODWIT_CO_TRY(http::Response response, co_await send(call));
  if (response.status < 300) co_return std::move(response.headers);
  // A response to HEAD has no body, so repeat the request as a GET to obtain the error.
  GODWIT_CO_CHECK(co_await open_response({.path = path}));
  co_return fail(Code::unavailable, fmt::format("HTTP {} for {}", response.status, path));
}

Task<ServiceClient::Json> ServiceClient::groups() {
  const std::string path = group_.empty() ? "/api/v1/groups" : group_path(group_, "");
  GODWIT_CO_TRY(Json reply, co_await get(path));
  if (group_.empty()) co_return std::move(reply["groups"]);
  Json list = Json::array();
  list.push_back(std::move(reply));
  co_return list;
}

Task<std::string> ServiceClient::group() {
  if (!group_.empty()) co_return group_;
  GODWIT_CO_TRY(const Json all, co_await groups());
  if (all.size() == 1) co_return all[0]["name"].get<std::string>();
  if (all.empty()) {
    co_return usage_error("this daemon has no replication group",
                          "for PostgreSQL: godwit pg status NAME, godwit pg history NAME");
  }
  std::vector<std::string> names;
  for (const Json& status : all) names.push_back(status["name"].get<std::string>());
  co_return usage_error(fmt::format("specify one of these groups: {}", fmt::join(names, ", ")),
                        "--group NAME");
}

Task<void> ServiceClient::follow(EventFilter filter,
                                 const std::function<bool(const std::string&)>& on_event) {
  std::string query = filter == EventFilter::no_writes ? "?writes=false" : "?writes=true";
  if (!group_.empty()) query += "&group=" + url_encode(group_);
  const ServiceCall events{.path = "/api/v1/events" + query};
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
