#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "godwit/version.h"
#include "godwit/versions.h"
#include "replica/format/system_record.h"
#include "replica/format/versioning.h"
#include "world/context.h"

namespace godwit::group {

/// The current version of a system record (replica/format/system_record.h).
struct SystemRecord {
  std::string key;  ///< the full key
  std::string value;
  Version version;
};

using replica::Usage;

/// Reads this node's catalogs, without a store request, the network or a primary. The results
/// include the writes that this node's stores have acknowledged. They can lag behind other nodes,
/// and can include writes that are not committed.
/// Errors of all calls: catalog errors; those of the context.
/// Thread safety: engine executor only; calls may run concurrently.
class LocalView {
 public:
  virtual ~LocalView() = default;

  /// Returns the records whose keys start with `prefix`, sorted by key, in the newest state that
  /// any local catalog knows. Errors: also unavailable while all local catalogs are incomplete, or
  /// if a protection may be rolled back; invalid_argument outside replica::kSystemKeys.
  [[nodiscard]] virtual Task<std::vector<SystemRecord>> records(
      const Context& context, const std::string& prefix) const = 0;
  /// Counts the user objects below `prefix`; during an initial sync, those recorded so far.
  /// Cost: constant for "" and for a first segment such as "photos/"; otherwise a catalog scan.
  /// For one of the `replica::overhead_prefixes`, returns the overhead instead.
  [[nodiscard]] virtual Task<Usage> usage(const Context& context,
                                          const std::string& prefix) const = 0;
  /// Returns the versioning policy for `key`. Usually performs no I/O.
  [[nodiscard]] virtual Task<replica::VersioningPolicy> versioning(
      const Context& context, const std::string& key) const = 0;

  /// Returns the history of `key`, newest first.
  [[nodiscard]] virtual Task<std::vector<ObjectVersion>> versions_of(
      const Context& context, const std::string& key) const = 0;
  /// Returns true if this node has the primary, and all stores are known to hold all its writes.
  [[nodiscard]] virtual bool is_all_replicated() const = 0;
  /// Returns true if all stores are known to hold the version of `key` that was written at `time`.
  /// `label` is the version's label, or "".
  [[nodiscard]] virtual Task<bool> is_replicated(const Context& context, const std::string& key,
                                                 HybridTime time,
                                                 const std::string& label) const = 0;
  /// Returns the group's name in its stores' markers, which never changes.
  [[nodiscard]] virtual const std::string& group_name() const = 0;
  /// Returns true if the group has `keep_versions`.
  [[nodiscard]] virtual bool keeps_versions() const = 0;
  [[nodiscard]] virtual bool has_several_stores() const = 0;
  [[nodiscard]] virtual bool has_primary() const = 0;
  /// Returns true if one node orders all writes, so that the group supports conditional writes.
  [[nodiscard]] virtual bool has_single_writer() const = 0;
  /// Returns true if this node has the primary, or if the group has no primary.
  [[nodiscard]] virtual bool is_writer() const = 0;
  /// Checks that the stores that accept this node's writes know all keys. Errors: unavailable
  /// during their initial sync, and until a new primary has all keys.
  [[nodiscard]] virtual Result<void> check_complete() const = 0;
};

}  // namespace godwit::group
