#include "daemon/event_hub.h"

#include <utility>

#include "world/context.h"

namespace godwit::daemon {

std::string server_sent(const std::deque<Json>& events) {
  std::string text;
  for (const Json& event : events) {
    text += "id: " + event["group"].get<std::string>() + ":" + event["number"].dump() +
            "\nevent: " + event["event"].get<std::string>() + "\ndata: " + dump(event) + "\n\n";
  }
  return text;
}

void Subscription::push(const std::string& group, const Event& event) {
  if (!filter_.group.empty() && filter_.group != group) return;
  if (filter_.writes == Writes::none && event.type == EventType::write_replicated) return;
  Json json{{"group", group}};
  json.update(Json::parse(to_json(event)));
  waiting_.push_back(std::move(json));
  if (waiting_.size() > kMaxQueuedEvents) waiting_.pop_front();
  if (wake_ != nullptr) wake_->cancel();
}

std::deque<Json> Subscription::take() { return std::exchange(waiting_, {}); }

asio::awaitable<void> Subscription::wait(World& world, Duration most, CancelToken stop) {
  if (!waiting_.empty()) co_return;
  CancelSource wake(stop);
  wake_ = &wake;
  (void)co_await world.sleep_until(world.mono_now() + most, wake.token());
  wake_ = nullptr;
}

void EventHub::tell(const std::string& group, const Event& event) {
  asio::post(world_.executor(), [weak = weak_from_this(), group, event] {
    const auto hub = weak.lock();
    if (!hub) return;
    std::erase_if(hub->listeners_, [](const auto& listener) { return listener.expired(); });
    for (const auto& listener : hub->listeners_) {
      if (const auto alive = listener.lock()) alive->push(group, event);
    }
  });
}

std::shared_ptr<Subscription> EventHub::subscribe(EventFilter filter) {
  auto made = std::make_shared<Subscription>(std::move(filter));
  listeners_.insert(made);
  return made;
}

}  // namespace godwit::daemon
