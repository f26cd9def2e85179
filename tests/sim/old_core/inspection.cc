#include "sim/swarm/inspection.h"

#include <algorithm>
#include <array>

#include "replica/format/stamp.h"
#include "replica/state/archive.h"
#include "sim/old_core/catalog_check.h"
#include "sim/old_core/old_group.h"
#include "sim/region.h"

namespace godwit::swarm {
namespace {

Catalogs catalogs_of(sim::Cluster& cluster) {
  Catalogs catalogs;
  for (const sim::Cluster::Node& node : cluster.nodes()) catalogs.merge(node.engine.contents());
  return catalogs;
}

}  // namespace

/// Each store has its own marker, safety copies, conflict archive and staged parts.
asio::awaitable<std::map<std::string, Bytes>> list_replicated(Context context, Store& store) {
  std::map<std::string, Bytes> sizes;
  // The full listing of a directory omits `.godwit/`.
  for (const auto prefix : {std::string_view(), catalog::kSystemKeys, catalog::kVersionKeys}) {
    const auto listing = store.list({.prefix = std::string(prefix)});
    while (true) {
      const std::vector<ListEntry> page = (co_await listing->next(context)).value();
      if (page.empty()) break;
      for (const ListEntry& entry : page) {
        if (!prefix.empty() || !entry.key.starts_with(catalog::kInternalKeys))
          sizes[entry.key] = entry.size;
      }
    }
  }
  co_return sizes;
}

/// Includes safety copies. Parts and events belong to a location although they name no bucket.
bool may_be_at_home(const std::string& key) {
  constexpr std::array kAllowed{
      ".godwit/cut/",         ".godwit/group",           ".godwit/overflow/",
      ".godwit/probes/",      ".godwit/system/buckets/", ".godwit/system/data-keys/",
      ".godwit/system/keys/", ".godwit/safety/deletes/"};
  // A body that waits for a cut is named after its write, whose key the home group has received.
  // The delete journal likewise holds only rows of the home group's own catalog.
  return key.contains(kRoamingPrefix) ||
         std::ranges::any_of(kAllowed, [&](const char* part) { return key.contains(part); });
}

/// Returns the MD5 of an object, and the label that holds its version ID and its original lock.
asio::awaitable<std::string> fingerprint(Context context, Store& store, std::string key) {
  const std::string digest = co_await sim::digest_at(context, store, key);
  Result<ObjectInfo> info = co_await store.head(context, key);
  co_return info ? digest + " " + info->metadata.user[replica::kLabelMetadata] : digest;
}

std::string archive_folder() { return std::string(replica::kArchiveKeys); }

asio::awaitable<std::vector<std::string>> names_for_review(Context context, Store& store) {
  co_return (co_await replica::archived_names(context, store)).value();
}

asio::awaitable<std::map<std::string, std::string>> puts_for_review(Context context, Store& store) {
  std::map<std::string, std::string> digests;
  const std::vector<std::string> names = co_await names_for_review(context, store);
  for (const std::string& name : names) {
    if (const auto aside = replica::parse_set_aside(name); aside && !aside->is_put()) continue;
    digests[name] = co_await sim::digest_at(context, store, archive_folder() + name);
  }
  co_return digests;
}

std::vector<Violation> check_invariants(sim::Cluster& cluster, MemberSet members) {
  return check_catalogs(catalogs_of(cluster), members);
}

/// Only a target that follows no cuts can be out of order.
bool is_out_of_order(sim::Cluster& cluster, const std::string& target) {
  catalog::ReplicaState state;
  for (const sim::Cluster::Node& node : cluster.nodes()) {
    if (!node.is_up || node.state() == nullptr) continue;
    if (const auto member = stores_of(node).replicas().find(target))
      state = (*member)->replica->self();
  }
  return !state.cut.timeline && has_skipped_write(catalogs_of(cluster), state.id);
}

bool may_hold_writes_at_risk(const sim::Cluster::GroupRunner& runner, const std::string& store) {
  const group::Seat seat = stores_of(runner).replicas().roster().of(store);
  return seat.is_former || (seat.standing == Standing::behind && !seat.is_leaving);
}

bool omits_in_sync_store(sim::Cluster& cluster, const std::string& primary) {
  return std::ranges::any_of(cluster.nodes(), [&primary](const sim::Cluster::Node& node) {
    if (!node.is_up || node.state() == nullptr) return false;
    const group::ReplicaSet& replicas = stores_of(node).replicas();
    const auto is_omitted = [&replicas](const MemberState& each) {
      return each.is_in_sync() && replicas.peer(each.name) == nullptr;
    };
    const auto& members = node.state()->members;
    return replicas.find(primary) && std::ranges::any_of(members, &MemberState::is_former) &&
           std::ranges::any_of(members, is_omitted);
  });
}

bool has_pending_copy(sim::Cluster& cluster) {
  for (const sim::Cluster::Node& node : cluster.nodes()) {
    if (!node.is_up || node.state() == nullptr) continue;
    for (const group::Member* const member : stores_of(node).replicas().members()) {
      const bool is_source = node.state()->member(member->name()).is_in_sync();
      if (is_source && member->replica->is_target() && !member->replica->status().pending.empty())
        return true;
    }
  }
  return false;
}

bool needs_former_primary(sim::Cluster& cluster) {
  const auto is_needed = [](const MemberState& each) { return each.is_former && each.is_unmerged; };
  return std::ranges::any_of(cluster.nodes(), [&](const sim::Cluster::Node& node) {
    return node.state() != nullptr && std::ranges::any_of(node.state()->members, is_needed);
  });
}

}  // namespace godwit::swarm
