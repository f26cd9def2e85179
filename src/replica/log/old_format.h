#pragma once

#include "replica/format/marker.h"
#include "store/store.h"

// The stores of the releases before the log. The current objects have plain names, and can be
// adopted. The log neither reads nor deletes the other objects of the old format.
namespace godwit::log {

/// Checks that the marker of `store` has the old format and the names `wanted`, and that an
/// adoption would lose no version, no lock and no encrypted object. Costs a HEAD per object.
/// Errors: unsupported; those of replica::check_marker_names; the store's.
[[nodiscard]] Task<void> check_old_store(const Context& context, Store& store,
                                         const replica::MarkerNames& wanted);

/// Removes the user metadata with which godwit, in any format, identifies an object in a store.
void erase_own_metadata(Metadata& metadata);

}  // namespace godwit::log
