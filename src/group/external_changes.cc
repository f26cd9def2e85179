#include "group/external_changes.h"

#include <algorithm>
#include <cmath>

namespace godwit::replica {

bool ExternalChanges::is_ready(const std::string& key, Duration age, MonoTime now) {
  // A modification time in the future is meaningless, so do not wait for it.
  if (age < Duration::zero() || age >= detection_.settle) return true;
  if (!being_written_.contains(key) && being_written_.size() >= kMaxRemembered) return false;
  Seen& seen = being_written_.try_emplace(key, Seen{now, now}).first->second;
  seen.last = now;
  return now - seen.first >= detection_.max_settle;
}

void ExternalChanges::forget_before(MonoTime scan) {
  std::erase_if(being_written_, [scan](const auto& tracked) { return tracked.second.last < scan; });
}

Duration ExternalChanges::longest_wait(MonoTime now) const {
  Duration longest{};
  for (const auto& [key, seen] : being_written_) longest = std::max(longest, now - seen.first);
  return longest;
}

double ExternalChanges::removals_at(MonoTime now) const {
  const std::chrono::duration<double, std::chrono::hours::period> hours = now - counted_;
  return std::max(0.0,
                  removals_ - hours.count() * static_cast<double>(detection_.max_deletes_per_hour));
}

std::uint64_t ExternalChanges::removals_left(MonoTime now) const {
  const auto taken = static_cast<std::uint64_t>(std::ceil(removals_at(now)));
  return detection_.max_deletes_per_hour - std::min(detection_.max_deletes_per_hour, taken);
}

bool ExternalChanges::take_removal(MonoTime now) {
  if (removals_left(now) == 0) return false;
  removals_ = removals_at(now) + 1;
  counted_ = now;
  return true;
}

}  // namespace godwit::replica
