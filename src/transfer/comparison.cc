#include "transfer/comparison.h"

#include <chrono>

#include "store/etag.h"
#include "transfer/part_layout.h"

namespace godwit::transfer {
namespace {

/// Two modification times that differ by no more than this count as equal.
constexpr Duration kTimePrecision = std::chrono::milliseconds(1);
/// Assumed maximum skew between synchronized clocks.
constexpr Duration kClocksDiffer = std::chrono::seconds(2);
/// The coarsest and the finest step to which FAT and exFAT round a file's modification time.
constexpr Duration kCoarsest = std::chrono::seconds(2);
constexpr Duration kFinest = std::chrono::milliseconds(10);

/// Returns true if the mtime `target` could be the mtime `source`, rounded down by a file system.
bool may_be_rounded(WallTime source, WallTime target) {
  return target < source && source - target < kCoarsest &&
         target.time_since_epoch() % kFinest == Duration::zero();
}

}  // namespace

Verdict compare_etags(std::string_view source, std::string_view target, Bytes size) {
  const auto a = ContentEtag::parse(source);
  const auto b = ContentEtag::parse(target);
  if (!a || !b) return Verdict::unproven;
  if (source == target) return Verdict::same;
  if (a->parts != b->parts) return Verdict::unproven;
  if (a->parts <= 1) return Verdict::different;
  // Two multipart ETags with equal part counts prove different content only if the part sizes were
  // equal too. Assume equal part sizes if only one plausible part size yields this part count.
  return guess_part_sizes(size, a->parts).size() == 1 ? Verdict::different : Verdict::unproven;
}

Comparison::Comparison(const Capabilities& source, const Capabilities& target)
    : etags_comparable_(source.list_has_etag && source.etag_is_md5 && target.list_has_etag &&
                        target.etag_is_md5),
      source_keeps_times_(source.keeps_modified),
      target_keeps_times_(target.keeps_modified) {}

Verdict Comparison::content(const ListEntry& source, const ListEntry& target) const {
  if (source.size != target.size) return Verdict::different;
  if (is_doubtful(source.etag) || is_doubtful(target.etag)) return Verdict::unproven;
  if (source.size == 0) return Verdict::same;
  if (!etags_comparable_) return Verdict::unproven;
  return compare_etags(source.etag, target.etag, source.size);
}

Decision Comparison::by_time(const ListEntry& source, const ListEntry& target) const {
  if (source_keeps_times_ && target_keeps_times_) {
    if (!is_same_time(source.modified, target.modified)) {
      const bool rounded = may_be_rounded(source.modified, target.modified);
      return rounded ? Decision::ask_content : Decision::copy;
    }
    const bool touched = target.changed != WallTime{} && source.changed > target.changed;
    return touched ? Decision::ask_permissions : Decision::leave;
  }
  if (source_keeps_times_) {
    const bool untouched =
        source.changed != WallTime{} && source.changed + kClocksDiffer < target.modified;
    return untouched ? Decision::leave : Decision::ask_time;
  }
  // A file downloaded from an object without mtime metadata has the object's upload time.
  if (target_keeps_times_) {
    return source.modified == target.modified ? Decision::leave : Decision::ask_time;
  }
  return source.modified - target.modified > kTimePrecision ? Decision::copy : Decision::leave;
}

Decision Comparison::decide(const ListEntry& source, const ListEntry& target, Compare mode) const {
  if (source.size != target.size || is_doubtful(target.etag)) return Decision::copy;
  if (mode == Compare::size_only) return Decision::leave;
  if (mode == Compare::time) return by_time(source, target);
  switch (content(source, target)) {
    case Verdict::same: return Decision::leave;
    case Verdict::different: return Decision::copy;
    case Verdict::unproven: break;
  }
  return mode == Compare::checksum ? Decision::ask_content : by_time(source, target);
}

bool is_same_time(WallTime a, WallTime b) {
  return a - b <= kTimePrecision && b - a <= kTimePrecision;
}

}  // namespace godwit::transfer
