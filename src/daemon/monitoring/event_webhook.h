#pragma once

#include <memory>
#include <string>

#include "daemon/common/event_hub.h"
#include "daemon/common/line_log.h"
#include "http/transport.h"
#include "world/context.h"

namespace godwit::daemon {

/// The destination for a group's events.
struct EventWebhook {
  std::string group;
  std::string url;         ///< may contain a secret; never logged
  std::string token = {};  ///< the bearer token, if any
};

/// Posts each event to the URL as a JSON object, until `context` is cancelled. Adds a `text` field
/// for chat services. Attempts each post up to six times, then logs it and continues
/// with the next event. Runs on the main event loop. `transport` and `log` must outlive the task.
[[nodiscard]] asio::awaitable<void> post_events(Context context, http::Transport& transport,
                                                LineLog& log, EventWebhook webhook,
                                                std::shared_ptr<Subscription> events);

}  // namespace godwit::daemon
