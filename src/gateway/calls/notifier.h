#pragma once

#include <memory>
#include <string>
#include <utility>

#include "gateway/calls/call.h"
#include "http/transport.h"
#include "objects/notifications.h"
#include "objects/registry.h"

namespace godwit::gateway {

/// Posts the notices in the groups' outboxes to the configured webhooks, as S3 events.
/// Thread safety: event loop thread only, except for the constructor.
class Notifier {
 public:
  /// `registry` must outlive this object.
  explicit Notifier(Registry& registry) : registry_(registry) {}

  /// Replaces the HTTP client, as the simulator does. Call before `start`.
  void set_transport(std::unique_ptr<http::Transport> transport) {
    transport_ = std::move(transport);
  }
  /// Starts the background tasks. Call once, and await `join` before destruction.
  void start();
  /// Waits for the background tasks, which end when the registry is cancelled.
  [[nodiscard]] asio::awaitable<void> join();
  /// Adds the backlogs of all groups to `metrics`.
  void count(RequestMetrics& metrics) const;

 private:
  [[nodiscard]] Task<void> send(const std::string& group_name, const Context& context,
                                const group::Notice& notice);
  [[nodiscard]] Result<void> check_unused(const std::string& group_name,
                                          const std::string& webhook) const;

  Registry& registry_;
  std::unique_ptr<http::Transport> transport_;
  TaskGroup tasks_{registry_.world().executor()};
};

/// Describes `call` for the events of its writes.
[[nodiscard]] EventOrigin event_origin_of(const Call& call);
[[nodiscard]] Reply put_notifications(const Call& call);
[[nodiscard]] Reply get_notifications(const Call& call);

}  // namespace godwit::gateway
