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

/// Searches the stores for the data of a version, which may be a current object, an older version,
/// a stash or a kept copy (hole_bodies.h), under any write ID. Thread safety: engine executor only.
class BodyFinder {
 public:
  /// Starts with `self`, unless that is null. `core` must outlive this object.
  BodyFinder(const ReplicaCore& core, Peer* self, const std::string& key,
             const catalog::Version& version);

  /// Returns the data in the next store that has it. Errors: `missing_body` after the last
  /// reachable store; those of `self`. Cost: up to two catalog reads and four HEADs per store.
  [[nodiscard]] Task<FoundBody> next(const Context& context);

 private:
  const ReplicaCore& core_;
  const Peer* self_;
  std::string body_;
  std::vector<std::string> rows_;  ///< the keys that can have the data
  std::vector<Peer*> replicas_;
  std::size_t searched_ = 0;
};

/// Returns unavailable with Reason::hole, the error for `key` while no reachable store can supply
/// its data.
[[nodiscard]] Error missing_body(const std::string& key);

}  // namespace godwit::replica
