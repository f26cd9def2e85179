#pragma once

#include <boost/asio/post.hpp>
#include <functional>
#include <memory>
#include <stop_token>

#include "world/context.h"

namespace godwit::node {

/// Provides a context that is also cancelled when any thread requests a stop through `stop`.
/// Thread safety: the executor of the context only.
class StopScope {
 public:
  StopScope(const Context& context, const std::stop_token& stop)
      : scope_(context, stopped_->token()),
        on_stop_(stop, [executor = context.world().executor(), stopped = stopped_] {
          asio::post(executor, [stopped] { stopped->cancel(); });
        }) {}

  [[nodiscard]] const Context& context() const { return scope_.context(); }

 private:
  /// Shared with the posted cancellation, which may run after this scope has ended.
  std::shared_ptr<CancelSource> stopped_ = std::make_shared<CancelSource>();
  CancelScope scope_;
  std::stop_callback<std::function<void()>> on_stop_;
};

}  // namespace godwit::node
