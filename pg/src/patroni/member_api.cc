#include "patroni/member_api.h"

#include <fmt/format.h>

#include <optional>
#include <utility>

#include "base/checksum.h"
#include "patroni/json.h"
#include "postgres/errors.h"

namespace godwit::patroni {
namespace {

using nlohmann::json;

constexpr unsigned kUnauthorized = 401;
constexpr unsigned kForbidden = 403;
/// Patroni also returns 503 from a healthy server that does not have the requested role.
constexpr unsigned kServiceUnavailable = 503;

Error error_of(const Member& member, unsigned status, std::string message) {
  message = postgres::trim_newlines(std::move(message));
  if (message.empty()) message = fmt::format("status {}", status);
  const Where where{.store = member.api};
  if (status != kUnauthorized && status != kForbidden) {
    return Error(Code::precondition_failed, std::move(message)).at(where);
  }
  return Error(Code::permission_denied, std::move(message))
      .with_hint("Patroni requires the user and password from `restapi.authentication`")
      .at(where);
}

}  // namespace

Task<MemberApi::Reply> MemberApi::send(const Context& context, const Member& member,
                                       const Call& call) const {
  GODWIT_CO_TRY(const http::Url url, http::parse_url(member.api + call.path));
  const std::string text = call.body.is_null() ? "" : call.body.dump();
  ViewBody body(as_bytes(text));
  http::Request request{.method = call.method,
                        .endpoint = url.endpoint,
                        .target = url.target,
                        .tls = &login_.tls,
                        .proxying = http::Proxying::never};
  if (!text.empty()) {
    request.body = &body;
    request.body_size = text.size();
    request.headers.set("Content-Type", "application/json");
  }
  if (!login_.user.empty()) {
    const std::string credentials = fmt::format("{}:{}", login_.user, login_.password);
    request.headers.set("Authorization", "Basic " + to_base64(as_bytes(credentials)));
  }
  GODWIT_CO_TRY(const http::Response response, co_await transport_.send(context, request));
  GODWIT_CO_TRY(std::string received, co_await read_all(*response.body, kMiB));
  co_return Reply{.status = response.status, .body = std::move(received)};
}

Task<MemberReport> MemberApi::fetch_report(const Context& context, const Member& member) const {
  // `GET /leader` responds immediately, whereas `GET /patroni` waits a second for a dead server.
  const Call call{.method = "GET", .path = "/leader", .body = nullptr};
  GODWIT_CO_TRY(const Reply reply, co_await send(context, member, call));
  json parsed = json::parse(reply.body, nullptr, false);
  if (!parsed.is_object() || (reply.status != 200 && reply.status != kServiceUnavailable)) {
    co_return fail(error_of(member, reply.status, reply.body));
  }
  MemberReport report;
  report.role = role_of(text_of(parsed, "role"));
  report.state = text_of(parsed, "state");
  report.has_leader_key = reply.status == 200;
  report.body = std::move(parsed);
  co_return report;
}

Task<void> MemberApi::switch_over(const Context& context, const State& state,
                                  const std::string& to) const {
  const Member* leader = state.leading();
  if (leader == nullptr) co_return fail(Code::precondition_failed, "the cluster has no leader");
  Call call{.method = "POST", .path = "/switchover", .body = {{"leader", leader->name}}};
  if (!to.empty()) call.body["candidate"] = to;
  GODWIT_CO_TRY(const Reply reply, co_await send(context, *leader, call));
  if (reply.status != 200) co_return fail(error_of(*leader, reply.status, reply.body));
  co_return Result<void>();
}

Task<void> MemberApi::configure(const Context& context, const State& state,
                                const json& changes) const {
  std::optional<Error> error;
  const Call call{.method = "PATCH", .path = "/config", .body = changes};
  for (const Member& member : state.members) {
    const Result<Reply> reply = co_await send(context, member, call);
    if (reply && reply->status == 200) co_return Result<void>();
    if (reply) co_return fail(error_of(member, reply->status, reply->body));
    error = reply.error();
  }
  if (error) co_return fail(*std::move(error));
  co_return fail(Code::precondition_failed, "the cluster has no members");
}

}  // namespace godwit::patroni
