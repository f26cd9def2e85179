#pragma once

#include <memory>

#include "store/registry.h"

namespace godwit {

/// The objects of one `memory:NAME`, shared by all stores opened with that name.
class MemoryBucket;

/// The `memory:NAME` store: a deterministic, non-persistent store for tests and trials. Names are
/// scoped to the returned SchemeInfo, so opening `memory:a` twice through it yields the same
/// objects.
[[nodiscard]] SchemeInfo memory_scheme();

/// Creates a memory store that shares its objects with no other store.
[[nodiscard]] std::unique_ptr<Store> make_memory_store(World& world, const std::string& name);

}  // namespace godwit
