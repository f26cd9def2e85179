#pragma once

#include <string>
#include <utility>

#include "base/result.h"
#include "world/time.h"

namespace godwit {

/// Maximum time that a request waits for a shared resource, such as buffer memory or a connection.
inline constexpr Duration kMaxAdmissionWait = std::chrono::seconds(10);

/// Returns the retryable `throttled` error for a call that waited too long for a resource.
[[nodiscard]] inline std::unexpected<Error> too_busy(std::string why) {
  return fail(Error(Code::throttled, std::move(why))
                  .with(Retry::later)
                  .with_retry_after(std::chrono::seconds(1)));
}

}  // namespace godwit
