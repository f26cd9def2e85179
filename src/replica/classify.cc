#include "replica/classify.h"

namespace godwit::replica {

Finding classify(const FoundObject& object, const KeyRecord& record,
                 const std::optional<RestoredStore>& copy) {
  const auto& expected = record.expected;
  const bool is_expected = object.stamp && expected && object.stamp->dot == expected->dot;
  if (object.stamp && !is_expected) {
    if (!record.seen.covers(object.stamp->dot)) return Finding::unknown_write;
    if (copy || record.is_at_target) return Finding::replaced_write;
    // Despite its old write ID, the object may be a new external write: edited files keep metadata.
    const bool is_edited =
        !record.has_late_writes && expected && object.modified >= expected->time.wall();
    return record.others_write || is_edited ? Finding::reused_stamp : Finding::replaced_write;
  }
  // A matching write ID does not rule out an external write: an edited file keeps its metadata.
  const Finding foreign = record.is_at_target ? Finding::unmanaged : Finding::external;
  if (!copy) return record.is_at_target && expected ? Finding::possibly_recorded : foreign;
  if (is_expected) {
    const bool has_same_size = record.stored.etag.empty() || record.stored.size == object.size;
    return has_same_size ? Finding::recorded : Finding::possibly_recorded;
  }
  if (expected) return Finding::possibly_recorded;
  return object.modified <= copy->made ? Finding::removed : foreign;
}

}  // namespace godwit::replica
