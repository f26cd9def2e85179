#pragma once

#include <string>
#include <vector>

#include "base/result.h"
#include "cli/common/exit_code.h"
#include "daemon/common/process.h"

// Helpers for the command that runs a daemon.
namespace godwit::cli {

[[nodiscard]] inline int exit_code_of_daemon(daemon::DaemonEnd end) {
  switch (end) {
    case daemon::DaemonEnd::stopped: return kDone;
    case daemon::DaemonEnd::bad_config: return kUsage;
    case daemon::DaemonEnd::taken: return kTaken;
    case daemon::DaemonEnd::failed: return kFatal;
  }
  return kFatal;
}

/// Parses the values of `--set`, and appends them to `overrides`. Errors: invalid_argument.
[[nodiscard]] inline Result<void> add_overrides(const std::vector<std::string>& settings,
                                                config::Overrides& overrides) {
  for (const std::string& setting : settings) {
    const std::size_t equals = setting.find('=');
    if (equals == std::string::npos) {
      return fail(Code::invalid_argument, "--set " + setting + " is not SECTION.KEY=VALUE");
    }
    overrides.emplace_back(setting.substr(0, equals), setting.substr(equals + 1));
  }
  return {};
}

}  // namespace godwit::cli
