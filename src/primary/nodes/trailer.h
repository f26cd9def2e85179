#pragma once

#include "transfer/incoming.h"

// The attributes of an encrypted stream are known only at its end (transfer::Incoming::seal). In a
// put that another node forwards, those attributes therefore follow the object's bytes.
namespace godwit::log {

/// The sender's side. Errors: those of the object's body.
class TrailerWriter final : public Body {
 public:
  /// REQUIRES: `object` has a `seal`, and outlives this object.
  explicit TrailerWriter(const transfer::PrefetchedBody& object)
      : object_(object), begun_(as_bytes(object.begun)) {}
  TrailerWriter(TrailerWriter&&) = delete;

  Task<std::size_t> read(MutableByteSpan into) override;
  /// Describes the object's bytes together with the trailer, whose size is unknown.
  [[nodiscard]] transfer::PrefetchedBody& as_stream() { return stream_; }

 private:
  const transfer::PrefetchedBody& object_;
  ViewBody begun_;
  std::optional<MemoryBody> trailer_;
  transfer::PrefetchedBody stream_{{.body = this}};
};

/// The receiver's side. Reads the trailer before it returns the object's last bytes.
/// Errors: those of the request's body; corrupted if that body ends early.
class TrailerReader final : public Body {
 public:
  /// Stands in for the body of `incoming`, and sets its `seal`.
  void take_over(transfer::Incoming& incoming);
  Task<std::size_t> read(MutableByteSpan into) override;

 private:
  Body* request_ = nullptr;
  Bytes unread_ = 0;  ///< of the object
  std::string trailer_;
};

}  // namespace godwit::log
