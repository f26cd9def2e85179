#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "store/store.h"

namespace godwit::objects {

/// The buckets and access keys in one store's system records, read without a catalog.
struct Inventory {
  /// The names of each bucket's settings, such as "versioning" or "policy", by bucket.
  std::map<std::string, std::vector<std::string>> buckets;
  std::vector<std::string> keys;  ///< the IDs of the access keys that the cluster secret decrypts
  std::size_t accepted = 0;       ///< the keys, policies and ACLs that match the cluster secret
  std::vector<std::string> rejected;
  std::size_t holes = 0;    ///< the records of holes, including any that have just been filled
  std::uint32_t epoch = 0;  ///< the latest epoch in which one of the records was written
  /// The cut that the store records, or the oldest among its shards. See TargetStatus::last_cut.
  std::optional<WallTime> last_cut;
  bool is_torn = false;  ///< see TargetStatus::is_torn
};

/// Adds the system records that `group` wrote to `store`, which may be one shard's view, to
/// `inventory`. Writes nothing. Errors: store errors.
[[nodiscard]] Task<void> add_to_inventory(const Context& context, Store& store,
                                          const std::string& group,
                                          const std::string& cluster_secret, Inventory& inventory);

}  // namespace godwit::objects
