#pragma once

#include <vector>

#include "catalog/catalog.h"
#include "replica/peer.h"
#include "replica/types.h"

namespace godwit::replica {

/// What a Replica lends to the classes that it is made of. All of it outlives them.
struct Parts {
  Store& store;
  catalog::Catalog& catalog;
  const ReplicaOptions& options;
  const std::vector<Peer*>& peers;  ///< all other replicas of the group
};

}  // namespace godwit::replica
