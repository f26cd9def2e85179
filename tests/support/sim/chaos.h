#pragma once

#include <memory>

#include "store/store.h"

namespace godwit {

/// Probabilities of injected faults, from 0 to 1. In a simulation, the seed decides each fault.
struct Faults {
  double unavailable = 0;     ///< a call fails without effect
  double lost_response = 0;   ///< a write succeeds but its response is lost: outcome unknown
  double throttled = 0;       ///< a call is rejected with SlowDown
  double broken_listing = 0;  ///< a listing page fails
  double cut_body = 0;        ///< a body fails midway
  double flipped_bit = 0;     ///< a body has one flipped bit
  Duration longest_delay{};   ///< maximum random delay of each call
};

/// Wraps a store to inject `*faults`, for tests and the simulator. `*faults` may change at any time
/// and must outlive the store.
[[nodiscard]] std::unique_ptr<Store> with_chaos(std::unique_ptr<Store> inner, const Faults* faults);

}  // namespace godwit
