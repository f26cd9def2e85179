#include "daemon/monitoring/trace_hub.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace godwit::daemon {

void TraceQueue::push(const RequestTrace& request) {
  const std::lock_guard lock(mutex_);
  if (requests_.size() == kCapacity) {
    ++dropped_;
    return;
  }
  requests_.push_back(request);
  if (requests_.size() != awaited_) return;
  asio::post(world_.executor(), [weak = weak_from_this()] {
    if (const auto queue = weak.lock()) queue->grown_.notify_all();
  });
}

Task<void> TraceQueue::wait_for(const Context& context, std::size_t count) {
  return grown_.wait_until(context, [this, count] {
    const std::lock_guard lock(mutex_);
    awaited_ = count;
    return requests_.size() >= count;
  });
}

std::vector<RequestTrace> TraceQueue::take(std::size_t limit) {
  const std::lock_guard lock(mutex_);
  std::vector<RequestTrace> taken;
  for (; taken.size() < limit && !requests_.empty(); requests_.pop_front())
    taken.push_back(std::move(requests_.front()));
  return taken;
}

bool TraceFilter::matches(const RequestTrace& request) const {
  const bool is_wanted =
      (!slow && !failed) || (slow && request.is_slow) || (failed && !request.error.empty());
  if (!is_wanted || request.duration < slower_than) return false;
  return (request.bucket.empty() ? request.key : request.bucket + "/" + request.key)
      .starts_with(prefix);
}

TraceHub::TraceHub(World& world, const config::TraceConfig& config) : world_(world) {
  configure(config);
}

void TraceHub::configure(const config::TraceConfig& config) {
  slow_request_ = config.slow_request;
  exports_ = !config.otlp_endpoint.empty();
  sample_one_in_ = config.sample_one_in;
}

TracePolicy TraceHub::policy() const {
  return {slow_request_, is_watched_, exports_, sample_one_in_};
}

void TraceHub::receive(const RequestTrace& request) {
  if (!request.span_id.empty()) exported_->push(request);
  if (!is_watched_) return;
  const std::lock_guard lock(mutex_);
  for (const Watcher& watcher : watchers_) {
    if (watcher.filter.matches(request)) watcher.queue->push(request);
  }
}

Result<std::shared_ptr<TraceQueue>> TraceHub::watch(TraceFilter filter) {
  const std::lock_guard lock(mutex_);
  if (watchers_.size() == kMaxWatchers) {
    return fail(Error(Code::limit_exceeded,
                      fmt::format("{} clients are tracing this node already", kMaxWatchers))
                    .with(Retry::later)
                    .with_hint("end another `godwit trace`"));
  }
  is_watched_ = true;
  return watchers_.emplace_back(std::move(filter), std::make_shared<TraceQueue>(world_)).queue;
}

void TraceHub::unwatch(const std::shared_ptr<TraceQueue>& queue) {
  const std::lock_guard lock(mutex_);
  std::erase_if(watchers_, [&queue](const Watcher& watcher) { return watcher.queue == queue; });
  is_watched_ = !watchers_.empty();
}

}  // namespace godwit::daemon
