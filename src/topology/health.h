#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "godwit/status.h"

namespace godwit::topology {

/// A failure that another store may not have.
[[nodiscard]] bool goes_on(const Error& error);

/// What is observed of a store: see `Health` for when it changes.
class HealthTracker {
 public:
  /// What a probe, or a call, has come to.
  void note(const Result<void>& answer);
  [[nodiscard]] Health health() const { return health_; }
  [[nodiscard]] const std::string& last_error() const { return last_error_; }  ///< "" when healthy

 private:
  Health health_ = Health::unknown;
  std::uint32_t failures_ = 0;   ///< in a row
  std::uint32_t successes_ = 0;  ///< the same
  std::string last_error_;
};

}  // namespace godwit::topology
