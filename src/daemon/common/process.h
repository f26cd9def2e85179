#pragma once

#include <functional>
#include <string>

#include "config/common/config.h"
#include "world/real/real_world.h"

namespace godwit::daemon {

class ApiService;

struct DaemonOptions {
  std::string config_file;  ///< empty: search as `find_config_file` does
  config::Overrides overrides;
  std::string working_directory;
  std::function<void()> on_ready = {};  ///< optional; called once all ports are open
};

/// Why the daemon exited.
enum class DaemonEnd : std::uint8_t {
  stopped,     ///< on request
  bad_config,  ///< invalid configuration
  taken,       ///< another process or node holds the port, the data_dir or the group
  failed       ///< a restart may succeed
};

/// Runs `service` until SIGTERM or SIGINT, then closes it. A second signal exits immediately, and
/// SIGHUP reloads the config. Notifies systemd. `on_ready` may be null.
[[nodiscard]] DaemonEnd run_service(RealWorld& world, ApiService& service,
                                    std::function<void()> on_ready);

}  // namespace godwit::daemon
