#pragma once

#include <memory>

#include "store/escaping/key_mapper.h"

namespace godwit::escaping {

/// Lists the ordinary and the escaped objects of `backend` under their keys, in key order. Costs a
/// second listing of the backend, and a HEAD for each truncated name. If a key has both objects,
/// the ordinary object is listed. `backend` and `mapper` must outlive the listing.
[[nodiscard]] std::unique_ptr<Listing> list_merged(Store& backend, KeyMapper& mapper,
                                                   const ListOptions& options);

}  // namespace godwit::escaping
