#include "group/replication_queue.h"

#include <algorithm>

#include "replica/format/version_key.h"

namespace godwit::group {
namespace {

/// Retry delay while a store is unreachable.
constexpr Duration kUnreachablePause = std::chrono::seconds(1);
/// Number of consecutive failures after which the store is assumed to be unreachable.
constexpr std::size_t kMaxConsecutiveFailures = 64;

// Due times that only order the waiting keys. A retry is due between kDeferred and kAfterCurrent.
constexpr MonoTime kUntried{};
constexpr MonoTime kDeferred = kUntried + Duration(1);
/// For an older version, until the attempt in flight for its key has ended.
constexpr MonoTime kAfterCurrent = MonoTime::max();

}  // namespace

Result<void> ReplicationQueue::check_page(const catalog::FeedPage& page,
                                          catalog::FeedPosition after) const {
  if (page.end < after && !empty())
    return godwit::fail(Code::unavailable, "the peer's change feed has become shorter");
  for (const catalog::FeedEntry& offer : page.offers) {
    if (offer.position <= after || offer.position > page.end)
      return godwit::fail(Code::corrupted, "the peer's change feed is out of order");
    after = offer.position;
  }
  return {};
}

void ReplicationQueue::add(catalog::FeedEntry offer) {
  const catalog::FeedPosition since = offer.position;
  add(since, std::move(offer));
}

/// `since` is the position of the key's oldest unapplied change.
void ReplicationQueue::add(catalog::FeedPosition since, catalog::FeedEntry offer) {
  const auto [indexed, is_new] = positions_.try_emplace(offer.key, since);
  const auto [item, is_new_position] = items_.try_emplace(indexed->second);
  GODWIT_ASSERT(is_new_position == is_new);
  if (!is_new) dequeue(item);
  if (item->second.is_active && item->second.next == 0) item->second.next = offer.position;
  item->second.offer = std::move(offer);
  // A dead letter's delay doubles only while the same change keeps failing.
  if (const auto& failure = item->second.failure)
    failure->key_failures = std::min(failure->key_failures, limits_.attempts - 1);
  if (item->second.is_active) return;
  enqueue(item, waits_for_current_version(item->second) ? kAfterCurrent : kUntried);
}

/// Returns true for a large older version of a key that is being copied. Each rewrite of the key
/// adds such a version, and together they would take the link from the key.
bool ReplicationQueue::waits_for_current_version(const Item& item) const {
  if (item.failure || item.offer.stored.size <= large_threshold_) return false;
  const auto name = replica::parse_version_key(item.offer.key);
  const auto current = name ? positions_.find(name->key) : positions_.end();
  return current != positions_.end() && items_.at(current->second).is_active;
}

void ReplicationQueue::defer(Lane& lane, MonoTime due, std::string_view prefix) {
  for (auto next = lane.waiting.lower_bound({due, 0});
       next != lane.waiting.end() && next->first == due;) {
    const auto item = items_.find((next++)->second);
    if (!item->second.offer.key.starts_with(prefix)) continue;
    dequeue(item);
    enqueue(item, kDeferred);
  }
}

/// Estimates the prefix that a store throttles: the deepest folder with both `offer` and the
/// previous throttled key, or else the folder of `offer`.
std::string_view ReplicationQueue::throttled_prefix(const catalog::FeedEntry& offer) {
  const auto folder_of = [](std::string_view key) { return key.substr(0, key.rfind('/') + 1); };
  const std::string& key = offer.key;
  const std::string_view common =
      folder_of({key.begin(), std::ranges::mismatch(key, last_throttled_).in1});
  last_throttled_ = key;
  return common.empty() ? folder_of(key) : common;
}

/// Returns the position of the item to start next, or nullopt if no item may start.
std::optional<catalog::FeedPosition> ReplicationQueue::next_due(MonoTime now) const {
  if (active() >= limits_.workers) return std::nullopt;
  // Otherwise deletes keep their place, so that the new name of a moved object is copied first.
  if (is_store_full_ && deletes_.is_due(now)) return deletes_.waiting.begin()->second;
  if (now < pause_until_) return std::nullopt;
  const bool may_start_large = large_.active < kMaxLargeCopies;
  // Untried keys go first, because small keys that keep failing may always be due.
  for (const MonoTime latest : {kUntried, now}) {
    if (small_.is_due(latest)) return small_.waiting.begin()->second;
    if (may_start_large && large_.is_due(latest)) return large_.waiting.begin()->second;
  }
  return std::nullopt;
}

std::optional<ReplicationQueue::Attempt> ReplicationQueue::start(MonoTime now) {
  const std::optional<catalog::FeedPosition> next = next_due(now);
  if (!next) return std::nullopt;
  const auto item = items_.find(*next);
  dequeue(item);
  GODWIT_ASSERT(!item->second.is_active);
  item->second.is_active = true;
  item->second.next = 0;
  ++lane_of(item->second.offer).active;
  return Attempt{.offer = item->second.offer,
                 .has_failed = item->second.failure != nullptr,
                 .generation = generation_};
}

void ReplicationQueue::finish(const Attempt& attempt) {
  GODWIT_ASSERT(lane_of(attempt.offer).active > 0);
  --lane_of(attempt.offer).active;
  consecutive_failures_ = 0;
  if (attempt.generation != generation_) return;
  if (!is_delete(attempt.offer)) is_store_full_ = false;
  defer(large_, kAfterCurrent, replica::version_key(attempt.offer.key, ""));
  const auto indexed = positions_.find(attempt.offer.key);
  GODWIT_ASSERT(indexed != positions_.end());
  const auto item = items_.find(indexed->second);
  GODWIT_ASSERT(item->second.is_active);
  dequeue(item);
  if (const auto& failure = item->second.failure) {
    --failing_;
    lacking_space_ -= failure->lacks_space ? 1 : 0;
    dead_ -= failure->dead_since ? 1 : 0;
  }
  const catalog::FeedPosition next = item->second.next;
  catalog::FeedEntry offer = std::move(item->second.offer);
  items_.erase(item);
  positions_.erase(indexed);
  GODWIT_ASSERT(failing_ <= items_.size() && dead_ <= failing_ && lacking_space_ <= failing_);
  // The key changed again during the attempt. Queue it at the position of the first such change.
  if (next != 0) add(next, std::move(offer));
}

void ReplicationQueue::fail(const Attempt& attempt, const Error& error, Fault fault, MonoTime now) {
  GODWIT_ASSERT(lane_of(attempt.offer).active > 0);
  --lane_of(attempt.offer).active;
  // A delete that fails for another reason shows that the store is not merely full.
  if (error.code() == Code::no_space || is_delete(attempt.offer)) {
    is_store_full_ = error.code() == Code::no_space;
  }
  // If every key fails, the store is unreachable, so pause the whole queue. Throttling may concern
  // a single prefix, and the store's adaptive limit already paces the attempts.
  const bool is_throttled = error.code() == Code::throttled;
  const bool may_affect_all = !is_throttled && (fault == Fault::store || fault == Fault::permanent);
  if (may_affect_all && ++consecutive_failures_ >= kMaxConsecutiveFailures)
    pause_until_ = now + kUnreachablePause;
  if (attempt.generation != generation_) return;
  defer(large_, kAfterCurrent, replica::version_key(attempt.offer.key, ""));
  if (is_throttled) {
    const std::string_view prefix = throttled_prefix(attempt.offer);
    for (Lane* const lane : {&small_, &large_}) defer(*lane, kUntried, prefix);
  }
  const auto indexed = positions_.find(attempt.offer.key);
  GODWIT_ASSERT(indexed != positions_.end());
  const auto item = items_.find(indexed->second);
  GODWIT_ASSERT(item->second.is_active);
  dequeue(item);
  item->second.is_active = false;
  std::unique_ptr<Failure>& failure = item->second.failure;
  if (!failure) {
    failure = std::make_unique<Failure>(error);
    ++failing_;
  }
  ++failure->tries;
  lacking_space_ -= failure->lacks_space ? 1 : 0;
  failure->lacks_space =
      error.code() == Code::no_space || (failure->lacks_space && fault == Fault::store);
  lacking_space_ += failure->lacks_space ? 1 : 0;
  if (fault != Fault::store || !failure->dead_since) failure->error = error;
  if (fault != Fault::store) ++failure->key_failures;
  if (fault == Fault::rejected)
    failure->key_failures = std::max(failure->key_failures, limits_.attempts);
  const bool is_dead = fault == Fault::permanent || failure->key_failures >= limits_.attempts;
  if (is_dead && !failure->dead_since) {
    failure->dead_since = now;
    ++dead_;
  }
  enqueue(item, now + retry_delay_of(item->second, fault));
}

Duration ReplicationQueue::retry_delay_of(const Item& item, Fault fault) const {
  if (fault == Fault::store) return kUnreachablePause;
  constexpr std::uint32_t kMaxDoublings = 20;
  const std::uint32_t key_failures = item.failure->key_failures;
  if (key_failures >= limits_.attempts) {
    Duration delay = limits_.max_retry_delay;
    const std::uint32_t doublings = std::min(key_failures - limits_.attempts, kMaxDoublings);
    for (std::uint32_t i = 0; i < doublings && delay < kMaxDeadLetterDelay; ++i)
      delay = std::min(2 * delay, kMaxDeadLetterDelay);
    return delay;
  }
  const Duration pause =
      std::min(limits_.retry_delay * (1U << std::min(key_failures - 1, kMaxDoublings)),
               limits_.max_retry_delay);
  // Subtract up to 25% as jitter, so that keys that failed together do not retry together.
  return pause - pause / 64 * static_cast<int>(std::hash<std::string>()(item.offer.key) % 16);
}

void ReplicationQueue::retry(const std::string& key) {
  const auto indexed = positions_.find(key);
  if (indexed == positions_.end()) return;
  const auto item = items_.find(indexed->second);
  if (const auto& failure = item->second.failure; failure && failure->dead_since) {
    failure->dead_since.reset();
    GODWIT_ASSERT(dead_ > 0);
    --dead_;
  }
  if (item->second.is_active) return;
  dequeue(item);
  enqueue(item, kUntried);
}

std::vector<ReplicationQueue::DeadLetter> ReplicationQueue::dead_letters() const {
  std::vector<DeadLetter> all;
  for (const auto& [position, item] : items_) {
    const bool is_dead = item.failure && item.failure->dead_since;
    if (is_dead) all.push_back({item.offer, *item.failure, item.due});
  }
  return all;
}

const ReplicationQueue::Failure* ReplicationQueue::failure_of(const std::string& key) const {
  const auto found = positions_.find(key);
  return found == positions_.end() ? nullptr : items_.at(found->second).failure.get();
}

bool ReplicationQueue::has_tried_up_to(catalog::FeedPosition end) const {
  return std::all_of(items_.begin(), items_.upper_bound(end), [](const auto& item) {
    return item.second.failure && item.second.failure->dead_since;
  });
}

bool ReplicationQueue::awaits(std::string_view prefix) const {
  return std::ranges::any_of(items_, [prefix](const auto& item) {
    const bool is_dead = item.second.failure && item.second.failure->dead_since;
    return !is_dead && catalog::client_key_of(item.second.offer.key).starts_with(prefix);
  });
}

void ReplicationQueue::clear() {
  ++generation_;
  items_.clear();
  positions_.clear();
  small_.waiting.clear();
  large_.waiting.clear();
  deletes_.waiting.clear();
  failing_ = dead_ = lacking_space_ = 0;
}

std::optional<catalog::FeedPosition> ReplicationQueue::oldest() const {
  return items_.empty() ? std::nullopt : std::optional(items_.begin()->first);
}

void ReplicationQueue::enqueue(Items::iterator item, MonoTime due) {
  item->second.due = due;
  lane_of(item->second.offer).waiting.emplace(due, item->first);
  if (is_delete(item->second.offer)) deletes_.waiting.emplace(due, item->first);
}

void ReplicationQueue::dequeue(Items::iterator item) {
  lane_of(item->second.offer).waiting.erase({item->second.due, item->first});
  deletes_.waiting.erase({item->second.due, item->first});
}

}  // namespace godwit::group
