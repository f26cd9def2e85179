#pragma once

#include "replica/replica.h"

// Finds the row that a client's call names.
namespace godwit::log {

/// Fails with invalid_argument unless `key` is a user's key, or a record that calls may address.
[[nodiscard]] Result<void> check_addressable(const std::string& key);
/// `key` may name an older version, and must outlive the result. Errors: as for the above.
[[nodiscard]] Result<RowFinder> finder_of(const std::string& key);
/// Sets the `body_id` of the origin of `copy`, and the ETag of `copy` if the source has that MD5.
/// Errors, not applied: unsupported if the source has changed, or the copy can travel in its entry.
[[nodiscard]] Task<void> resolve_origin(const Context& context, Replica& primary,
                                        transfer::Incoming& copy);

}  // namespace godwit::log
