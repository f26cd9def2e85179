#pragma once

#include "replica/format/operation.h"
#include "replica/replica.h"

namespace godwit::log {

/// The streamed body of a client's put, which outlasts a move of the primary: the put is repeated
/// from the copy that the former primary has staged. Thread safety: engine executor only.
class ClientStream final : public Body {
 public:
  /// Stands in for the stream of `operation`, if that has one, until this object is destroyed.
  explicit ClientStream(const replica::Operation& operation);
  ClientStream(ClientStream&&) = delete;
  ~ClientStream() override;

  [[nodiscard]] Task<std::size_t> read(MutableByteSpan into) override;
  [[nodiscard]] Result<void> rewind() override { return source().rewind(); }

  /// Returns true if the operation can be repeated.
  [[nodiscard]] bool is_unread() const { return is_unread_; }
  /// Starts the stream again from `staged`, which `replica` has staged from the whole stream.
  /// Errors: those of Bodies::open.
  [[nodiscard]] Task<void> restart(const Context& context, Replica& replica, StagedBody staged);

 private:
  [[nodiscard]] Body& source() const { return copy_ ? *copy_ : *client_; }

  transfer::PrefetchedBody* bytes_ = nullptr;  ///< null without a stream
  Body* client_ = nullptr;
  bool is_unread_ = true;
  std::unique_ptr<StagedObject> staged_;  ///< keeps the object that `copy_` reads
  std::unique_ptr<Body> copy_;
  Bytes unread_ = 0;  ///< of `copy_`
};

}  // namespace godwit::log
