#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "base/result.h"
#include "godwit/trace.h"

// The messages of OTLP, in the binary encoding of Protocol Buffers. Source: opentelemetry-proto
// 1.x, trace.proto, common.proto and trace_service.proto.
namespace godwit::daemon::otlp {

/// Returns an ExportTraceServiceRequest with a span for each of `requests`, and a child span for
/// each stage. `node` names the sender. REQUIRES: each request has a `span_id`.
[[nodiscard]] std::string encode_spans(std::span<const RequestTrace> requests,
                                       const std::string& node);

/// The spans that a collector has refused although it has accepted the message.
struct Rejection {
  std::uint64_t spans = 0;
  std::string why;
};
/// Decodes an ExportTraceServiceResponse. Errors: `response` is malformed.
[[nodiscard]] Result<Rejection> decode_rejection(const std::string& response);

}  // namespace godwit::daemon::otlp
