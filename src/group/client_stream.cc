#include "group/client_stream.h"

namespace godwit::log {

ClientStream::ClientStream(const replica::Operation& operation) {
  const auto* const put = std::get_if<replica::Put>(&operation);
  if (put == nullptr || !put->body->is_stream()) return;
  bytes_ = put->body;
  client_ = std::exchange(bytes_->rest.body, this);
}

ClientStream::~ClientStream() {
  if (bytes_ != nullptr) bytes_->rest.body = client_;
}

Task<std::size_t> ClientStream::read(MutableByteSpan into) {
  is_unread_ = false;
  GODWIT_CO_TRY(const std::size_t count, co_await source().read(into));
  // The copy may have the key's name, which the install of the repeated put needs.
  if (staged_) unread_ -= count;
  if (unread_ == 0) staged_.reset();
  co_return count;
}

Task<void> ClientStream::restart(const Context& context, Replica& replica, StagedBody staged) {
  if (bytes_ == nullptr) co_return Result<void>();
  staged.copies.clear();
  GODWIT_CO_TRY(GetResult copy, co_await replica.stager().open(context, staged));
  copy_ = std::move(copy.body);
  staged_ = std::move(staged.object);
  bytes_->begun.clear();
  bytes_->rest.size = unread_ = staged.body.size();
  is_unread_ = true;
  co_return Result<void>();
}

}  // namespace godwit::log
