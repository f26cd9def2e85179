#pragma once

#include <vector>

#include "config/config.h"
#include "daemon/monitoring/doctor.h"
#include "world/context.h"

// Finds ports and data that are open to strangers. The daemon logs the warnings when it starts, and
// `godwit doctor` lists all findings.
namespace godwit::daemon {

/// Returns a warning for each S3 port, node port and etcd that other hosts can reach without TLS,
/// and for each such etcd that godwit uses without credentials. Pure.
[[nodiscard]] std::vector<CheckResult> find_open_ports(const config::Config& config);

/// Returns a finding for each store that keeps older versions and that strangers may be able to
/// read. Sends one unsigned HEAD to each such bucket; a bucket that does not respond is skipped.
[[nodiscard]] asio::awaitable<std::vector<CheckResult>> find_public_versions(const Context& context,
                                                                             config::Config config);

}  // namespace godwit::daemon
