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
  [[nodiscard]] Health health() const { return health_; }
  [[nodiscard]] const std::string& last_error() const { return last_error_; }  ///< "" if healthy

 private:
  Health health_ = Health::unknown;
  std::uint32_t failures_ = 0;   ///< consecutive failed requests
  std::uint32_t successes_ = 0;  ///< consecutive successful requests
  std::string last_error_;
};

}  // namespace godwit::group
