#pragma once

#include <memory>

#include "store/store.h"

namespace godwit {

/// Wraps a store with one limit on the rate of calls. There is no limit until the service refuses a
/// call (`throttled`) or a call times out. Each such failure lowers the limit, and successes raise
/// the limit until it disappears (decision 0040). The limit applies only under the prefixes of the
/// failed calls, because a service such as AWS S3 throttles each prefix separately.
///
/// Reads and writes wait in separate queues that take turns, and health checks never wait. A call
/// that its queue sheds (see `AdmissionQueue`), or whose deadline passes there, fails as throttled.
[[nodiscard]] std::unique_ptr<Store> with_adaptive_limit(std::unique_ptr<Store> inner);

}  // namespace godwit
