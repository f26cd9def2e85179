#pragma once

#include <utility>

#include "replica/state/types.h"

namespace godwit::primary {

/// Tracks whether a write can still be sent to another primary. A streamed body can be sent only
/// until a store or a node begins to read the stream. Thread safety: engine executor only.
class StreamWatch final : public Body {
 public:
  /// Stands in for the stream of `write`, if there is one, during the lifetime of this object.
  explicit StreamWatch(const replica::ClientWrite& write)
      : incoming_(write.is_streamed() ? &write.body()->rest : nullptr),
        stream_(incoming_ == nullptr ? nullptr : std::exchange(incoming_->body, this)) {}
  StreamWatch(StreamWatch&&) = delete;
  ~StreamWatch() override {
    if (incoming_ != nullptr) incoming_->body = stream_;
  }

  [[nodiscard]] Task<std::size_t> read(MutableByteSpan into) override {
    is_consumed_ = true;
    return stream_->read(into);
  }
  [[nodiscard]] Result<void> rewind() override { return stream_->rewind(); }
  [[nodiscard]] bool is_consumed() const { return is_consumed_; }

 private:
  transfer::Incoming* const incoming_;
  Body* const stream_;
  bool is_consumed_ = false;
};

}  // namespace godwit::primary
