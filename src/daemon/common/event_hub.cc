#include "daemon/common/event_hub.h"

#include <fmt/format.h>

#include <utility>

namespace godwit::daemon {

std::string format_server_sent_events(const std::deque<Json>& events) {
  std::string text;
  for (const Json& event : events) {
    text += fmt::format("id: {}:{}\nevent: {}\ndata: {}\n\n", event["group"].get<std::string>(),
                        event["number"].dump(), event["event"].get<std::string>(), dump(event));
  }
  return text;
}

void Subscription::push(const std::string& group, const Event& event) {
  if (!filter_.group.empty() && filter_.group != group) return;
  if (filter_.writes == Writes::none && event.type == EventType::write_replicated) return;
  Json json{{"group", group}};
  json.update(Json::parse(to_json(event)));
  queue_.push_back(std::move(json));
  if (queue_.size() > kMaxQueuedEvents) queue_.pop_front();
  event_queued_.notify_all();
}

std::deque<Json> Subscription::take() { return std::exchange(queue_, {}); }

asio::awaitable<void> Subscription::wait(World& world, Duration timeout, CancelToken stop) {
  if (!queue_.empty()) co_return;
  const Context context = Context(world).with_cancel(std::move(stop));
  // The only error is cancellation, which the caller sees in `stop`.
  std::ignore = co_await event_queued_.wait(context, world.mono_now() + timeout);
}

void EventHub::publish(const std::string& group, const Event& event) {
  asio::post(world_.executor(), [weak = weak_from_this(), group, event] {
    const auto hub = weak.lock();
    if (!hub) return;
    std::erase_if(hub->subscriptions_, [](const auto& entry) { return entry.expired(); });
    for (const auto& entry : hub->subscriptions_) {
      if (const auto subscription = entry.lock()) subscription->push(group, event);
    }
  });
}

std::shared_ptr<Subscription> EventHub::subscribe(EventFilter filter) {
  auto subscription = std::make_shared<Subscription>(std::move(filter));
  subscriptions_.insert(subscription);
  return subscription;
}

}  // namespace godwit::daemon
