#include "primary/nodes/local_reads.h"

#include <ranges>

namespace godwit::log {

void LocalReads::set_store(const Member& store) {
  store_ = &store;
  since_ = world_.mono_now();
  replies_.clear();
}

void LocalReads::add(MonoTime asked, const ReadGrant& grant) {
  constexpr std::size_t kMaxReplies = 256;
  if (asked <= since_) return;
  replies_.push_back({asked, grant});
  const Reply* const newest = reached();
  while (newest != nullptr && &replies_.front() != newest) replies_.pop_front();
  // The oldest reply is the next one that a lagging store reaches.
  if (replies_.size() > kMaxReplies) replies_.erase(replies_.begin() + 1);
}

const LocalReads::Reply* LocalReads::reached() const {
  if (!store_->is_readable() || !store_->serves_reads()) return nullptr;
  for (const Reply& reply : std::views::reverse(replies_)) {
    if (store_->follower().has_reached(reply.grant.visible)) return &reply;
  }
  return nullptr;
}

bool LocalReads::is_leased() const {
  const Reply* const reply = reached();
  return reply != nullptr && reply->grant.has_lease &&
         world_.mono_now() - reply->asked < less_drift(kReadLease);
}

bool LocalReads::is_recent() const {
  const Reply* const reply = max_staleness_ > Duration() ? reached() : nullptr;
  return reply != nullptr && (max_staleness_ == Duration::max() ||
                              world_.mono_now() - reply->asked < less_drift(max_staleness_));
}

}  // namespace godwit::log
