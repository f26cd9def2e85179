#pragma once

#include <cstdint>

#include "godwit/status.h"
#include "world/time.h"

namespace godwit {

/// The time in which at least one of something was under way.
class BusyTime {
 public:
  void begin(MonoTime now) {
    if (under_way_++ == 0) since_ = now;
  }
  void end(MonoTime now) {
    if (--under_way_ == 0) before_ += now - since_;
  }
  [[nodiscard]] Duration total(MonoTime now) const {
    return under_way_ > 0 ? before_ + (now - since_) : before_;
  }

 private:
  std::size_t under_way_ = 0;
  MonoTime since_{};
  Duration before_{};
};

/// Counts of a group, those of its targets aside.
struct GroupCounts {
  std::uint64_t writes_to_primary = 0;
  std::uint64_t writes_degraded = 0;
  std::uint64_t conflicts_resolved = 0;  ///< by a person
  DurationHistogram write_time;
  DurationHistogram read_time;
  BusyTime moving;  ///< of bodies to targets
};

/// The metrics of a group whose targets are as `targets` say.
[[nodiscard]] ReplicationMetrics make_metrics(const GroupCounts& counts,
                                              const std::vector<TargetStatus>& targets,
                                              MonoTime now);

}  // namespace godwit
