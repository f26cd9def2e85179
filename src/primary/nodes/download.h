#pragma once

#include "http/calls.h"
#include "store/store.h"

// A reply that the bytes of an object follow, at the sender and at the receiver.
namespace godwit::log {

/// The sender's side. Errors of both calls: those of the object's body and of the exchange.
class OutgoingDownload {
 public:
  /// Reads the first bytes of `range` in `object`, so that the reply can report a damaged small
  /// body.
  [[nodiscard]] Task<void> prepare(GetResult object, const std::optional<ByteRange>& range);
  /// Sends `reply` in a frame, and then the bytes, if any have been prepared.
  [[nodiscard]] Task<void> send(http::Exchange& exchange, std::string reply);

 private:
  std::unique_ptr<Body> rest_;
  std::string first_bytes_;
  Bytes size_ = 0;
};

/// The receiver's side: the bytes that follow the reply. Keeps the call's cancellation in force.
class IncomingDownload final : public Body {
 public:
  IncomingDownload(std::unique_ptr<CancelScope> scope, std::unique_ptr<Body> bytes)
      : scope_(std::move(scope)), bytes_(std::move(bytes)) {}

  Task<std::size_t> read(MutableByteSpan into) override;

 private:
  const std::unique_ptr<CancelScope> scope_;
  const std::unique_ptr<Body> bytes_;
};

}  // namespace godwit::log
