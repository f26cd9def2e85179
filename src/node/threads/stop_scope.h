#pragma once

#include <boost/asio/post.hpp>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>

#include "world/context.h"

namespace godwit::node {

/// Provides a context that is also cancelled when any thread requests a stop through `stop`.
/// Thread safety: the executor of the context only.
class StopScope {
 public:
  StopScope(const Context& context, const std::stop_token& stop) : context_(context) {
    if (!stop.stop_possible()) return;
    stopped_ = std::make_shared<CancelSource>();
    context_ = scope_.emplace(context, stopped_->token()).context();
    on_stop_.emplace(stop, [executor = context.world().executor(), stopped = stopped_] {
      asio::post(executor, [stopped] { stopped->cancel(); });
    });
  }

  [[nodiscard]] const Context& context() const { return context_; }

 private:
  Context context_;
  /// Shared with the posted cancellation, which may run after this scope has ended.
  std::shared_ptr<CancelSource> stopped_;
  std::optional<CancelScope> scope_;
  std::optional<std::stop_callback<std::function<void()>>> on_stop_;
};

}  // namespace godwit::node
