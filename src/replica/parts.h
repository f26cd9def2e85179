#pragma once

#include <vector>

#include "catalog/catalog.h"
#include "replica/peer.h"
#include "replica/types.h"

namespace godwit::replica {

/// References that a Replica passes to its components. All referents outlive the components.
struct Parts {
  Store& store;
  catalog::Catalog& catalog;
  const ReplicaOptions& options;
  const std::vector<Peer*>& peers;  ///< all other replicas of the group
};

}  // namespace godwit::replica
