#include "daemon/monitoring/otlp.h"

#include <fmt/format.h>

#include "base/integer.h"
#include "base/percent.h"
#include "base/utf8.h"
#include "base/version.h"
#include "codec/codec.h"
#include "gateway/protocol/request.h"
#include "world/tracer.h"

namespace godwit::daemon::otlp {
namespace {

using codec::Field;
using codec::IfZero;

/// Builds a message field by field. Omits empty fields, as Protocol Buffers do.
class Message {
 public:
  Message& bytes(std::uint32_t number, std::string_view value) {
    return add({.number = number, .type = Field::Type::bytes, .bytes = value});
  }
  /// A collector rejects a whole message for invalid UTF-8, which a client's key may contain.
  Message& text(std::uint32_t number, std::string_view value) {
    return is_utf8(value) ? bytes(number, value) : bytes(number, percent_encode(value, "/.-_"));
  }
  Message& integer(std::uint32_t number, std::uint64_t value) {
    return add({number, Field::Type::varint, value});
  }
  Message& time(std::uint32_t number, WallTime value) {
    const auto nanoseconds = value.time_since_epoch() / std::chrono::nanoseconds(1);
    return add({number, Field::Type::fixed64, static_cast<std::uint64_t>(nanoseconds)});
  }
  Message& nested(std::uint32_t number, const Message& inner) {
    return bytes(number, inner.encoded_);
  }
  [[nodiscard]] const std::string& encoded() const { return encoded_; }

 private:
  Message& add(const Field& field) {
    codec::append(encoded_, field, IfZero::omit);
    return *this;
  }

  std::string encoded_;
};

/// Returns a KeyValue, or an empty message if `value` is empty or 0.
Message attribute(std::string_view key, std::string_view value) {
  constexpr std::uint32_t kStringValue = 1;
  if (value.empty()) return {};
  return Message().text(1, key).nested(2, Message().text(kStringValue, value));
}
Message attribute(std::string_view key, std::uint64_t value) {
  constexpr std::uint32_t kIntValue = 3;
  if (value == 0) return {};
  return Message().text(1, key).nested(2, Message().integer(kIntValue, value));
}

/// The field numbers of a Span.
constexpr std::uint32_t kTraceId = 1, kSpanId = 2, kParentSpanId = 4, kName = 5, kKind = 6,
                        kStartTime = 7, kEndTime = 8, kAttributes = 9, kStatus = 15;
/// Values of SpanKind.
constexpr std::uint64_t kInternal = 1, kServer = 2;

std::string id_bytes(std::string_view hex) { return gateway::from_hex(hex).value_or(""); }

Message failed_status(std::string_view error) {
  constexpr std::uint64_t kError = 2;
  return Message().text(2, error).integer(3, kError);
}

Message span_of(const RequestTrace& request) {
  Message span;
  span.bytes(kTraceId, id_bytes(request.trace_id)).bytes(kSpanId, id_bytes(request.span_id));
  if (const auto parent = SpanContext::parse(request.traceparent))
    span.bytes(kParentSpanId, id_bytes(parent->span_id()));
  span.text(kName, request.operation.empty() ? "request" : request.operation)
      .integer(kKind, kServer)
      .time(kStartTime, request.time)
      .time(kEndTime, request.time + request.duration);
  for (const Message& each :
       {attribute("godwit.request_id", request.request_id),
        attribute("godwit.group", request.group), attribute("godwit.bucket", request.bucket),
        attribute("godwit.key", request.key), attribute("godwit.bytes", request.bytes),
        attribute("godwit.waited_for", request.waited_for),
        attribute("http.response.status_code", request.status),
        attribute("error.type", request.error)}) {
    span.nested(kAttributes, each);
  }
  if (request.is_fault) span.nested(kStatus, failed_status(request.error));
  return span;
}

/// The IDs of the stages follow the random ID of their request.
Message span_of(const RequestTrace& request, std::size_t index) {
  const Stage& stage = request.stages[index];
  const SpanContext own{.span = parse_integer<std::uint64_t>(request.span_id, 16).value_or(0) + 1 +
                                index};
  const std::string_view error = stage.error ? to_string(*stage.error) : "";
  Message span;
  span.bytes(kTraceId, id_bytes(request.trace_id))
      .bytes(kSpanId, id_bytes(own.span_id()))
      .bytes(kParentSpanId, id_bytes(request.span_id))
      .text(kName, to_string(stage))
      .integer(kKind, kInternal)
      .time(kStartTime, request.time + stage.start)
      .time(kEndTime, request.time + stage.start + stage.duration);
  for (const Message& each :
       {attribute("godwit.stage", enum_name(stage.kind)), attribute("godwit.store", stage.store),
        attribute("godwit.calls", stage.calls), attribute("godwit.unfinished", stage.unfinished),
        attribute("error.type", error)}) {
    span.nested(kAttributes, each);
  }
  if (stage.error && is_fault(*stage.error)) span.nested(kStatus, failed_status(error));
  return span;
}

}  // namespace

std::string encode_spans(std::span<const RequestTrace> requests, const std::string& node) {
  Message resource;
  for (const Message& each :
       {attribute("service.name", "godwit"), attribute("service.version", kVersion),
        attribute("service.instance.id", node)}) {
    resource.nested(1, each);
  }
  Message scope_spans;
  scope_spans.nested(1, Message().text(1, "godwit").text(2, kVersion));
  for (const RequestTrace& request : requests) {
    scope_spans.nested(2, span_of(request));
    for (std::size_t index = 0; index < request.stages.size(); ++index)
      scope_spans.nested(2, span_of(request, index));
  }
  return Message().nested(1, Message().nested(1, resource).nested(2, scope_spans)).encoded();
}

Result<Rejection> decode_rejection(const std::string& response) {
  return codec::decode<Rejection>(response);
}

}  // namespace godwit::daemon::otlp
