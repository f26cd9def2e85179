#include "http/request_parser.h"

#include <algorithm>
#include <boost/asio/buffer.hpp>
#include <boost/beast/http/basic_parser.hpp>
#include <boost/beast/http/error.hpp>
#include <limits>
#include <utility>

#include "base/text.h"

namespace godwit::http {

namespace beast = boost::beast::http;

namespace {

/// Rejects folded headers (RFC 9112 §5.2). Beast joins the lines, but an upstream proxy may have
/// parsed them as two headers.
Result<void> check_unfolded(std::string_view fields) {
  if (!fields.contains("\n ") && !fields.contains("\n\t")) return {};
  return fail(Code::corrupted, "not HTTP: a header is folded over several lines");
}

}  // namespace

/// Uses `basic_parser` because Beast's `parser` stores the fields in a tree, costing an extra copy.
struct RequestParser::Impl final : beast::basic_parser<true> {
  using Text = boost::beast::string_view;
  using Failure = boost::system::error_code;

  void on_request_impl(beast::verb /*verb*/, Text method, Text target, int version,
                       Failure& error) override {
    const Text query = target.substr(std::min(target.find('?'), target.size()));
    if (std::cmp_greater_equal(std::ranges::count(query, '&'), kMaxFields)) {
      error = beast::error::header_limit;
    }
    head.method = std::string_view(method);
    head.target = std::string_view(target);
    is_1_1 = version >= 11;
  }
  void on_field_impl(beast::field field, Text name, Text value, Failure& error) override {
    if (is_header_done()) return;  // ignore trailers
    if (head.headers.fields().size() == kMaxFields) {
      error = beast::error::header_limit;
      return;
    }
    head.headers.add(std::string_view(name), std::string(value));
    lengths += field == beast::field::content_length ? 1 : 0;
    codings += field == beast::field::transfer_encoding ? 1 : 0;
    if (field == beast::field::expect) expects = equals_ignoring_case(value, "100-continue");
  }
  std::size_t on_body_impl(Text body, Failure& error) override {
    const std::size_t taken = std::min(body.size(), buffer.size() - count);
    const std::byte* const from = as_bytes(std::string_view(body)).data();
    // The server may have received the bytes in their final place.
    if (from != buffer.data() + count) std::copy_n(from, taken, buffer.data() + count);
    count += taken;
    if (taken < body.size()) error = beast::error::need_buffer;
    return taken;
  }
  std::size_t on_chunk_body_impl(std::uint64_t /*left*/, Text body, Failure& error) override {
    return on_body_impl(body, error);
  }
  void on_response_impl(int /*status*/, Text /*reason*/, int /*version*/,
                        Failure& /*error*/) override {}
  void on_header_impl(Failure& /*error*/) override {}
  void on_body_init_impl(const boost::optional<std::uint64_t>& /*size*/,
                         Failure& /*error*/) override {}
  void on_chunk_header_impl(std::uint64_t /*size*/, Text /*extensions*/,
                            Failure& /*error*/) override {}
  void on_finish_impl(Failure& /*error*/) override {}

  /// Rejects an ambiguous body length. If two servers on the path disagree about the length, one of
  /// them parses the rest of the body as a new request (request smuggling).
  [[nodiscard]] Result<void> check_framing() const {
    if (lengths > 1) return fail(Code::corrupted, "not HTTP: duplicate Content-Length");
    if (codings == 0) return {};
    if (lengths > 0 || !is_1_1) {
      return fail(Code::corrupted,
                  "not HTTP: Transfer-Encoding is combined with Content-Length or HTTP/1.0");
    }
    const std::string_view coding = head.headers.find("Transfer-Encoding").value_or("");
    if (codings == 1 && equals_ignoring_case(coding, "chunked")) return {};
    return fail(Error(Code::unsupported, "the only supported Transfer-Encoding is 'chunked'"));
  }

  RequestHead head;
  bool is_1_1 = false;
  bool expects = false;
  int lengths = 0;  // number of Content-Length headers
  int codings = 0;
  MutableByteSpan buffer;
  std::size_t count = 0;  // bytes written to `buffer`
};

RequestParser::RequestParser(Bytes max_head) : impl_(std::make_unique<Impl>()) {
  impl_->header_limit(static_cast<std::uint32_t>(
      std::min<Bytes>(max_head, std::numeric_limits<std::uint32_t>::max())));
  // Disable Beast's body size limit: the handler that reads the body enforces its own limit.
  impl_->body_limit(boost::none);
}

RequestParser::~RequestParser() = default;

Result<std::size_t> RequestParser::put(ByteSpan bytes) {
  const bool had_head = has_head();
  if (is_done() || (had_head && impl_->count == impl_->buffer.size())) return 0;
  impl_->eager(had_head);
  boost::system::error_code error;
  const std::size_t used = impl_->put(asio::const_buffer(bytes.data(), bytes.size()), error);
  if (!error || error == beast::error::need_more || error == beast::error::need_buffer) {
    if (!had_head) GODWIT_CHECK(check_unfolded(as_text(bytes.first(used))));
    if (!had_head && has_head()) GODWIT_CHECK(impl_->check_framing());
    return used;
  }
  if (error == beast::error::header_limit) {
    return fail(Code::limit_exceeded, "the request head is too large or has too many fields");
  }
  return fail(Code::corrupted, "not HTTP: " + error.message());
}

bool RequestParser::has_head() const { return impl_->is_header_done(); }
bool RequestParser::is_done() const { return impl_->is_done(); }
RequestHead RequestParser::take_head() {
  GODWIT_ASSERT(has_head());
  return std::move(impl_->head);
}
bool RequestParser::keep_alive() const { return impl_->is_1_1 && impl_->keep_alive(); }
bool RequestParser::knows_chunks() const { return impl_->is_1_1; }
bool RequestParser::expects_continue() const { return impl_->is_1_1 && impl_->expects; }

std::optional<Bytes> RequestParser::length() const {
  const auto length = impl_->content_length();
  return length ? std::optional<Bytes>(*length) : std::nullopt;
}

void RequestParser::body_into(MutableByteSpan buffer) {
  impl_->buffer = buffer;
  impl_->count = 0;
}

std::size_t RequestParser::body_count() const { return impl_->count; }

}  // namespace godwit::http
