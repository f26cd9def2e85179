#pragma once

#include <cstdint>
#include <string>

#include "godwit/status.h"

namespace godwit::group {

/// Returns true if `error` is specific to one store, so that trying another store may succeed.
[[nodiscard]] bool may_succeed_elsewhere(const Error& error);

/// Derives a store's health from the results of requests. See `Health` for the transitions.
class HealthTracker {
 public:
  /// Records the result of a health check or another request.
  void record(const Result<void>& result);
  /// Records whether the store accepts writes. After an error, the store is unhealthy until a write
  /// succeeds, whatever the results of other requests.
  void record_write(const Result<void>& result) { last_write_ = result; }
  /// Records whether pending writes make progress. The store is unhealthy while they do not.
  void record_progress(const Result<void>& result) { progress_ = result; }
  [[nodiscard]] bool fails_writes() const { return !last_write_; }
  /// Returns true if the store is unhealthy, and not merely throttled or full.
  [[nodiscard]] bool is_broken() const;
  /// Returns true if the store's only fault is that it has asked godwit to slow down.
  [[nodiscard]] bool is_throttled() const;
  [[nodiscard]] Health health() const {
    return fails_writes() || !progress_ ? Health::unhealthy : health_;
  }
  /// Returns why the store is not healthy, as an error with the code unavailable.
  [[nodiscard]] Result<void> check() const;
  /// Returns the message of `check`, or an empty string.
  [[nodiscard]] std::string last_error() const;

 private:
  Health health_ = Health::unknown;
  std::uint32_t failures_ = 0;   ///< consecutive failed requests
  std::uint32_t successes_ = 0;  ///< consecutive successful requests
  Result<void> requests_;        ///< the last failure, until the store is healthy again
  Result<void> last_write_;
  Result<void> progress_;
};

}  // namespace godwit::group
