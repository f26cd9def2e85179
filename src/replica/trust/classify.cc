#include "replica/trust/classify.h"

namespace godwit::replica {

bool is_backdated(const FoundObject& object, const KeyRecord& record) {
  if (!record.expected) return false;
  const WallTime modified = HybridTime::at(object.modified).wall();  // rounds like a version's time
  const WallTime recorded = record.expected->time.wall();
  return modified < recorded || (modified == recorded && object.size == record.stored.size);
}

bool is_edited(const FoundObject& object, const KeyRecord& record) {
  const auto& expected = record.expected;
  return !record.has_late_writes && expected && object.modified >= expected->time.wall();
}

Finding classify(const FoundObject& object, const KeyRecord& record,
                 const std::optional<RestoredStore>& copy) {
  const auto& expected = record.expected;
  const bool is_expected = object.stamp && expected && object.stamp->dot == expected->dot;
  if (object.stamp && !is_expected) {
    if (!record.seen.covers(object.stamp->dot)) return Finding::unknown_write;
    if (copy || record.is_at_target) return Finding::replaced_write;
    // Despite its old write ID, the object may be a new external write: edited files keep metadata.
    const bool may_be_new = record.others_write || is_edited(object, record);
    return may_be_new ? Finding::reused_stamp : Finding::replaced_write;
  }
  // A matching write ID does not rule out an external write: an edited file keeps its metadata.
  const Finding foreign = record.is_at_target ? Finding::unmanaged : Finding::external;
  if (!copy) {
    if (record.is_at_target && expected) return Finding::possibly_recorded;
    return record.others_write && is_backdated(object, record) ? Finding::backdated : foreign;
  }
  if (is_expected) {
    const bool has_same_size = record.stored.etag.empty() || record.stored.size == object.size;
    return has_same_size ? Finding::recorded : Finding::possibly_recorded;
  }
  if (expected) {
    // Never overwrite newer data, even in a store that was emptied or restored.
    const bool is_newer = object.modified > copy->made && !is_backdated(object, record);
    const bool is_external = is_newer && !record.is_at_target;
    return is_external ? Finding::possibly_external : Finding::possibly_recorded;
  }
  return object.modified <= copy->made ? Finding::removed : foreign;
}

}  // namespace godwit::replica
