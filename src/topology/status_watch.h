#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "godwit/status.h"
#include "topology/events.h"

namespace godwit::topology {

/// Says when something passes a limit: once, until it has come down to half of that.
class Alarm {
 public:
  /// True when it is to be told now.
  [[nodiscard]] bool rings(std::uint64_t value, std::uint64_t limit) {
    const bool over = value > limit;
    const bool rings = over && !raised_;
    if (over || value <= limit / 2) raised_ = over;
    return rings;
  }

 private:
  bool raised_ = false;
};

/// When an event says that a store is behind.
struct StatusLimits {
  Duration lag{};
  std::uint64_t queue = 0;
};

/// Tells by events what changes in how the stores of a group are doing: who comes and goes, and who
/// falls behind. It looks at what `status` shows, so both say the same, whether anybody writes or
/// not.
/// Concurrency: engine executor.
class StatusWatch {
 public:
  /// `events` outlives this.
  explicit StatusWatch(Events& events) : events_(events) {}
  /// To be called each second or so.
  void look(const GroupStatus& status, const StatusLimits& limits);
  /// The same with the removals by others that wait for a person at a store.
  void look_at_held(const std::string& store, std::uint64_t held);

 private:
  struct Seen {
    Health health = Health::unknown;
    WallTime away_since{};  ///< 1970: it is not away
    Alarm lag;
    Alarm queue;
    std::uint64_t put_back = 0;  ///< at the last look
    std::uint64_t reported_back = 0;
    WallTime reported_at{};
    bool has_held = false;
  };
  void look_at_health(const TargetStatus& store, WallTime now, Seen& seen);
  void look_at_removals(const TargetStatus& store, WallTime now, Seen& seen);

  Events& events_;
  std::map<std::string, Seen> seen_;
};

}  // namespace godwit::topology
