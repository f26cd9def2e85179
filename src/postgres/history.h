#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "world/time.h"

namespace godwit::postgres {

/// When the primary stood where: turns a standby's position into the age of what it lacks. Pure.
///
///     t=0 s   the primary stands at 100
///     t=1 s   ... at 100: nobody writes
///     t=2 s   ... at 300
///     a standby at 100 has everything until t=1 s; one at 200 until about t=1.5 s
///
/// Keeps `kMost` moments. When it is full, every other one of the older half goes: so it reaches
/// back as long as needed, and knows the recent past best.
class History {
 public:
  static constexpr std::size_t kMost = 1024;

  /// Moments and positions only grow; what goes back is left out.
  void add(MonoTime when, std::uint64_t position);
  /// The primary is another one, which has the past up to `position` only.
  void cut(std::uint64_t position);

  /// Until when a standby at `position` has everything. Absent: since before the first moment.
  [[nodiscard]] std::optional<MonoTime> has_until(std::uint64_t position) const;
  [[nodiscard]] bool is_empty() const { return moments_.empty(); }
  /// The first moment, and the last. Precondition: not empty.
  [[nodiscard]] MonoTime first_time() const { return moments_.front().when; }
  [[nodiscard]] MonoTime last_time() const { return moments_.back().when; }
  [[nodiscard]] std::uint64_t last_position() const { return moments_.back().position; }

 private:
  struct Moment {
    MonoTime when;
    std::uint64_t position = 0;
  };
  void thin_out();

  std::vector<Moment> moments_;
};

}  // namespace godwit::postgres
