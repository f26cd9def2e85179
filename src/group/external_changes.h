#pragma once

#include <cstdint>
#include <string>
#include <unordered_map>

#include "godwit/types.h"
#include "world/time.h"

namespace godwit::replica {

/// Decides when an external change is imported: a write once the object has stopped changing, and
/// deletes up to a rate limit. Performs no I/O.
class ExternalChanges {
 public:
  explicit ExternalChanges(const Detection& detection) : detection_(detection) {}

  /// Returns true if an object modified `age` ago should be imported now. Otherwise tracks the key
  /// as still being written, until `forget`.
  [[nodiscard]] bool is_ready(const std::string& key, Duration age, MonoTime now);
  void forget(const std::string& key) { being_written_.erase(key); }
  /// Stops tracking keys last seen before `scan`, the start time of a completed scan.
  void forget_before(MonoTime scan);
  [[nodiscard]] std::size_t being_written() const { return being_written_.size(); }
  /// Returns the longest time that an object has waited to be imported, or 0 if none is waiting.
  [[nodiscard]] Duration longest_wait(MonoTime now) const;

  /// Returns how many more deletes may be propagated now. The limit is a token bucket that holds
  /// `max_deletes_per_hour` and refills in one hour.
  [[nodiscard]] std::uint64_t removals_left(MonoTime now) const;
  /// Counts one delete against the rate limit. Returns false if the limit is exhausted.
  [[nodiscard]] bool take_removal(MonoTime now);

 private:
  static constexpr std::size_t kMaxRemembered = 10'000;
  struct Seen {
    MonoTime first;
    MonoTime last;
  };
  [[nodiscard]] double removals_at(MonoTime now) const;

  Detection detection_;
  std::unordered_map<std::string, Seen> being_written_;
  double removals_ = 0;  ///< deletes counted against the rate limit, as of the time `counted_`
  MonoTime counted_{};
};

}  // namespace godwit::replica
