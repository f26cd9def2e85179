#include "topology/window.h"

#include <algorithm>

namespace godwit::topology {
namespace {

/// Until a key is tried again that has failed.
constexpr Duration kPause = std::chrono::seconds(1);
constexpr Duration kLongestPause = std::chrono::minutes(1);
constexpr std::size_t kMostDoublings = 6;

Duration pause_after(std::size_t failures, Retry retry) {
  if (retry == Retry::later) return kPause;
  return std::min(kLongestPause, kPause * (1U << std::min(failures - 1, kMostDoublings)));
}

}  // namespace

void Window::add(catalog::Offer offer) {
  const catalog::FeedPosition since = offer.position;
  add(since, std::move(offer));
}

/// `since`: the place of the oldest change of the key that is not applied.
void Window::add(catalog::FeedPosition since, catalog::Offer offer) {
  const auto [known, is_new] = places_.try_emplace(offer.key, since);
  const auto item = items_.try_emplace(known->second).first;
  if (!is_new) stop_waiting(item);
  if (item->second.is_active && item->second.next == 0) item->second.next = offer.position;
  item->second.offer = std::move(offer);
  if (!item->second.is_active) wait(item, {});
}

const Window::Lane* Window::next_lane(MonoTime now) const {
  const bool is_full = small_.active + large_.active >= kMostActive;
  if (is_full || now < pause_until_) return nullptr;
  if (small_.is_due(now)) return &small_;
  return large_.is_due(now) && large_.active < kMostLarge ? &large_ : nullptr;
}

std::optional<Window::Turn> Window::begin(MonoTime now) {
  const Lane* const lane = next_lane(now);
  if (lane == nullptr) return std::nullopt;
  const auto item = items_.find(lane->waiting.begin()->second);
  stop_waiting(item);
  item->second.is_active = true;
  item->second.next = 0;
  ++lane_of(item->second.offer).active;
  return Turn{.offer = item->second.offer, .has_failed = item->second.failures > 0};
}

void Window::end(const Turn& turn) {
  --lane_of(turn.offer).active;
  misses_ = 0;
  const auto known = places_.find(turn.offer.key);
  if (known == places_.end()) return;
  const auto item = items_.find(known->second);
  stop_waiting(item);
  if (item->second.failures > 0) --failing_;
  const catalog::FeedPosition next = item->second.next;
  catalog::Offer offer = std::move(item->second.offer);
  items_.erase(item);
  places_.erase(known);
  // The key was written again meanwhile, perhaps more than once: that is missing since the first.
  if (next != 0) add(next, std::move(offer));
}

void Window::fail(const Turn& turn, Retry retry, MonoTime now) {
  --lane_of(turn.offer).active;
  // Where nothing gets through it is the store that is out of reach, not a key.
  if (++misses_ >= kMostActive) pause_until_ = now + kPause;
  const auto known = places_.find(turn.offer.key);
  if (known == places_.end()) return;
  const auto item = items_.find(known->second);
  stop_waiting(item);
  item->second.is_active = false;
  if (item->second.failures++ == 0) ++failing_;
  wait(item, now + pause_after(item->second.failures, retry));
}

void Window::clear() {
  items_.clear();
  places_.clear();
  small_.waiting.clear();
  large_.waiting.clear();
  failing_ = 0;
}

std::optional<catalog::FeedPosition> Window::oldest() const {
  return items_.empty() ? std::nullopt : std::optional(items_.begin()->first);
}

void Window::wait(Items::iterator item, MonoTime due) {
  item->second.due = due;
  lane_of(item->second.offer).waiting.emplace(due, item->first);
}

void Window::stop_waiting(Items::iterator item) {
  lane_of(item->second.offer).waiting.erase({item->second.due, item->first});
}

}  // namespace godwit::topology
