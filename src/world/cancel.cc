#include "world/cancel.h"

#include <utility>

namespace godwit {

std::unexpected<Error> cancellation() {
  static const ExpectedError& cancelled = *new ExpectedError(Code::cancelled, "cancelled");
  return cancelled.fail();
}

struct CancelToken::State {
  bool cancelled = false;
  CancelRegistration* first = nullptr;
  CancelRegistration* last = nullptr;

  /// Makes the neighbours of `node` point to it.
  void link(CancelRegistration& node) {
    (node.previous_ != nullptr ? node.previous_->next_ : first) = &node;
    (node.next_ != nullptr ? node.next_->previous_ : last) = &node;
  }

  void unlink(CancelRegistration& node) {
    (node.previous_ != nullptr ? node.previous_->next_ : first) = node.next_;
    (node.next_ != nullptr ? node.next_->previous_ : last) = node.previous_;
    node.previous_ = node.next_ = nullptr;
    node.state_.reset();
  }

  // A listener may unregister other listeners, so take the head of the list again after each call.
  void cancel() {
    if (std::exchange(cancelled, true)) return;
    while (first != nullptr) {
      auto listener = std::move(first->listener_);
      unlink(*first);
      listener();
    }
  }
};

CancelRegistration::CancelRegistration() = default;
CancelRegistration::CancelRegistration(CancelRegistration&& other) noexcept {
  *this = std::move(other);
}

CancelRegistration& CancelRegistration::operator=(CancelRegistration&& other) noexcept {
  if (this == &other) return *this;
  unregister();
  listener_ = std::exchange(other.listener_, nullptr);
  state_ = std::move(other.state_);
  previous_ = std::exchange(other.previous_, nullptr);
  next_ = std::exchange(other.next_, nullptr);
  if (const auto state = state_.lock()) state->link(*this);
  return *this;
}

CancelRegistration::~CancelRegistration() { unregister(); }

void CancelRegistration::unregister() {
  if (const auto state = state_.lock()) state->unlink(*this);
}

bool CancelToken::cancelled() const { return state_ && state_->cancelled; }

CancelRegistration CancelToken::on_cancel(std::move_only_function<void()> listener) const {
  CancelRegistration registration;
  if (!state_) return registration;
  if (state_->cancelled) {
    listener();
    return registration;
  }
  registration.listener_ = std::move(listener);
  registration.state_ = state_;
  registration.previous_ = state_->last;
  state_->link(registration);
  return registration;
}

CancelSource::CancelSource() { token_.state_ = std::make_shared<CancelToken::State>(); }

CancelSource::CancelSource(const CancelToken& parent) : CancelSource() {
  parent_ = parent.on_cancel([state = token_.state_] { state->cancel(); });
}

void CancelSource::cancel() { token_.state_->cancel(); }

}  // namespace godwit
