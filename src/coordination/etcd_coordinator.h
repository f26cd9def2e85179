#pragma once

#include <memory>
#include <string>

#include "coordination/coordinator.h"
#include "coordination/etcd.h"

namespace godwit {

/// Creates the coordinator for groups with several nodes, without connecting. A group's state is
/// stored under PREFIX/GROUP/state in the format of group_file.h. Leases are etcd leases.
/// Cost: two requests per change, and one for any other call.
[[nodiscard]] std::unique_ptr<Coordinator> make_etcd_coordinator(
    std::unique_ptr<etcd::Client> client, std::string prefix);

}  // namespace godwit
