#include "catalog/rules.h"

#include <algorithm>
#include <tuple>

namespace godwit::catalog {

std::uint64_t VersionVector::of(ReplicaId replica) const {
  const auto found = std::ranges::find(dots_, replica, &Dot::replica);
  return found == dots_.end() ? 0 : found->counter;
}

bool VersionVector::covers(const VersionVector& other) const {
  return std::ranges::all_of(other.dots_, [this](const Dot& dot) { return covers(dot); });
}

std::uint64_t VersionVector::lacks_of(const VersionVector& other) const {
  std::uint64_t lacks = 0;
  for (const Dot& dot : other.dots_) lacks += dot.counter - std::min(dot.counter, of(dot.replica));
  return lacks;
}

void VersionVector::raise(const Dot& dot) {
  if (covers(dot)) return;
  const auto position = std::ranges::lower_bound(dots_, dot.replica, {}, &Dot::replica);
  if (position != dots_.end() && position->replica == dot.replica) {
    position->counter = dot.counter;
  } else {
    dots_.insert(position, dot);
  }
}

void VersionVector::join(const VersionVector& other) {
  for (const Dot& dot : other.dots_) raise(dot);
}

bool holds(std::span<const Version> versions, const Dot& dot) {
  return std::ranges::find(versions, dot, &Version::dot) != versions.end();
}

VersionVector seen(const Record& record, const VersionVector& clock) {
  VersionVector all = clock;
  all.join(record.context);
  return all;
}

Record after_write(const Record& old, const Dot& dot, std::optional<HybridTime> time,
                   const VersionVector& context, std::uint32_t epoch) {
  Record next = old;
  std::erase_if(next.versions, [&](const Version& version) { return context.covers(version.dot); });
  if (time) {
    const Version written{.dot = dot, .time = *time, .epoch = epoch};
    next.versions.insert(std::ranges::upper_bound(next.versions, written), written);
  }
  next.context.join(context);
  next.context.raise(dot);
  return next;
}

Merged merge(const Record& old, const VersionVector& known, const Record& offer) {
  Merged merged;
  for (const Version& version : old.versions) {
    const bool is_replaced =
        !holds(offer.versions, version.dot) && offer.context.covers(version.dot);
    if (!is_replaced) merged.versions.push_back(version);
  }
  for (const Version& version : offer.versions) {
    if (holds(old.versions, version.dot)) continue;
    if (known.covers(version.dot)) {
      merged.is_stale = true;  // the peer's version was already replaced here
    } else {
      merged.versions.push_back(version);
    }
  }
  std::ranges::sort(merged.versions);
  return merged;
}

Record join(const Record& ours, const Record& theirs) {
  Record both{.versions = merge(ours, ours.context, theirs).versions, .context = ours.context};
  both.context.join(theirs.context);
  return both;
}

bool is_news(const Record& offer, const Record& known) {
  return merge(known, known.context, offer).versions != known.versions;
}

const Version* chosen(ConflictPolicy policy, std::span<const Version> versions) {
  if (versions.empty()) return nullptr;
  const auto order = [policy](const Version& version) {
    const std::uint32_t epoch = policy == ConflictPolicy::primary_wins ? version.epoch : 0;
    return std::tuple(epoch, version.time, version.dot);
  };
  const auto [first, last] = std::ranges::minmax_element(versions, {}, order);
  return &*(policy == ConflictPolicy::first_write_wins ? first : last);
}

}  // namespace godwit::catalog
