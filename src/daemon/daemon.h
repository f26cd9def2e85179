#pragma once

#include <ostream>

#include "config/config.h"
#include "daemon/common/process.h"

namespace godwit::daemon {

/// Loads the config and calls `run_service`. Writes log lines and startup errors to `log`.
[[nodiscard]] DaemonEnd run_daemon(const DaemonOptions& options, std::ostream& log);

}  // namespace godwit::daemon
