#include "postgres/history.h"

#include <algorithm>

namespace godwit::postgres {

void WalHistory::add(MonoTime when, std::uint64_t position) {
  if (!moments_.empty()) {
    Moment& last = moments_.back();
    if (when <= last.when || position < last.position) return;
    // For an idle period, keep only the first and last sample.
    const bool rests = moments_.size() > 1 && moments_[moments_.size() - 2].position == position;
    if (rests && last.position == position) {
      last.when = when;
      return;
    }
  }
  if (moments_.size() == kMaxSamples) thin_out();
  moments_.push_back({when, position});
}

void WalHistory::cut(std::uint64_t position) {
  std::erase_if(moments_, [&](const Moment& each) { return each.position > position; });
}

std::optional<MonoTime> WalHistory::time_at(std::uint64_t position) const {
  const auto after = std::ranges::upper_bound(moments_, position, {}, &Moment::position);
  if (after == moments_.begin()) return std::nullopt;
  const Moment& before = *std::prev(after);
  if (after == moments_.end()) return before.when;
  // Interpolate linearly between the two samples.
  const double share = static_cast<double>(position - before.position) /
                       static_cast<double>(after->position - before.position);
  const auto passed = static_cast<double>((after->when - before.when).count());
  return before.when + Duration(static_cast<Duration::rep>(share * passed));
}

void WalHistory::thin_out() {
  std::size_t kept = 0;
  for (std::size_t i = 0; i < moments_.size(); ++i) {
    if (i < moments_.size() / 2 && i % 2 == 1) continue;
    moments_[kept++] = moments_[i];
  }
  moments_.resize(kept);
}

}  // namespace godwit::postgres
