#include "replica/format/origin.h"

#include <algorithm>

#include "catalog/rules.h"
#include "replica/format/versioning.h"

namespace godwit::replica {

Origin origin_of_version(const catalog::Version& version) {
  const Label label = Label::of(version);
  return {label.origin.epoch != 0 ? label.origin.epoch : version.epoch,
          label.is_replay() ? label.origin.time : label.written()};
}

Origin last_change(const catalog::Record& record) {
  Origin last;
  for (const catalog::Version& version : record.versions)
    last = std::max(last, origin_of_version(version));
  if (!record.versions.empty()) return last;
  for (const catalog::Version& write : record.hidden) {
    if (write.epoch == epoch_of(record)) last.epoch = std::max(last.epoch, origin_epoch_of(write));
  }
  return last;
}

}  // namespace godwit::replica
