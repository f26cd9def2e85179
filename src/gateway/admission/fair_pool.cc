#include "gateway/admission/fair_pool.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "world/trace.h"

namespace godwit::gateway {

FairPool::Share::Share(FairPool& pool, const Holder& holder, Bytes size)
    : pool_(pool), holder_(holder), size_(size) {
  Holdings& holdings = pool_.holdings_[holder_.key];
  holdings.size += size_;
  position_ = holdings.shares.insert(holdings.shares.end(), this);
  pool_.free_ -= size_;
}

void FairPool::Share::release() {
  if (size_ == 0) return;
  const auto holdings = pool_.holdings_.find(holder_.key);
  holdings->second.size -= size_;
  holdings->second.shares.erase(position_);
  if (holdings->second.shares.empty()) pool_.holdings_.erase(holdings);
  pool_.free_ += std::exchange(size_, 0);
  pool_.released_.notify_all();
}

Bytes FairPool::held_by(const std::string& key) const {
  const auto holdings = holdings_.find(key);
  return holdings == holdings_.end() ? 0 : holdings->second.size;
}

std::unique_ptr<FairPool::Share> FairPool::take_now(const Holder& holder, Bytes size) {
  return queues_.held(holder.key) ? nullptr : take_if_free(holder, size);
}

std::unique_ptr<FairPool::Share> FairPool::take_if_free(const Holder& holder, Bytes size) {
  GODWIT_ASSERT(size > 0);
  while (!http::is_fair_share(held_by(holder.key), size, free_)) {
    if (!evict_slow_transfer(held_by(holder.key))) return nullptr;
  }
  return std::make_unique<Share>(*this, holder, size);
}

Task<std::unique_ptr<FairPool::Share>> FairPool::take(Holder holder, Bytes size) {
  const Context context =
      Context(world_).with_cancel(holder.exchange.abandoned()).with_timeout(kMaxAdmissionWait);
  if (auto share = context.check() ? take_now(holder, size) : nullptr) co_return share;
  const StageTimer waiting(holder.trace, StageKind::admission);
  const Result<KeyLocks::Held> first = co_await queues_.acquire(context, holder.key);
  while (first && context.check()) {
    if (auto share = take_if_free(holder, size)) co_return share;
    // Wake up without a release too, because a transfer may have become slow.
    std::ignore = co_await released_.wait(context, world_.mono_now() + std::chrono::seconds(1));
  }
  co_return too_busy("too many bodies are in flight");
}

/// Evicts one slow transfer of a key that holds at least `min_held`. Returns false if there is
/// none.
bool FairPool::evict_slow_transfer(Bytes min_held) {
  std::vector<const Holdings*> largest_first;
  for (const auto& [key, holdings] : holdings_) largest_first.push_back(&holdings);
  std::ranges::stable_sort(largest_first, std::greater(), &Holdings::size);
  for (const Holdings* const holdings : largest_first) {
    if (holdings->size < min_held) break;
    for (Share* const share : holdings->shares) {
      if (!share->holder_.exchange.evict_if_slow()) continue;
      share->release();
      return true;
    }
  }
  return false;
}

}  // namespace godwit::gateway
