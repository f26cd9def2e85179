#pragma once

#include <map>
#include <string>
#include <vector>

#include "sim/cluster.h"

// The questions of the swarm that only knowledge of godwit's formats can answer. No function
// changes a store or a catalog.
namespace godwit::swarm {

/// Returns the sizes of the plain objects, by key. Every store must hold them, whereas the objects
/// below `.godwit/` are each store's own.
[[nodiscard]] asio::awaitable<std::map<std::string, Bytes>> list_replicated(Context context,
                                                                            Store& store);
/// Returns true for the keys that the home group may hold. Any other key belongs to a bucket with a
/// location.
[[nodiscard]] bool may_be_at_home(const std::string& key);
/// Returns a text that is equal for two stores if their copies of `key` are.
[[nodiscard]] asio::awaitable<std::string> fingerprint(Context context, Store& store,
                                                       std::string key);
/// Returns the names of the spare bodies in `store` that are neither an older version, a part or a
/// review item in the catalog of `node`, nor the object of a key that the store may refuse.
[[nodiscard]] asio::awaitable<std::vector<std::string>> needless_spares(
    Context context, const sim::Cluster::Node& node, Store& store);
/// Returns the number of catalogs that record a copy of the body with the hexadecimal `id`.
[[nodiscard]] std::size_t count_recorded_copies(sim::Cluster& cluster, std::string_view id);
/// Returns the key and the MD5 of each review item with a body. REQUIRES: `group` has a primary.
[[nodiscard]] asio::awaitable<std::multimap<std::string, std::string>> review_items_of(
    Context context, group::GroupInterface& group);

}  // namespace godwit::swarm
