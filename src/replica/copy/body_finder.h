#pragma once

#include <string>
#include <vector>

#include "replica/format/hole_record.h"
#include "replica/state/replica_core.h"

namespace godwit::replica {

/// An object that has the data of a version.
struct FoundBody {
  Peer* replica = nullptr;
  ObjectInfo object;
  std::vector<Bytes> part_sizes = {};
};

/// Returns true if, according to `entry`, the store has the data with the ID `body` under `key`.
[[nodiscard]] bool holds_body(const ReplicaCore& core, const std::string& key,
                              const catalog::Entry& entry, const std::string& body);

/// Searches the store of `self`, unless that is null, and then all other stores, for the data of
/// `version`, a version of `key`. The data may be a current object, an older version or a stash,
/// under any write ID. Errors: unavailable with Reason::hole if no reachable store has the data;
/// those of `self`. Cost: up to two catalog reads per store, and a HEAD. Thread safety: engine
/// executor only.
[[nodiscard]] Task<FoundBody> find_body(const Context& context, const ReplicaCore& core, Peer* self,
                                        const std::string& key, const catalog::Version& version);

/// Returns the error for `key` while no reachable store can supply its data.
[[nodiscard]] Error missing_body(const std::string& key);

}  // namespace godwit::replica
