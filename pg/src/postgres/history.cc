#include "postgres/history.h"

#include <algorithm>

namespace godwit::postgres {

void WalHistory::add(MonoTime when, std::uint64_t position) {
  if (!samples_.empty()) {
    Sample& last = samples_.back();
    if (when <= last.when || position < last.position) return;
    // For an idle period, keep only the first and last sample.
    const bool is_idle = samples_.size() > 1 && samples_[samples_.size() - 2].position == position;
    if (is_idle && last.position == position) {
      last.when = when;
      return;
    }
  }
  if (samples_.size() == kMaxSamples) thin_out();
  samples_.push_back({when, position});
}

void WalHistory::cut(std::uint64_t position) {
  std::erase_if(samples_, [&](const Sample& each) { return each.position > position; });
}

std::optional<MonoTime> WalHistory::time_at(std::uint64_t position) const {
  const auto after = std::ranges::upper_bound(samples_, position, {}, &Sample::position);
  if (after == samples_.begin()) return std::nullopt;
  const Sample& before = *std::prev(after);
  if (after == samples_.end()) return before.when;
  // Interpolate linearly between the two samples.
  const double share = static_cast<double>(position - before.position) /
                       static_cast<double>(after->position - before.position);
  const auto passed = static_cast<double>((after->when - before.when).count());
  return before.when + Duration(static_cast<Duration::rep>(share * passed));
}

void WalHistory::thin_out() {
  std::size_t kept = 0;
  for (std::size_t i = 0; i < samples_.size(); ++i) {
    if (i < samples_.size() / 2 && i % 2 == 1) continue;
    samples_[kept++] = samples_[i];
  }
  samples_.resize(kept);
}

}  // namespace godwit::postgres
