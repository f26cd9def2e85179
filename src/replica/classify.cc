#include "replica/classify.h"

namespace godwit::replica {

Finding classify(const FoundObject& object, const KeyRecord& record,
                 const std::optional<RestoredStore>& copy) {
  const auto& expected = record.expected;
  const bool is_expected = object.stamp && expected && object.stamp->dot == expected->dot;
  if (object.stamp && !is_expected) {
    if (!record.seen.covers(object.stamp->dot)) return Finding::unheard_write;
    if (copy || record.is_of_target) return Finding::replaced_write;
    // A file keeps its old stamp when it is edited repeatedly, or moved away and back.
    const bool is_edited =
        !record.has_late_writes && expected && object.modified >= expected->time.wall();
    return record.others_write || is_edited ? Finding::reused_stamp : Finding::replaced_write;
  }
  // A file that was edited in place still has its stamp.
  const Finding of_others = record.is_of_target ? Finding::unmanaged : Finding::external;
  if (!copy) return record.is_of_target && expected ? Finding::possibly_recorded : of_others;
  if (is_expected) {
    const bool is_whole = record.stored.etag.empty() || record.stored.size == object.size;
    return is_whole ? Finding::recorded : Finding::possibly_recorded;
  }
  if (expected) return Finding::possibly_recorded;
  return object.modified <= copy->made ? Finding::removed : of_others;
}

}  // namespace godwit::replica
