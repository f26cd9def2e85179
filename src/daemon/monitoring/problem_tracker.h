#pragma once

#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "daemon/common/problem_table.h"
#include "godwit/events.h"
#include "world/world.h"

namespace godwit::daemon {

/// Turns periodic samples of one group's problems into `problem_began` and `problem_ended` events.
/// A problem that comes and goes causes at most four events per `kQuietTime`. Not thread-safe.
class ProblemTracker {
 public:
  /// A problem begins or ends once all samples have agreed for this long.
  static constexpr Duration kConfirmation = std::chrono::seconds(4);
  /// A problem that returns within this time must be absent for as long before it ends again.
  static constexpr Duration kQuietTime = std::chrono::minutes(10);

  /// Adds a sample. Returns the resulting events, without numbers and times.
  [[nodiscard]] std::vector<Event> update(const std::vector<Attention>& problems, MonoTime now);

 private:
  using Identity = std::tuple<std::string, std::string, std::string>;  ///< kind, target, resource
  struct Tracked {
    std::string message;      ///< of the last sample with the problem
    bool is_present = false;  ///< in the last sample
    MonoTime since{};         ///< when `is_present` last changed
    bool has_begun = false;   ///< the last event was `problem_began`
    std::optional<MonoTime> last_end;
  };

  std::map<Identity, Tracked> tracked_;
};

}  // namespace godwit::daemon
