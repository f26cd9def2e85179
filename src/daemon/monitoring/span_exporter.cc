#include "daemon/monitoring/span_exporter.h"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>
#include <utility>

#include "daemon/monitoring/otlp.h"

namespace godwit::daemon {
namespace {

constexpr std::size_t kBatchSize = 256;
/// How long a request waits for others to fill its batch.
constexpr Duration kBatchDelay = std::chrono::seconds(1);
constexpr Duration kExportTimeout = std::chrono::seconds(10);
constexpr Duration kLastExportTimeout = std::chrono::seconds(2);
constexpr Duration kFirstExportPause = std::chrono::milliseconds(500);
constexpr Duration kMaxExportPause = std::chrono::seconds(15);

/// Source: the OTLP specification, "Retryable Response Codes".
Error refusal_of_collector(unsigned status) {
  const bool is_transient = status == 429 || status == 502 || status == 503 || status == 504;
  return Error(Code::unavailable, fmt::format("the collector responded with status {}", status))
      .with(is_transient ? Retry::later : Retry::never);
}

}  // namespace

asio::awaitable<void> SpanExporter::run(Context context) {
  while (context.check()) {
    if (!co_await queue_.wait_for(context, 1)) break;
    const Context filling = context.with_timeout(kBatchDelay);
    std::ignore = co_await queue_.wait_for(filling, kBatchSize);  // a partial batch leaves too
    batch_ = queue_.take(kBatchSize);
    for (Duration pause = kFirstExportPause; context.check(); pause *= 2) {
      if (co_await send_batch(context)) break;
      pause = std::min(pause, kMaxExportPause);
      if (!co_await context.sleep(pause)) break;
    }
  }
  const Context last = Context(context.world()).with_timeout(kLastExportTimeout);
  do {
    if (batch_.empty()) batch_ = queue_.take(kBatchSize);
    if (batch_.empty()) break;
  } while (co_await send_batch(last));
  // Closing idle connections cannot fail in a way that matters now.
  if (client_) std::ignore = co_await client_->close();
}

asio::awaitable<bool> SpanExporter::send_batch(const Context& context) {
  if (config_.trace.otlp_endpoint.empty()) {  // a reload has turned the export off
    refused_ += std::exchange(batch_, {}).size();
    error_.clear();
    co_return true;
  }
  const Context limited = context.with_timeout(kExportTimeout);
  const Result<void> posted = co_await post(limited);
  if (posted) {
    exported_ += std::exchange(batch_, {}).size();
    failures_ = 0;
    if (!std::exchange(error_, {}).empty()) log_.write(LogLevel::info, "exporting spans again", {});
    co_return true;
  }
  if (context.cancel().cancelled()) co_return false;
  const bool is_final = posted.error().retry() == Retry::never;
  if (++failures_ > 1 || is_final) error_ = posted.error().message();
  if (is_final) refused_ += std::exchange(batch_, {}).size();
  log_.write(LogLevel::warning, "cannot export spans",
             {{"error", posted.error().message()}, {"dropped_requests", counts().dropped}});
  co_return is_final;
}

Task<void> SpanExporter::post(const Context& context) {
  if (!client_)
    client_ = http::make_client(context.world(), {.tls = {.ca_file = config_.node.ca_file}});
  GODWIT_CO_TRY(const http::Url url, http::parse_url(config_.trace.otlp_endpoint));
  const std::string spans = otlp::encode_spans(batch_, config_.node.name);
  ViewBody body(as_bytes(spans));
  http::Request request{.method = "POST",
                        .endpoint = url.endpoint,
                        .target = url.target == "/" ? "/v1/traces" : url.target,
                        .body = &body,
                        .body_size = spans.size()};
  GODWIT_CO_TRY(const auto headers, config_.trace.headers());
  for (const auto& [name, value] : headers) request.headers.set(name, value);
  request.headers.set("Content-Type", "application/x-protobuf");
  GODWIT_CO_TRY(const http::Response response, co_await client_->send(context, request));
  const Result<std::string> answer = co_await read_all(*response.body, 64 * kKiB);
  if (response.status / 100 != 2) co_return fail(refusal_of_collector(response.status));
  // The status counts for a collector that does not respond in Protocol Buffers.
  const auto rejection = otlp::decode_rejection(answer.value_or("")).value_or(otlp::Rejection());
  if (rejection.spans == 0) co_return Result<void>();
  co_return fail(Code::invalid_argument, fmt::format("the collector rejected {} spans: {}",
                                                     rejection.spans, rejection.why));
}

}  // namespace godwit::daemon
