#pragma once

#include <memory>
#include <string>

#include "coordination/coordinator.h"
#include "coordination/etcd.h"

namespace godwit {

/// The coordinator of several nodes. The state of a group is the key PREFIX/GROUP/state, in the
/// format of group_file.h; leases are etcd's. Asks nobody yet.
/// Cost: a change is two requests, all else one.
[[nodiscard]] std::unique_ptr<Coordinator> make_etcd_coordinator(
    std::unique_ptr<etcd::Client> client, std::string prefix);

}  // namespace godwit
