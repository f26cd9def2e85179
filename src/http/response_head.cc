#include "http/response_head.h"

#include "base/integer.h"
#include "base/text.h"

namespace godwit::http {
namespace {

constexpr std::size_t kMaxHeaderFields = 200;

std::unexpected<Error> not_http(std::string_view why) {
  return fail(Code::corrupted, "the server's response is not HTTP/1.1: " + std::string(why));
}

Result<void> parse_status_line(std::string_view line, ResponseHead& head) {
  // "HTTP/1.1 200 OK"
  const bool is_http1 = line.starts_with("HTTP/1.1 ") || line.starts_with("HTTP/1.0 ");
  if (!is_http1 || line.size() < 12 || !is_field_value(line)) {
    return not_http("the first line is not a status line");
  }
  if (!parse_integer_into(line.substr(9, 3), head.status) || head.status < 100 ||
      (line.size() > 12 && line[12] != ' ')) {
    return not_http("the status is not a three-digit number");
  }
  if (head.status == 101) return not_http("unexpected protocol switch (status 101)");
  head.keep_alive = line[7] == '1';
  return {};
}

struct FramingFields {
  std::optional<Bytes> length;
  bool chunked = false;
};

/// Applies the options of a Connection header. "close" takes precedence.
void apply_connection_options(std::string_view value, ResponseHead& head) {
  while (!value.empty()) {
    const std::string_view option = take_until(value, ',');
    if (equals_ignoring_case(trim(option), "keep-alive")) head.keep_alive = true;
    if (equals_ignoring_case(trim(option), "close")) {
      head.keep_alive = false;
      return;
    }
  }
}

Result<void> record_framing(std::string_view name, std::string_view value, ResponseHead& head,
                            FramingFields& fields) {
  if (equals_ignoring_case(name, "content-length")) {
    const auto length = parse_integer<Bytes>(value);
    if (!length) return not_http("Content-Length is not a number");
    if (fields.length && fields.length != length)
      return not_http("conflicting Content-Length headers");
    fields.length = length;
  } else if (equals_ignoring_case(name, "transfer-encoding")) {
    if (fields.chunked || !equals_ignoring_case(value, "chunked")) {
      return not_http("Transfer-Encoding is not 'chunked'");
    }
    fields.chunked = true;
  } else if (equals_ignoring_case(name, "connection")) {
    apply_connection_options(value, head);
  }
  return {};
}

Result<void> decide_framing(const FramingFields& fields, HeadRequest request, ResponseHead& head) {
  if (fields.length && fields.chunked)
    return not_http("both Content-Length and Transfer-Encoding are set");
  const bool bodiless = request == HeadRequest::yes;
  if (bodiless || head.status < 200 || head.status == 204 || head.status == 304) return {};
  if (fields.chunked) {
    head.framing = Framing::chunked;
  } else if (fields.length) {
    head.framing = Framing::length;
    head.length = *fields.length;
  } else {
    head.framing = Framing::until_close;
    head.keep_alive = false;
  }
  return {};
}

}  // namespace

Result<ResponseHead> parse_response_head(std::string_view text, HeadRequest request) {
  ResponseHead head;
  FramingFields framing;
  std::size_t line_end = text.find("\r\n");
  if (line_end == std::string_view::npos) return not_http("the status line is not terminated");
  GODWIT_CHECK(parse_status_line(text.substr(0, line_end), head));
  text.remove_prefix(line_end + 2);
  for (line_end = text.find("\r\n"); line_end != 0; line_end = text.find("\r\n")) {
    if (line_end == std::string_view::npos) return not_http("the headers are not terminated");
    const std::string_view line = text.substr(0, line_end);
    text.remove_prefix(line_end + 2);
    const std::size_t colon = line.find(':');
    if (colon == std::string_view::npos || !is_field_name(line.substr(0, colon))) {
      return not_http("a header has no valid name");
    }
    const std::string_view name = line.substr(0, colon);
    const std::string_view value = trim(line.substr(colon + 1));
    if (!is_field_value(value)) return not_http("a header has a control character");
    if (head.headers.fields().size() == kMaxHeaderFields) return not_http("too many headers");
    GODWIT_CHECK(record_framing(name, value, head, framing));
    head.headers.add(name, std::string(value));
  }
  GODWIT_CHECK(decide_framing(framing, request, head));
  return head;
}

Result<Bytes> parse_chunk_size(std::string_view line) {
  line = trim(line.substr(0, line.find(';')));
  const auto size = parse_integer<Bytes>(line, 16);
  if (!size) return not_http("a chunk's size is not a number");
  return *size;
}

}  // namespace godwit::http
