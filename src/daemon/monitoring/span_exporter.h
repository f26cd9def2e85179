#pragma once

#include <memory>
#include <string>
#include <vector>

#include "daemon/monitoring/trace_hub.h"
#include "http/client.h"

namespace godwit::daemon {

/// The totals of a SpanExporter, in requests. Each request has several spans.
struct ExportCounts {
  std::uint64_t exported = 0;
  std::uint64_t dropped = 0;  ///< because the queue was full, or the collector refused them
};

/// Posts the requests of a TraceQueue to the OTLP/HTTP collector of `[trace]`, in batches. Repeats
/// a batch while the collector is down or busy, and the queue drops requests meanwhile.
/// Use only on the main event loop.
class SpanExporter {
 public:
  /// All arguments must outlive this object. `config` is the running config, which reloads change.
  SpanExporter(TraceQueue& queue, const config::Config& config, LogSink& log)
      : queue_(queue), config_(config), log_(log) {}

  /// Exports until `context` is cancelled, and then sends the rest for up to two seconds.
  [[nodiscard]] asio::awaitable<void> run(Context context);
  [[nodiscard]] ExportCounts counts() const { return {exported_, refused_ + queue_.dropped()}; }
  /// Returns why the export fails, or "". A single failed attempt does not count.
  [[nodiscard]] std::string error() const {
    return config_.trace.otlp_endpoint.empty() ? "" : error_;
  }

 private:
  /// Sends `batch_` once. Returns false, and keeps the batch, if another attempt can succeed.
  [[nodiscard]] asio::awaitable<bool> send_batch(const Context& context);
  [[nodiscard]] Task<void> post(const Context& context);

  TraceQueue& queue_;
  const config::Config& config_;
  LogSink& log_;
  std::unique_ptr<http::Client> client_;  ///< null until the first batch
  std::vector<RequestTrace> batch_;
  std::uint64_t exported_ = 0;
  std::uint64_t refused_ = 0;
  std::uint64_t failures_ = 0;  ///< since the last success
  std::string error_;
};

}  // namespace godwit::daemon
