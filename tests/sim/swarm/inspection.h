#pragma once

#include <map>
#include <string>
#include <vector>

#include "sim/cluster.h"
#include "sim/swarm/judge.h"

// The questions of the swarm that only knowledge of a core's formats and states can answer. The
// old core's adapter, ../old_core/, implements all but the last two, which are in ../log_core/. No
// function changes a store or a catalog.
namespace godwit::swarm {

// What a store holds.

/// Returns the sizes of the objects that every store must hold, by key. The store's other objects
/// are its own.
[[nodiscard]] asio::awaitable<std::map<std::string, Bytes>> list_replicated(Context context,
                                                                            Store& store);
/// Returns true for the keys that the home group may hold. Any other key belongs to a bucket with a
/// location.
[[nodiscard]] bool may_be_at_home(const std::string& key);
/// Returns a text that is equal for two stores if their copies of `key` are.
[[nodiscard]] asio::awaitable<std::string> fingerprint(Context context, Store& store,
                                                       std::string key);
/// Returns the prefix of the bodies that a store has archived, whether or not they await review.
[[nodiscard]] std::string archive_folder();
/// Returns the names of the entries that await review in `store`. A name contains its key.
[[nodiscard]] asio::awaitable<std::vector<std::string>> names_for_review(Context context,
                                                                         Store& store);
/// Returns the MD5 of each put that awaits review in `store`, by the name of its entry.
[[nodiscard]] asio::awaitable<std::map<std::string, std::string>> puts_for_review(Context context,
                                                                                  Store& store);

// What the nodes know. These functions take no simulated time.

/// Whether stores join or leave. A replica keeps no tombstones for a store that it does not know.
enum class MemberSet : std::uint8_t { fixed, changing };

/// Checks the invariants of the catalogs of all nodes, including stopped nodes.
/// REQUIRES: no catalog was damaged or restored from a backup.
[[nodiscard]] std::vector<Violation> check_invariants(sim::Cluster& cluster, MemberSet members);
/// Returns true if `target` may hold a state that no primary had, because a later write has
/// overtaken one of its copies.
[[nodiscard]] bool is_out_of_order(sim::Cluster& cluster, const std::string& target);
/// Returns true if the node of `runner` takes `store` for a former primary that may hold
/// unreplicated writes.
[[nodiscard]] bool may_hold_writes_at_risk(const sim::Cluster::GroupRunner& runner,
                                           const std::string& store);

// The states in which a failover can leave needless review items.

/// Returns true if the node of `primary` has restarted without an in-sync store before the former
/// primary has rejoined. The failover then counts as forced (docs/internals/rare-faults.md).
[[nodiscard]] bool omits_in_sync_store(sim::Cluster& cluster, const std::string& primary);
/// Returns true while an in-sync target receives a copy. A copy that outlasts a takeover does not
/// tell whether its write was acknowledged.
[[nodiscard]] bool has_pending_copy(sim::Cluster& cluster);
/// Returns true if a primary has every commit only after it has read a former primary.
[[nodiscard]] bool needs_former_primary(sim::Cluster& cluster);

// A group on the log.

/// Returns the names of the spare bodies in `store` that are neither an older version, a part or a
/// review item in the catalog of `node`, nor the object of a key that the store may refuse.
[[nodiscard]] asio::awaitable<std::vector<std::string>> needless_spares(
    Context context, const sim::Cluster::Node& node, Store& store);
/// Returns the key and the MD5 of each review item with a body.
[[nodiscard]] asio::awaitable<std::multimap<std::string, std::string>> review_items_of(
    Context context, group::GroupInterface& group);

}  // namespace godwit::swarm
