#include "primary/outbox/outbox_record.h"

namespace godwit::primary {

std::optional<group::Notice> OutboxRecord::notice(const Observation& after) const {
  if (doomed ? after.version.has_value() : before.id() == after.id()) return std::nullopt;
  const auto& removed = doomed ? doomed : before.version;
  const SeenVersion& version = after.version ? *after.version : *removed;
  group::Notice change{
      .subscription = subscription,
      .version = {.key = key, .size = version.size, .etag = version.etag, .label = version.label},
      .time = time};
  change.is_removal = !after.version;
  return change;
}

}  // namespace godwit::primary
