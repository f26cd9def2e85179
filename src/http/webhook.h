#pragma once

#include <fmt/format.h>

#include <string>
#include <tuple>

#include "http/transport.h"

namespace godwit::http {

/// The `idle_timeout` of a client for webhooks. It exceeds the deadline of every post.
inline constexpr Duration kWebhookIdleTimeout = std::chrono::minutes(5);

/// Posts a JSON document once, with the bearer `token` unless that is empty. Follows no redirect.
/// Errors: those of `transport`; throttled for 429 and 503; unavailable for another status than
/// 2xx.
[[nodiscard]] inline Task<void> post_to_webhook(const Context& context, Transport& transport,
                                                const Url& url, const std::string& token,
                                                const std::string& json) {
  ViewBody body(as_bytes(json));
  Request request{.method = "POST",
                  .endpoint = url.endpoint,
                  .target = url.target,
                  .body = &body,
                  .body_size = json.size()};
  request.headers.set("Content-Type", "application/json");
  if (!token.empty()) request.headers.set("Authorization", "Bearer " + token);
  GODWIT_CO_TRY(const Response response, co_await transport.send(context, request));
  // Only the status matters. Reading the body lets the next request reuse the connection.
  std::ignore = co_await read_all(*response.body, 64 * kKiB);
  if (response.status / 100 == 2) co_return Result<void>();
  const bool is_busy = response.status == 429 || response.status == 503;
  co_return fail(is_busy ? Code::throttled : Code::unavailable,
                 fmt::format("status {}", response.status));
}

}  // namespace godwit::http
