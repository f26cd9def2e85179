#include "primary/nodes/trailer.h"

#include "transfer/attributes.h"

namespace godwit::log {

Task<std::size_t> TrailerWriter::read(MutableByteSpan into) {
  if (!trailer_) {
    GODWIT_CO_TRY(std::size_t count, co_await begun_.read(into));
    if (count == 0 && object_.is_stream()) {
      GODWIT_CO_TRY(count, co_await object_.rest.body->read(into));
    }
    if (count > 0) co_return count;
    trailer_.emplace(object_.rest.seal());
  }
  co_return co_await trailer_->read(into);
}

void TrailerReader::take_over(transfer::Incoming& incoming) {
  request_ = std::exchange(incoming.body, this);
  unread_ = incoming.size.value_or(0);
  incoming.seal = [this] { return trailer_; };
}

Task<std::size_t> TrailerReader::read(MutableByteSpan into) {
  if (!trailer_.empty()) co_return 0;
  std::size_t count = 0;
  if (unread_ > 0) {
    GODWIT_CO_TRY(count,
                  co_await request_->read(into.first(std::min<Bytes>(into.size(), unread_))));
    unread_ -= count;
  }
  if (unread_ == 0) {
    GODWIT_CO_TRY(trailer_, co_await read_all(*request_, transfer::kMaxAttributesSize));
  }
  const bool is_truncated = unread_ == 0 ? trailer_.empty() : count == 0;
  if (is_truncated) co_return fail(Code::corrupted, "the forwarded put has ended early");
  co_return count;
}

}  // namespace godwit::log
