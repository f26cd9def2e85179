#include "group/interface/events.h"

#include <algorithm>
#include <utility>

namespace godwit {

void Events::emit(Event event) {
  event.at = world_.wall_now();
  // Derive event numbers from the time, so that they keep increasing across restarts.
  const auto since_1970 =
      std::chrono::floor<std::chrono::microseconds>(event.at.time_since_epoch());
  last_number_ = std::max(last_number_ + 1, static_cast<std::uint64_t>(since_1970.count()));
  event.number = last_number_;
  auto& [of_writes, of_keys, of_group] = history_;
  const bool is_write = event.type == EventType::write_replicated;
  std::deque<Event>& history = is_write ? of_writes : event.key.empty() ? of_group : of_keys;
  history.push_back(std::move(event));
  if (history.size() > kMaxEvents) history.pop_front();
  if (handlers_.empty()) return;
  // Work on copies, because a handler may emit, subscribe and unsubscribe.
  const Event copy = history.back();
  const auto handlers = handlers_;
  for (const auto& [id, handler] : handlers) (*handler)(copy);
}

std::vector<Event> Events::recent(std::uint64_t after) const {
  std::vector<Event> all;
  for (const auto& history : history_)
    all.insert(all.end(), std::ranges::upper_bound(history, after, {}, &Event::number),
               history.end());
  std::ranges::sort(all, {}, &Event::number);
  return all;
}

std::uint64_t Events::subscribe(EventHandler handler) {
  handlers_[++last_handler_] = std::make_shared<EventHandler>(std::move(handler));
  return last_handler_;
}

}  // namespace godwit
