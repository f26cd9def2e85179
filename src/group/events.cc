#include "group/events.h"

#include <algorithm>
#include <utility>

namespace godwit {

EventRank rank_of(const Event& event) {
  if (event.type == EventType::write_replicated) return EventRank::arrival;
  return event.key.empty() ? EventRank::group : EventRank::key;
}

void Events::emit(Event event) {
  event.at = world_.wall_now();
  // Derive event numbers from the time, so that they keep increasing across restarts.
  const auto since_1970 =
      std::chrono::floor<std::chrono::microseconds>(event.at.time_since_epoch());
  last_ = std::max(last_ + 1, static_cast<std::uint64_t>(since_1970.count()));
  event.number = last_;
  std::deque<Event>& kept = kept_.at(static_cast<std::size_t>(rank_of(event)));
  kept.push_back(std::move(event));
  if (kept.size() > kMaxEvents) kept.pop_front();
  if (handlers_.empty()) return;
  // Work on copies, because a handler may emit, subscribe and unsubscribe.
  const Event told = kept.back();
  const auto handlers = handlers_;
  for (const auto& [name, handler] : handlers) {
    try {
      (*handler)(told);
    } catch (...) {
      ++errors_;
    }
  }
}

std::vector<Event> Events::recent() const {
  std::vector<Event> all;
  for (const auto& kept : kept_) all.insert(all.end(), kept.begin(), kept.end());
  std::ranges::sort(all, {}, &Event::number);
  return all;
}

std::uint64_t Events::subscribe(EventHandler handler) {
  handlers_[++last_handler_] = std::make_shared<EventHandler>(std::move(handler));
  return last_handler_;
}

}  // namespace godwit
