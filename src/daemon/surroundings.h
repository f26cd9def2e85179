#pragma once

#include <string>
#include <vector>

#include "config/cluster_starter.h"

// Fits a generated config to what else uses its stores and ports. All calls block, and return
// notices for the operator.
namespace godwit::daemon {

/// Sets `starter.detect_changes`, unless the operator has, and records the choice in `manifest`.
/// Without an earlier choice, detection is on if the primary is among the `adopted` stores, which
/// are new to the service, and may hold another program's objects.
[[nodiscard]] std::vector<std::string> choose_detection(config::Starter& starter,
                                                        config::Manifest& manifest,
                                                        const std::vector<StoreSpec>& adopted);
/// The same for several sites. Examines the first site's store only if it is a directory, because
/// this machine may have no access to a site's service.
[[nodiscard]] std::vector<std::string> choose_detection(config::ClusterStarter& cluster,
                                                        const std::string& file,
                                                        const std::string& working_directory);

/// Returns a notice for each of the starter's ports on which another process listens.
[[nodiscard]] std::vector<std::string> find_ports_in_use(const config::Starter& starter);

}  // namespace godwit::daemon
