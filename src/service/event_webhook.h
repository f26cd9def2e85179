#pragma once

#include <memory>
#include <string>

#include "http/transport.h"
#include "service/event_hub.h"
#include "service/line_log.h"
#include "world/context.h"

namespace godwit::service {

/// Who hears of what happens to a group.
struct EventWebhook {
  std::string group;
  std::string url;  ///< may hold a secret: it is in no log
};

/// Posts what `events` hears to the URL, one JSON object a time, until `context` is cancelled: the
/// event, and as `text` the same in words, which chats show. One that is not taken is tried again
/// for a minute; then a line of the log says so, and the next one has its turn.
/// Concurrency: the World's executor. All but the context outlive it.
[[nodiscard]] asio::awaitable<void> post_events(Context context, http::Transport& transport,
                                                LineLog& log, EventWebhook webhook,
                                                std::shared_ptr<Subscription> events);

}  // namespace godwit::service
