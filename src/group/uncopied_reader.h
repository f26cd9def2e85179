#pragma once

#include <optional>
#include <string>
#include <vector>

#include "group/interface/group_interface.h"
#include "group/replica_set.h"

namespace godwit::group {

/// The largest object that a replica in initial sync copies before it serves a read of the object.
inline constexpr Bytes kMaxCopiedForRead = kMiB;

/// Reads a large object that a replica in initial sync has not copied yet, from a store that holds
/// the object. The response can then begin without waiting for the whole copy.
///
/// Such a read leaves no trace at the replica, so a later read could find an older version in
/// another store. This class therefore declines if the replicas that know the key disagree. In a
/// `sync` or `semi_sync` group with a primary, it also declines if a replica cannot be asked.
/// Thread safety: engine executor only.
class UncopiedReader {
 public:
  /// Reads on behalf of `member`. All arguments must outlive this object.
  UncopiedReader(const ReplicaSet& replicas, const Member& member, const std::string& key)
      : replicas_(replicas), member_(member), key_(key) {}

  /// Both calls return nullopt if they decline, or if no store can supply the object.
  /// Errors: catalog errors; invalid_argument for a range outside the object.
  [[nodiscard]] Task<std::optional<ReadResult>> get(const Context& context,
                                                    const GetOptions& options) const;
  [[nodiscard]] Task<std::optional<Head>> head(const Context& context) const;

 private:
  /// A replica whose catalog lists the object.
  struct Holder {
    replica::Peer* peer = nullptr;
    catalog::Version version;
    Bytes size = 0;
    std::string etag;
  };
  [[nodiscard]] Task<std::vector<Holder>> find_holders(const Context& context) const;
  [[nodiscard]] std::optional<Version> version_of(const Holder& holder,
                                                  const ObjectInfo& object) const;

  const ReplicaSet& replicas_;
  const Member& member_;
  const std::string& key_;
};

}  // namespace godwit::group
