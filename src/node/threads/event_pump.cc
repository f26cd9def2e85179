#include "node/threads/event_pump.h"

#include <string>
#include <utility>

#include "node/threads/thrown_by.h"

namespace godwit::node {

EventPump::~EventPump() {
  stop();
  thread_.join();
}

Result<std::uint64_t> EventPump::add(EventHandler handler) {
  const std::lock_guard lock(mutex_);
  if (stopped_) return fail(Code::precondition_failed, "the store is closed");
  if (last_id_ == 0) thread_ = RealThread([this] { run(); });
  handlers_[++last_id_] = std::make_shared<EventHandler>(std::move(handler));
  return last_id_;
}

void EventPump::remove(std::uint64_t handler) {
  std::unique_lock lock(mutex_);
  handlers_.erase(handler);
  if (thread_.is_current()) return;
  changed_.wait(lock, [&] { return running_ != handler; });
}

void EventPump::push(const Event& event) {
  const std::lock_guard lock(mutex_);
  if (handlers_.empty() || stopped_) return;
  if (queue_.size() == kMaxQueued) {
    queue_.pop_front();
    ++dropped_;
  }
  queue_.push_back(event);
  changed_.notify_all();
}

void EventPump::stop() {
  const std::lock_guard lock(mutex_);
  stopped_ = true;
  queue_.clear();
  changed_.notify_all();
}

void EventPump::run() {
  std::unique_lock lock(mutex_);
  while (true) {
    changed_.wait(lock, [this] { return stopped_ || !queue_.empty(); });
    if (stopped_) return;
    const Event event = std::move(queue_.front());
    queue_.pop_front();
    handle(event, lock);
  }
}

void EventPump::handle(const Event& event, std::unique_lock<std::mutex>& lock) {
  // Look up the next handler each time, because handlers can be added and removed during a call.
  for (auto next = handlers_.begin(); next != handlers_.end();
       next = handlers_.upper_bound(running_)) {
    running_ = next->first;
    const auto handler = next->second;
    lock.unlock();
    call(*handler, event);
    lock.lock();
    changed_.notify_all();
  }
  running_ = 0;
  changed_.notify_all();
}

void EventPump::call(const EventHandler& handler, const Event& event) {
  const auto thrown = thrown_by([&] { handler(event); });
  if (!thrown) return;
  ++errors_;
  log_.write(LogLevel::error, "an event handler threw an exception",
             {{"event", std::string(to_string(event.type))}, {"what", *thrown}});
}

}  // namespace godwit::node
