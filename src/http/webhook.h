#pragma once

#include <fmt/format.h>

#include <string>
#include <tuple>

#include "http/transport.h"

namespace godwit::http {

/// Posts a JSON document once, and waits up to ten seconds for the response. Follows no redirect.
/// Errors: those of `transport`; unavailable for a status other than 2xx.
[[nodiscard]] inline Task<void> post_to_webhook(const Context& context, Transport& transport,
                                                const Url& url, const std::string& json) {
  ViewBody body(as_bytes(json));
  Request request{.method = "POST",
                  .endpoint = url.endpoint,
                  .target = url.target,
                  .body = &body,
                  .body_size = json.size()};
  request.headers.set("Content-Type", "application/json");
  const Context attempt = context.with_timeout(std::chrono::seconds(10));
  GODWIT_CO_TRY(const Response response, co_await transport.send(attempt, request));
  // Only the status matters. Reading the body lets the next request reuse the connection.
  std::ignore = co_await read_all(*response.body, 64 * kKiB);
  if (response.status / 100 == 2) co_return Result<void>();
  co_return fail(Code::unavailable, fmt::format("status {}", response.status));
}

}  // namespace godwit::http
