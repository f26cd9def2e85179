#include "daemon/common/route.h"

#include <utility>

#include "daemon/common/shapes.h"

namespace godwit::daemon {

unsigned status_of(Code code) {
  switch (code) {
    case Code::invalid_argument: return 400;
    case Code::not_found: return 404;
    case Code::precondition_failed: return 409;
    case Code::limit_exceeded: return 429;
    case Code::unsupported: return 501;
    // Return 502, not 403: a store denied access to the daemon, which is not the client's fault.
    case Code::permission_denied:
    case Code::corrupted: return 502;
    case Code::throttled:
    case Code::cancelled:
    case Code::unavailable: return 503;
    case Code::timed_out: return 504;
    case Code::no_space: return 507;
    case Code::internal: return 500;
  }
  return 500;
}

Json error_json(const Error& error, const std::string& request_id) {
  return {{"error", shape_of_error(error).json()}, {"request_id", request_id}};
}

Reply error_reply(const Error& error, const std::string& request_id) {
  Reply reply{.status = status_of(error.code()), .body = error_json(error, request_id)};
  if (const auto pause = error.retry_after()) {
    const auto seconds = std::chrono::ceil<std::chrono::seconds>(*pause).count();
    reply.headers.set("Retry-After", std::to_string(std::max<long>(seconds, 1)));
  }
  return reply;
}

Task<Reply> send_text(ApiRequest& request, const char* type, std::string text) {
  http::ServerResponse response{.body = std::move(text)};
  response.headers.set("Content-Type", type);
  response.headers.set("X-Request-Id", request.id);
  GODWIT_CO_CHECK(co_await request.exchange.respond(std::move(response)));
  co_return Reply{.sent = true};
}

}  // namespace godwit::daemon
