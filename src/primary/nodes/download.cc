#include "primary/nodes/download.h"

#include "codec/codec.h"

namespace godwit::log {

Task<void> OutgoingDownload::prepare(GetResult object, const std::optional<ByteRange>& range) {
  GODWIT_CO_TRY(const ByteRange part, resolve_range({.range = range}, object.info.size));
  GODWIT_CO_TRY(first_bytes_,
                co_await read_up_to(*object.body, "", std::min(part.size, 64 * kKiB)));
  size_ = part.size;
  rest_ = std::move(object.body);
  co_return Result<void>();
}

Task<void> OutgoingDownload::send(http::Exchange& exchange, std::string reply) {
  const std::string frame = codec::Frame{.payload = std::move(reply)}.bytes();
  std::string head = frame + first_bytes_;
  if (first_bytes_.size() == size_) {
    http::ServerResponse response{.body = std::move(head)};
    co_return co_await exchange.respond(std::move(response));
  }
  const http::ResponseLength length{frame.size() + size_};
  GODWIT_CO_CHECK(co_await exchange.begin({}, length));
  GODWIT_CO_CHECK(co_await exchange.send(as_bytes(head)));
  co_return co_await http::send_to_end(exchange, *rest_, size_ + 1);
}

// The transport takes every POST for a write.
Task<std::size_t> IncomingDownload::read(MutableByteSpan into) {
  Result<std::size_t> count = co_await bytes_->read(into);
  co_return count ? count : fail(std::move(count).error().with(Outcome::not_applied));
}

}  // namespace godwit::log
