#pragma once

#include <functional>
#include <memory>

#include "base/result.h"

namespace godwit {

class CancelRegistration;

/// Returns the error of a cancelled operation. Allocates nothing, because every wake-up has one.
[[nodiscard]] std::unexpected<Error> cancellation();

/// Signals that an operation has been cancelled. A default-constructed token is never cancelled.
///
/// All tokens of a source belong to one executor. Signal handlers and other threads must post to
/// that executor.
class CancelToken {
 public:
  CancelToken() = default;
  [[nodiscard]] bool cancelled() const;
  /// Calls `listener` once from `CancelSource::cancel()`, or immediately if already cancelled.
  [[nodiscard]] CancelRegistration on_cancel(std::move_only_function<void()> listener) const;

 private:
  friend class CancelSource;
  friend class CancelRegistration;
  struct State;
  std::shared_ptr<State> state_;
};

/// Keeps a cancellation listener registered. Destruction unregisters the listener.
/// The registration is itself the node of the token's list, so it allocates nothing.
class CancelRegistration {
 public:
  CancelRegistration();
  CancelRegistration(CancelRegistration&& other) noexcept;
  CancelRegistration& operator=(CancelRegistration&& other) noexcept;
  ~CancelRegistration();

 private:
  friend class CancelToken;
  void unregister();

  std::move_only_function<void()> listener_;
  std::weak_ptr<CancelToken::State> state_;  ///< empty unless this object is in a list
  CancelRegistration* previous_ = nullptr;
  CancelRegistration* next_ = nullptr;
};

/// Creates and cancels a `CancelToken`.
class CancelSource {
 public:
  CancelSource();
  /// Creates a source that is also cancelled when `parent` is.
  explicit CancelSource(const CancelToken& parent);
  CancelSource(CancelSource&&) noexcept = default;
  CancelSource& operator=(CancelSource&&) noexcept = default;
  ~CancelSource() = default;

  [[nodiscard]] const CancelToken& token() const { return token_; }
  /// Cancels the token and runs the listeners synchronously, in registration order. Idempotent.
  void cancel();

 private:
  CancelToken token_;
  CancelRegistration parent_;
};

}  // namespace godwit
