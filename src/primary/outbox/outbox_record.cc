#include "primary/outbox/outbox_record.h"

#include "replica/format/version_key.h"
#include "replica/write/versioned_write.h"

namespace godwit::primary {

SeenVersion SeenVersion::unseen(std::string_view id) {
  const bool is_null = id == replica::kNullVersion;
  const replica::Label name{.id = std::string(is_null ? replica::kAnyNullVersion : id),
                            .is_null = is_null};
  return {name.to_text()};
}

group::Notice OutboxRecord::creation_of(const SeenVersion& version) const {
  return {
      .subscription = subscription,
      .version = {.key = key, .size = version.size, .etag = version.etag, .label = version.label},
      .time = time};
}

std::optional<group::Notice> OutboxRecord::notice(const Observation& after) const {
  const auto removal_of = [this](const SeenVersion& version) {
    group::Notice removal = creation_of(version);
    removal.is_removal = true;
    return removal;
  };
  // A successor that lacks earlier writes would report a change to an outdated state.
  if (after.epoch > epoch() && after.horizon && !after.horizon->covers(own.dot))
    return std::nullopt;
  // Then only a former primary's writes have had an effect, and those have their own records.
  const bool is_unwritten = before.horizon && after.horizon && after.changed_in < epoch();
  if (doomed) {
    if (after.version || (is_unseen && is_unwritten)) return std::nullopt;
    return removal_of(*doomed);
  }
  if (is_unwritten) return std::nullopt;
  if (after.version) {
    if (before.id() == after.id()) return std::nullopt;
    return creation_of(*after.version);
  }
  if (before.version) return removal_of(*before.version);
  if (!before.horizon || after.changed_in <= before.changed_in) return std::nullopt;
  // The delete of an absent key defeats an object that a former primary may have announced.
  return removal_of(SeenVersion::unseen(replica::kNullVersion));
}

/// Mirrors VersionedWrite::begin_version: an ID has the store's time and name, unless the store's
/// clock is behind the previous version. The ID then follows that version closely.
bool OutboxRecord::may_have_created(const std::string& id) const {
  const HybridTime written = replica::written_of(id);
  if (written <= own.time) return false;
  if (id == replica::version_id({.dot = own.dot, .time = written})) return true;
  const HybridTime previous = replica::written_of(before.id());
  return written > previous && written.value <= previous.value + 1 + HybridTime::kCounterMask;
}

}  // namespace godwit::primary
