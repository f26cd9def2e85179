#pragma once

#include <functional>
#include <memory>

namespace godwit {

class CancelToken;

/// Keeps a cancellation listener registered. Destruction unregisters the listener.
class CancelRegistration {
 public:
  CancelRegistration();
  CancelRegistration(CancelRegistration&&) noexcept;
  CancelRegistration& operator=(CancelRegistration&&) noexcept;
  ~CancelRegistration();

 private:
  friend class CancelToken;
  struct Node;
  std::unique_ptr<Node> node_;
};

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
