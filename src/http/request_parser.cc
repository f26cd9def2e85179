#include "http/request_parser.h"

#include <boost/asio/buffer.hpp>
#include <boost/beast/http/buffer_body.hpp>
#include <boost/beast/http/error.hpp>
#include <boost/beast/http/parser.hpp>
#include <limits>

namespace godwit::http {

namespace beast = boost::beast::http;

namespace {

/// Where the body ends must be plain to every server on the way: one that reads the head in another
/// way takes the rest of the body for the next request.
Result<void> check_framing(const beast::request_parser<beast::buffer_body>& parser) {
  const auto& message = parser.get();
  if (message.count(beast::field::content_length) > 1) {
    return fail(Code::corrupted, "not HTTP: the length of the body is told twice");
  }
  const auto codings = message.count(beast::field::transfer_encoding);
  if (codings == 0) return {};
  if (message.count(beast::field::content_length) > 0 || message.version() < 11) {
    return fail(Code::corrupted, "not HTTP: two things tell the length of the body");
  }
  const auto coding = message[beast::field::transfer_encoding];
  if (codings == 1 && boost::beast::iequals(coding, "chunked")) return {};
  return fail(Error(Code::unsupported, "the only Transfer-Encoding that is known is 'chunked'"));
}

/// Beast joins the lines of a folded field (RFC 9112, 5.2); a proxy before us may have seen two.
Result<void> check_unfolded(std::string_view fields) {
  if (!fields.contains("\n ") && !fields.contains("\n\t")) return {};
  return fail(Code::corrupted, "not HTTP: a header goes on in a further line");
}

}  // namespace

struct RequestParser::Impl {
  beast::request_parser<beast::buffer_body> parser;
  std::size_t room = 0;
};

RequestParser::RequestParser(Bytes max_head) : impl_(std::make_unique<Impl>()) {
  impl_->parser.header_limit(static_cast<std::uint32_t>(
      std::min<Bytes>(max_head, std::numeric_limits<std::uint32_t>::max())));
  // The reader of a body knows how much it wants.
  impl_->parser.body_limit(boost::none);
  impl_->parser.eager(false);
  impl_->parser.get().body().more = true;
}

RequestParser::~RequestParser() = default;

Result<std::size_t> RequestParser::put(ByteSpan bytes) {
  const bool had_head = has_head();
  if (is_done() || (had_head && impl_->parser.get().body().size == 0)) return 0;
  impl_->parser.eager(had_head);
  boost::system::error_code error;
  const std::size_t used = impl_->parser.put(asio::buffer(bytes.data(), bytes.size()), error);
  if (!error || error == beast::error::need_more || error == beast::error::need_buffer) {
    if (!had_head) GODWIT_CHECK(check_unfolded(as_text(bytes.first(used))));
    if (!had_head && has_head()) GODWIT_CHECK(check_framing(impl_->parser));
    return used;
  }
  if (error == beast::error::header_limit) {
    return fail(Code::limit_exceeded, "the head of the request is too large");
  }
  return fail(Code::corrupted, "not HTTP: " + error.message());
}

bool RequestParser::has_head() const { return impl_->parser.is_header_done(); }
bool RequestParser::is_done() const { return impl_->parser.is_done(); }

RequestHead RequestParser::head() const {
  const auto& message = impl_->parser.get();
  RequestHead head{.method = std::string(message.method_string()),
                   .target = std::string(message.target())};
  for (const auto& field : message) {
    head.headers.add(std::string_view(field.name_string()), std::string(field.value()));
  }
  return head;
}

bool RequestParser::keep_alive() const { return impl_->parser.keep_alive(); }
bool RequestParser::knows_chunks() const { return impl_->parser.get().version() >= 11; }

bool RequestParser::expects_continue() const {
  const auto& message = impl_->parser.get();
  return knows_chunks() &&
         boost::beast::iequals(message[boost::beast::http::field::expect], "100-continue");
}

std::optional<Bytes> RequestParser::length() const {
  const auto length = impl_->parser.content_length();
  return length ? std::optional<Bytes>(*length) : std::nullopt;
}

void RequestParser::body_into(MutableByteSpan room) {
  auto& body = impl_->parser.get().body();
  body.data = room.data();
  body.size = room.size();
  impl_->room = room.size();
}

std::size_t RequestParser::body_count() const {
  return impl_->room - impl_->parser.get().body().size;
}

}  // namespace godwit::http
