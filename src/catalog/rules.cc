#include "catalog/rules.h"

#include <algorithm>
#include <iterator>
#include <tuple>
#include <utility>

namespace godwit::catalog {
namespace {

/// Orders two descriptions of one version, so that all replicas settle on the same description.
/// The writer's description wins over a rebuilt one, then a description with attributes, and then
/// an ETag that looks like an MD5.
bool is_preferred(const SharedContent& one, const SharedContent& other) {
  if (!one || !other) return one != nullptr;
  const auto rank = [](const Content& content) {
    constexpr std::size_t kMd5Length = 32;
    const std::string_view etag = content.etag;
    const bool is_md5 = etag.substr(0, etag.find('-')).size() == kMd5Length;
    return std::tuple(!etag.empty(), !content.is_rebuilt, !content.attributes.empty(), is_md5,
                      etag);
  };
  return rank(*one) > rank(*other);
}

/// Returns the preferred description of a version, with the finer checksums of the two.
SharedContent best_content(const SharedContent& own, const SharedContent& offered) {
  const SharedContent& best = is_preferred(offered, own) ? offered : own;
  if (!own || !offered || best->crc) return best;
  const std::string& finer = (offered->blocks.size() > own->blocks.size() ? offered : own)->blocks;
  return finer == best->blocks ? best : with_blocks(best, finer);
}

/// Returns true if the write `dot` is in `record`, as a version or as a hidden write.
bool lists(const Record& record, const Dot& dot) {
  return holds(record.versions, dot) || holds(record.hidden, dot);
}

/// Moves the versions whose epoch is lower than `epoch_of(record)` to `record.hidden`.
void hide_earlier_epochs(Record& record) {
  const std::uint32_t latest = epoch_of(record);
  const auto is_earlier = [latest](const Version& version) { return version.epoch < latest; };
  std::ranges::copy_if(record.versions, std::back_inserter(record.hidden), is_earlier);
  std::erase_if(record.versions, is_earlier);
  std::ranges::sort(record.hidden);
}

}  // namespace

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

const Version* labelled(const Record& record) {
  const auto has_label = [](const Version& version) { return !version.label().empty(); };
  const auto found = std::ranges::find_if(record.versions, has_label);
  return found == record.versions.end() ? nullptr : &*found;
}

VersionVector seen(const Record& record, const VersionVector& clock) {
  VersionVector all = clock;
  all.join(record.context);
  return all;
}

std::uint32_t epoch_of(const Record& record) {
  std::uint32_t epoch = 0;
  for (const Version& version : record.versions) epoch = std::max(epoch, version.epoch);
  for (const Version& write : record.hidden) epoch = std::max(epoch, write.epoch);
  return epoch;
}

bool predates(const Record& record, std::uint32_t epoch) {
  return std::max(epoch_of(record), kFirstEpoch) < epoch;
}

SharedContent with_blocks(const SharedContent& content, std::string blocks) {
  auto copy = std::make_shared<Content>(*content);
  copy->blocks = std::move(blocks);
  return copy;
}

bool is_outdated_echo(const Record& offer, const Record& own, const VersionVector& clock) {
  return own.versions.size() == 1 && own.hidden.empty() &&
         !offer.context.covers(own.versions.front().dot) && seen(own, clock).covers(offer.context);
}

bool repeats_version(const Record& offer, const Record& own, const VersionVector& clock) {
  if (own.versions.size() != 1 || offer.versions != own.versions) return false;
  if (!own.hidden.empty() || !offer.hidden.empty()) return false;
  const ReplicaId writer = own.versions.front().dot.replica;
  return std::ranges::all_of(offer.context.dots(), [&](const Dot& dot) {
    return dot.replica == writer || own.context.covers(dot) || clock.covers(dot);
  });
}

Record after_write(const Record& old, const Dot& dot, std::optional<HybridTime> time,
                   const VersionVector& context, std::uint32_t epoch) {
  Record next = old;
  const auto is_replaced = [&](const Version& version) { return context.covers(version.dot); };
  std::erase_if(next.versions, is_replaced);
  std::erase_if(next.hidden, is_replaced);
  const Version written{.dot = dot, .time = time.value_or(HybridTime()), .epoch = epoch};
  if (time) {
    next.versions.insert(std::ranges::upper_bound(next.versions, written), written);
  } else if (epoch > kFirstEpoch) {
    // No version vector can cover a write that only a former primary has seen, so keep the epoch.
    next.hidden.push_back(written);
  }
  hide_earlier_epochs(next);
  next.context.join(context);
  next.context.raise(dot);
  return next;
}

Merged merge(const Record& old, const VersionVector& known, const Record& offer) {
  Record next;
  const auto keep = [&](const Version& write) {
    const bool is_hidden = holds(old.hidden, write.dot) || holds(offer.hidden, write.dot);
    (is_hidden ? next.hidden : next.versions).push_back(write);
  };
  for (const auto* const writes : {&old.versions, &old.hidden}) {
    for (const Version& write : *writes) {
      const bool is_replaced = !lists(offer, write.dot) && offer.context.covers(write.dot);
      if (!is_replaced) keep(write);
    }
  }
  Merged merged;
  for (const Version& version : offer.versions) {
    const auto own = std::ranges::find(next.versions, version.dot, &Version::dot);
    if (own != next.versions.end()) {
      const SharedContent best = best_content(own->content, version.content);
      if (std::exchange(own->content, best) != best) merged.has_new_content = true;
    }
    if (lists(old, version.dot)) continue;
    if (known.covers(version.dot)) {
      merged.is_stale = true;  // the peer's version was already replaced here
    } else {
      keep(version);
    }
  }
  for (const Version& write : offer.hidden) {
    if (!lists(old, write.dot) && !known.covers(write.dot)) keep(write);
  }
  std::ranges::sort(next.versions);
  hide_earlier_epochs(next);
  merged.versions = std::move(next.versions);
  merged.hidden = std::move(next.hidden);
  return merged;
}

Record join(const Record& ours, const Record& theirs) {
  Merged merged = merge(ours, ours.context, theirs);
  Record both{std::move(merged.versions), ours.context, std::move(merged.hidden)};
  both.context.join(theirs.context);
  return both;
}

bool is_news(const Record& offer, const Record& known) {
  return merge(known, known.context, offer).versions != known.versions;
}

const Version* chosen(ConflictPolicy policy, std::span<const Version> versions) {
  if (versions.empty()) return nullptr;
  const auto loses_to = [policy](const Version& one, const Version& other) {
    if (one.epoch != other.epoch) return one.epoch < other.epoch;
    const auto order = std::tie(one.time, one.dot) <=> std::tie(other.time, other.dot);
    return policy == ConflictPolicy::first_write_wins ? std::is_gt(order) : std::is_lt(order);
  };
  return &*std::ranges::max_element(versions, loses_to);
}

}  // namespace godwit::catalog
