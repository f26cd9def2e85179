#include "daemon/monitoring/event_webhook.h"

#include <deque>

#include "http/webhook.h"
#include "world/receiver_pace.h"

namespace godwit::daemon {
namespace {

constexpr Duration kFirstRetryDelay = std::chrono::seconds(1);
constexpr int kMaxAttempts = 6;  // 31 s of backoff in total
constexpr Duration kIdleWait = std::chrono::seconds(15);

/// Formats an event for people: "backups: primary moved: nyc3: from sgp1".
std::string describe_event(const Json& event) {
  std::string text = event["group"].get<std::string>() + ": ";
  for (const char c : event["event"].get<std::string>()) text += c == '_' ? ' ' : c;
  for (const char* const name : {"problem", "target", "key", "message"}) {
    if (event.contains(name)) text += ": " + event[name].get<std::string>();
  }
  return text;
}

Task<void> post_with_retries(const Context& context, ReceiverPace& pace,
                             const ReceiverPace::Request& post) {
  Duration backoff = kFirstRetryDelay;
  for (int attempt = 1;; ++attempt) {
    auto posted = co_await pace.send(context, post);
    if (posted || attempt == kMaxAttempts) co_return posted;
    GODWIT_CO_CHECK(co_await context.sleep(backoff));
    backoff *= 2;
  }
}

}  // namespace

asio::awaitable<void> post_events(Context context, http::Transport& transport, LineLog& log,
                                  EventWebhook webhook, std::shared_ptr<Subscription> events) {
  const auto url = http::parse_url(webhook.url);
  if (!url) co_return;  // already validated with the config
  ReceiverPace pace;
  while (context.check()) {
    co_await events->wait(context.world(), kIdleWait, context.cancel());
    std::deque<Json> batch = events->take();
    for (Json& event : batch) {
      event["text"] = describe_event(event);
      const std::string text = dump(event);
      const ReceiverPace::Request post = [&](const Context& attempt) {
        return http::post_to_webhook(attempt, transport, *url, webhook.token, text);
      };
      const auto posted = co_await post_with_retries(context, pace, post);
      if (posted || !context.check()) continue;
      log.line(LogLevel::warning, "cannot deliver an event to the webhook", webhook.group,
               {{"event", event["event"].get<std::string>()}, {"error", posted.error().message()}});
    }
  }
}

}  // namespace godwit::daemon
