#pragma once

#include <string>

#include "pg_daemon/service.h"

namespace godwit::pg {

/// Renders all metrics in the Prometheus text format.
[[nodiscard]] std::string metrics_text(Service& service);

}  // namespace godwit::pg
