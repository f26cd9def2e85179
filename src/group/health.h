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
  void record_write(const Result<void>& result) {
    write_error_ = result ? "" : result.error().to_string();
  }
  [[nodiscard]] bool fails_writes() const { return !write_error_.empty(); }
  [[nodiscard]] Health health() const { return fails_writes() ? Health::unhealthy : health_; }
  /// Returns why the store is not healthy, or an empty string.
  [[nodiscard]] const std::string& last_error() const {
    return fails_writes() && last_error_.empty() ? write_error_ : last_error_;
  }

 private:
  Health health_ = Health::unknown;
  std::uint32_t failures_ = 0;   ///< consecutive failed requests
  std::uint32_t successes_ = 0;  ///< consecutive successful requests
  std::string last_error_;
  std::string write_error_;
};

}  // namespace godwit::group
