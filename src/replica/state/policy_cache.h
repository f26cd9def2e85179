#pragma once

#include <map>
#include <optional>
#include <string>

#include "catalog/catalog.h"
#include "replica/format/versioning.h"

namespace godwit::replica {

/// The versioning policies in one catalog, in memory. Results include every committed change.
/// Errors: those of the catalog. Thread safety: engine executor only.
class PolicyCache {
 public:
  explicit PolicyCache(const catalog::Catalog& catalog) : catalog_(catalog) {}

  /// Reads the policies, unless they are unchanged.
  [[nodiscard]] Task<void> refresh(const Context& context);
  /// Returns true if the catalog certainly has no policy. Performs no I/O.
  [[nodiscard]] bool is_empty() const {
    return policies_.empty() && generation_ == catalog_.generation(kPolicyFolder);
  }
  /// Returns the policy for `key`, or nullopt if no bucket with `key` has ever had versioning.
  [[nodiscard]] Task<std::optional<VersioningPolicy>> find(const Context& context,
                                                           const std::string& key);
  /// Returns true if versioning is enabled or suspended for `key`.
  [[nodiscard]] Task<bool> is_versioned(const Context& context, const std::string& key);

  /// Returns true if `is_versioned` holds for some key that starts with `prefix`.
  [[nodiscard]] Task<bool> has_versioned_below(const Context& context, const std::string& prefix);

 private:
  const catalog::Catalog& catalog_;
  std::optional<std::uint64_t> generation_;
  std::map<std::string, VersioningPolicy> policies_;  ///< by the key of the record
};

}  // namespace godwit::replica
