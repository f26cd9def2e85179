#pragma once

#include <functional>
#include <ostream>
#include <string>

#include "config/config.h"

namespace godwit::daemon {

struct DaemonOptions {
  std::string config_file;  ///< empty: search as `load_config` does
  config::Overrides overrides;
  std::string working_directory;
  std::function<void()> on_ready = {};  ///< optional; called once all ports are open
};

/// Why the daemon exited.
enum class DaemonEnd : std::uint8_t {
  stopped,     ///< on request; replication resumes at the next start
  bad_config,  ///< invalid configuration
  taken,       ///< another process or node holds the port, the data_dir or the group
  failed       ///< a restart may succeed
};

/// Runs the service until SIGTERM or SIGINT, then drains. A second signal exits immediately, and
/// SIGHUP reloads the config. Notifies systemd. Writes log lines and startup errors to `log`.
[[nodiscard]] DaemonEnd run_daemon(const DaemonOptions& options, std::ostream& log);

}  // namespace godwit::daemon
