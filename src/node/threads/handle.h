#pragma once

#include <boost/asio/dispatch.hpp>
#include <memory>
#include <utility>

#include "base/assert.h"
#include "world/context.h"

namespace godwit::node {

/// Lets any thread own an object that belongs to a session, such as an open body or a listing. The
/// object is destroyed on the engine thread, when either the handle is destroyed or the session is
/// closed. The handle must not outlive the session's Engine.
template <class T>
class Handle {
 public:
  Handle() = default;
  /// Engine thread only. `Owner` is a Session, or has its methods `world` and `on_release`.
  template <class Owner>
  Handle(Owner& session, std::unique_ptr<T> object)
      : slot_(new Slot{.world = session.world(), .object = std::move(object)}) {
    slot_->on_release = session.on_release([slot = slot_.get()] { slot->object.reset(); });
  }

  explicit operator bool() const { return slot_ != nullptr; }
  /// REQUIRES: the caller holds an Engine::Permit, which keeps `close` from freeing the object.
  T* operator->() const {
    GODWIT_ASSERT(slot_->object != nullptr);
    return slot_->object.get();
  }
  T& operator*() const { return *operator->(); }

 private:
  struct Slot {
    World& world;
    std::unique_ptr<T> object;
    CancelRegistration on_release = {};
  };
  struct DeleteOnEngineThread {
    void operator()(Slot* slot) const {
      const asio::any_io_executor executor = slot->world.executor();
      asio::dispatch(executor, [owned = std::unique_ptr<Slot>(slot)]() mutable { owned.reset(); });
    }
  };

  std::unique_ptr<Slot, DeleteOnEngineThread> slot_;
};

}  // namespace godwit::node
