#include "cli/service_client.h"

#include <utility>

#include "http/calls.h"
#include "http/url.h"
#include "world/disk.h"

namespace godwit::cli {
namespace {

constexpr Bytes kMaxResponseSize = 64 * kMiB;
constexpr Bytes kMaxTokenSize = 64 * kKiB;

template <class E>
E named(const std::string& name, E last, E fallback) {
  for (int i = 0; i <= static_cast<int>(last); ++i) {
    if (to_string(static_cast<E>(i)) == name) return static_cast<E>(i);
  }
  return fallback;
}

/// Converts an error response to an Error.
Error error_of(unsigned status, const ServiceClient::Json& answer) {
  if (!answer.is_object()) {
    Error error(Code::corrupted, "HTTP " + std::to_string(status) + " without a godwit error body");
    return std::move(error).with_hint("check that --api points to a godwit daemon");
  }
  const auto text = [&answer](const char* name) { return answer.value(name, ""); };
  Error error(named(text("code"), Code::internal, Code::internal), text("message"));
  // Replace the API's hint about the Authorization header with one for CLI users.
  const bool no_token = status == 401;
  return std::move(error)
      .with(answer.value("retry", false) ? Retry::later : Retry::never)
      .with(named(text("outcome"), Outcome::unknown, Outcome::not_applied))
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

}  // namespace

std::string group_path(const std::string& group, const std::string& rest) {
  return "/api/v1/groups/" + http::uri_encode(group, http::Slash::encode) + rest;
}

Result<ServiceClient> ServiceClient::make(Session& session, const ServiceOptions& options) {
  ServiceClient client(session, options.group);
  std::string api = options.api;
  if (api.empty()) api = session.world().environment("GODWIT_API").value_or("");
  if (api.empty()) api = session.config().api;
  GODWIT_TRY(client.url_, http::parse_url(api));
  if (client.url_.target == "/") client.url_.target.clear();
  const std::string& file = options.token_file;
  const bool absolute = file.empty() || file.starts_with('/');
  GODWIT_TRY(client.token_,
             find_token(session.world(),
                        absolute ? file : session.streams().working_directory + "/" + file));
  return client;
}

Task<http::Response> ServiceClient::send(const ServiceCall& call) {
  const std::string text = call.body.is_null() ? std::string() : call.body.dump();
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
  if (patience_) context = context.with_timeout(*patience_);
  auto response = co_await session_->client().send(context, request);
  if (response) co_return response;
  if (response.error().code() == Code::unavailable) {
    co_return fail(std::move(response).error().with_hint(
        "check that `godwit run` is running, or use --api for another address"));
  }
  co_return response;
}

/// Converts a status of 300 or above to an error.
Task<http::Response> ServiceClient::ask(const ServiceCall& call) {
  session_->output().refused_request.clear();
  GODWIT_CO_TRY(http::Response response, co_await send(call));
  if (response.status < 300) co_return response;
  GODWIT_CO_TRY(const std::string text, co_await read_all(*response.body, kMaxResponseSize));
  const Json answer = Json::parse(text, nullptr, false);
  if (!answer.is_object()) co_return fail(error_of(response.status, answer));
  session_->output().refused_request = answer.value("request_id", "");
  co_return fail(error_of(response.status, answer.value("error", Json())));
}

Task<ServiceClient::Json> ServiceClient::call(const ServiceCall& call) {
  GODWIT_CO_TRY(http::Response response, co_await ask(call));
  GODWIT_CO_TRY(const std::string text, co_await read_all(*response.body, kMaxResponseSize));
  if (text.empty()) co_return Json();
  Json json = Json::parse(text, nullptr, false);
  if (json.is_discarded()) co_return fail(Code::corrupted, "the daemon's response is not JSON");
  co_return json;
}

Task<http::Headers> ServiceClient::head(const std::string& path) {
  const ServiceCall call{.method = "HEAD", .path = path};
  GODWIT_CO_TRY(http::Response response, co_await send(call));
  if (response.status < 300) co_return std::move(response.headers);
  co_return fail(Code::unavailable, "HTTP " + std::to_string(response.status) + " for " + path);
}

Task<ServiceClient::Json> ServiceClient::groups() {
  if (group_.empty()) {
    const ServiceCall all{.path = "/api/v1/groups"};
    GODWIT_CO_TRY(Json answer, co_await call(all));
    co_return std::move(answer["groups"]);
  }
  const ServiceCall one{.path = group_path(group_, "")};
  GODWIT_CO_TRY(Json answer, co_await call(one));
  Json list = Json::array();
  list.push_back(std::move(answer));
  co_return list;
}

Task<std::string> ServiceClient::group() {
  if (!group_.empty()) co_return group_;
  GODWIT_CO_TRY(const Json all, co_await groups());
  if (all.size() == 1) co_return all[0]["name"].get<std::string>();
  if (all.empty()) {
    co_return fail(Error(Code::invalid_argument, "this daemon has no replication group")
                       .with_hint("for PostgreSQL: godwit pg status NAME, godwit pg history NAME"));
  }
  std::string names;
  for (const Json& each : all) {
    names += (names.empty() ? "" : ", ") + each["name"].get<std::string>();
  }
  co_return fail(Error(Code::invalid_argument, "specify one of these groups: " + names)
                     .with_hint("--group NAME"));
}

Task<void> ServiceClient::follow(Followed followed,
                                 const std::function<bool(const std::string&)>& take) {
  std::string only = followed == Followed::no_writes ? "?writes=false" : "?writes=true";
  if (!group_.empty()) only += "&group=" + http::uri_encode(group_, http::Slash::encode);
  const ServiceCall events{.path = "/api/v1/events" + only};
  GODWIT_CO_TRY(http::Response response, co_await ask(events));
  std::string lines;
  std::string piece(16 * kKiB, '\0');
  for (;;) {
    const MutableByteSpan room = std::as_writable_bytes(std::span(piece));
    GODWIT_CO_TRY(const std::size_t count, co_await response.body->read(room));
    if (count == 0) co_return fail(Code::unavailable, "the daemon has stopped");
    lines.append(piece, 0, count);
    for (std::size_t end = lines.find('\n'); end != std::string::npos; end = lines.find('\n')) {
      const std::string line = lines.substr(0, end);
      lines.erase(0, end + 1);
      if (line.starts_with("data: ") && !take(line.substr(6))) co_return Result<void>();
    }
  }
}

}  // namespace godwit::cli
