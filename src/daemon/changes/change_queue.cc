#include "daemon/changes/change_queue.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace godwit::daemon {

Result<void> ChangeQueue::offer(std::span<const Change> changes, Duration delay) {
  if (keys_.size() + changes.size() > kMaxQueued) {
    return fail(Error(Code::throttled, fmt::format("{} changes are already queued", keys_.size()))
                    .with(Retry::later)
                    .with_retry_after(std::chrono::seconds(5)));
  }
  for (const Change& change : changes) add(change, world_.mono_now() + delay);
  return {};
}

void ChangeQueue::put_back(Change change, Duration delay) {
  add(std::move(change), world_.mono_now() + delay);
}

void ChangeQueue::add(Change change, MonoTime due) {
  const auto found = keys_.find(change.key);
  if (found != keys_.end()) {
    // The key is already queued, so merge the two reports. If their ETags differ, keep neither.
    const Schedule::iterator before = found->second;
    if (before->second.etag != change.etag) change.etag.reset();
    change.rechecks_left = std::max(change.rechecks_left, before->second.rechecks_left);
    if (before->second.absence != change.absence) change.absence = Absence::removed_on_last_check;
    due = std::min(due, before->first);
    schedule_.erase(before);
    keys_.erase(found);
  }
  std::string key = change.key;
  keys_.emplace(std::move(key), schedule_.emplace(due, std::move(change)));
  changed_.notify_all();
}

Task<Change> ChangeQueue::take(const Context& context) {
  const auto next_due = [this] {
    return schedule_.empty() ? kNoDeadline : schedule_.begin()->first;
  };
  GODWIT_CO_CHECK(context.check());
  while (next_due() > world_.mono_now())
    GODWIT_CO_CHECK(co_await changed_.wait(context, next_due()));
  Change change = std::move(schedule_.begin()->second);
  schedule_.erase(schedule_.begin());
  keys_.erase(change.key);
  co_return change;
}

}  // namespace godwit::daemon
