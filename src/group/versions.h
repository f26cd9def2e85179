#pragma once

#include "godwit/versions.h"
#include "replica/replica.h"

// The versions of a key as operators see them: the current one, those of S3's versioning, and those
// that `keep_versions` has retained. Errors of all calls: the catalog's.
namespace godwit::log {

/// Returns the versions of `key` that have data, newest first.
[[nodiscard]] Result<std::vector<ObjectVersion>> versions_of(const CatalogRows& rows,
                                                             const std::string& key);
/// Returns the first key with `prefix` that follows `after` and has any version, or "".
[[nodiscard]] Result<std::string> next_key(const Rows& rows, const std::string& prefix,
                                           const std::string& after);

/// Deletes one page of the retained versions permanently, as far as `may_go` allows.
/// Errors: also those of Replica::write.
[[nodiscard]] Task<PurgeReport> purge_retained(
    const Context& context, Replica& replica, const PurgeOptions& options,
    std::function<bool(const format::Attributes&)> may_go);

}  // namespace godwit::log
